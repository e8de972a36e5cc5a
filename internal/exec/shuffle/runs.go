package shuffle

import (
	"bufio"
	"fmt"
	"io"
	"os"
)

// runs are the sorted runs of a Sorter, one after another in one scratch file,
// in the order in which their records came. When as many have gathered as can be
// merged at once they are merged into one of the next level: the bytes are
// written once a level.
type runs struct {
	cfg     Config
	dir     string
	file    *os.File // nil while there are none
	end     int64
	list    []run
	readers []reader // of the last ones; their buffers serve one partition after another
	w       *bufio.Writer
}

// run is one of them.
type run struct {
	level   int
	longest int     // bytes of a record
	bounds  []int64 // where each partition begins, and where the last ends
}

// buffer is how many bytes reading r takes: any record stands whole in it.
func (r run) buffer() int { return max(readBuffer, r.longest) }

// cost is how many bytes reading the last n runs takes, with what is known of
// them.
func (r *runs) cost(n int) int64 {
	if r.cfg.Unsorted {
		return 0 // they are read one after another, as they are
	}
	var out int64
	for _, run := range r.list[len(r.list)-n:] {
		out += int64(run.buffer() + 8*len(run.bounds))
	}
	return out
}

// largest is the largest buffer of the last n runs.
func (r *runs) largest(n int) int {
	out := 0
	for _, run := range r.list[len(r.list)-n:] {
		out = max(out, run.buffer())
	}
	return out
}

// due is how many of the last runs it is time to merge: those of one level, if
// one more of them would be too many. Else it is 0.
func (r *runs) due() int {
	n := 0
	for n < len(r.list) && r.list[len(r.list)-n-1].level == r.list[len(r.list)-1].level {
		n++
	}
	if n >= 2 && (n >= MaxFanIn || r.cost(n)+readBuffer > r.cfg.Memory) {
		return n
	}
	return 0
}

// surplus is how many of the last runs have to be merged for all to be few
// enough to be read at once: no more than it takes, or than can be read at once.
// It is 0 when they are few enough.
func (r *runs) surplus() int {
	fits := func(n int, cost int64) bool { return n <= 2 || n <= MaxFanIn && cost <= r.cfg.Memory }
	all, total := len(r.list), r.cost(len(r.list))
	if fits(all, total) || r.cfg.Unsorted {
		return 0
	}
	n := 2
	for !fits(all-n+1, total-r.cost(n)+r.cost(1)) && fits(n+1, r.cost(n+1)) {
		n++
	}
	return n
}

// add appends a run; write writes one partition of it.
func (r *runs) add(longest int, write func(p int, w *bufio.Writer) error) error {
	if r.file == nil {
		f, err := Scratch(r.dir)
		if err != nil {
			return err
		}
		r.file = f
	}
	added := run{longest: longest}
	end, err := r.write(&added, r.file, r.end, write)
	if err != nil {
		return err
	}
	r.end = end
	r.list = append(r.list, added)
	return nil
}

// write writes a run to a place in a file, and says where it ends.
func (r *runs) write(to *run, file *os.File, at int64, write func(p int, w *bufio.Writer) error) (int64, error) {
	if r.w == nil {
		r.w = bufio.NewWriterSize(nil, writeBuffer)
	}
	out := &counter{w: io.NewOffsetWriter(file, at)}
	r.w.Reset(out)
	to.bounds = make([]int64, r.cfg.Partitions+1)
	for p := range r.cfg.Partitions {
		to.bounds[p] = at + out.n + int64(r.w.Buffered())
		if err := write(p, r.w); err != nil {
			return 0, fmt.Errorf("writing a sorted run: %w", err)
		}
	}
	if err := r.w.Flush(); err != nil {
		return 0, fmt.Errorf("writing a sorted run: %w", err)
	}
	to.bounds[r.cfg.Partitions] = at + out.n
	return at + out.n, nil
}

// lend makes readers of the last n runs, which buffer gives their buffers.
func (r *runs) lend(n int, buffer func(size int) []byte) {
	r.readers = make([]reader, n)
	if r.cfg.Unsorted {
		return
	}
	for i := range r.readers {
		r.readers[i] = reader{f: r.cfg.Format, buf: buffer(r.list[len(r.list)-n+i].buffer())}
	}
}

// sections are partition p of the runs that there are readers of.
func (r *runs) sections(p int) []*io.SectionReader {
	out := make([]*io.SectionReader, len(r.readers))
	for i := range out {
		b := r.list[len(r.list)-len(out)+i].bounds
		out[i] = io.NewSectionReader(r.file, b[p], b[p+1]-b[p])
	}
	return out
}

// sources reads partition p of the runs that there are readers of, and that have
// records of it. They share buffers with those of any other partition.
func (r *runs) sources(p int) []source {
	var out []source
	for i, s := range r.sections(p) {
		if s.Size() > 0 {
			r.readers[i].reset(s)
			out = append(out, &r.readers[i])
		}
	}
	return out
}

// open reads partition p of the runs that there are readers of as one.
func (r *runs) open(p int) io.Reader {
	if !r.cfg.Unsorted {
		return newMerger(r.cfg.Format, r.sources(p))
	}
	var out []io.Reader
	for _, s := range r.sections(p) {
		out = append(out, s)
	}
	return io.MultiReader(out...)
}

// merge makes one run of those that there are readers of. The file begins anew if
// that is all there is: until then it keeps what was merged.
func (r *runs) merge() error {
	from := len(r.list) - len(r.readers)
	merged := run{level: r.list[from].level + 1, longest: r.largest(len(r.readers))}
	file, at := r.file, r.end
	if from == 0 {
		f, err := Scratch(r.dir)
		if err != nil {
			return err
		}
		file, at = f, 0
	}
	end, err := r.write(&merged, file, at, func(p int, w *bufio.Writer) error {
		_, err := w.ReadFrom(r.open(p))
		return err
	})
	r.readers = nil
	if from == 0 {
		if err != nil {
			_ = file.Close() // err says more
			return err
		}
		err = r.file.Close()
	}
	if err != nil {
		return fmt.Errorf("merging sorted runs: %w", err)
	}
	r.file, r.end = file, end
	r.list = append(r.list[:from], merged)
	return nil
}

// close removes the scratch file. It may be called twice.
func (r *runs) close() error {
	f := r.file
	*r = runs{cfg: r.cfg, dir: r.dir}
	if f == nil {
		return nil
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("closing a scratch file: %w", err)
	}
	return nil
}

// counter counts what passes.
type counter struct {
	w io.Writer
	n int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
