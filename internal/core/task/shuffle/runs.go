package shuffle

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/record"
)

// runs holds a Sorter's sorted runs in one scratch file, in arrival order. When a level has as many
// runs as can be merged at once, they are merged into one run of the next level. Each byte is
// therefore written once per level.
type runs struct {
	cfg     Config
	dir     string
	file    *os.File // nil until the first run
	end     int64
	list    []run
	readers []*record.Reader // for the last runs; their buffers are reused for each partition
	w       *bufio.Writer
}

// run is one sorted run.
type run struct {
	level   int
	longest int     // size of the longest record
	bounds  []int64 // the start of each partition, and the end of the last
}

// buffer returns the buffer size that fits any record of r.
func (r run) buffer() int { return max(readBuffer, r.longest) }

// cost returns the memory needed to read the last n runs, including their bounds.
func (r *runs) cost(n int) int64 {
	if r.cfg.Unsorted {
		return 0 // they are read sequentially, without buffers
	}
	var out int64
	for _, run := range r.list[len(r.list)-n:] {
		out += int64(run.buffer() + 8*len(run.bounds))
	}
	return out
}

// largest returns the largest buffer size of the last n runs.
func (r *runs) largest(n int) int {
	out := 0
	for _, run := range r.list[len(r.list)-n:] {
		out = max(out, run.buffer())
	}
	return out
}

// due returns the number of runs in the last level if one more would be too many to merge at once.
// Otherwise it returns 0.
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

// surplus returns how many of the last runs must be merged so that all runs can be read at once. It
// returns no more than can be merged in one pass, and 0 if no merge is needed.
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

// add appends a run. The function write writes one partition of it.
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

// write writes a run at an offset of a file, and returns its end.
func (r *runs) write(to *run, file *os.File, at int64, write func(p int, w *bufio.Writer) error) (int64, error) {
	if r.w == nil {
		r.w = bufio.NewWriterSize(nil, writeBuffer)
	}
	out := &stream.Counter{W: io.NewOffsetWriter(file, at)}
	r.w.Reset(out)
	to.bounds = make([]int64, r.cfg.Partitions+1)
	for p := range r.cfg.Partitions {
		to.bounds[p] = at + out.N + int64(r.w.Buffered())
		if err := write(p, r.w); err != nil {
			return 0, fmt.Errorf("writing a sorted run: %w", err)
		}
	}
	if err := r.w.Flush(); err != nil {
		return 0, fmt.Errorf("writing a sorted run: %w", err)
	}
	to.bounds[r.cfg.Partitions] = at + out.N
	return at + out.N, nil
}

// lend creates readers for the last n runs, with memory from buffer.
func (r *runs) lend(n int, buffer func(size int) []byte) {
	r.readers = make([]*record.Reader, n)
	if r.cfg.Unsorted {
		return
	}
	for i := range r.readers {
		r.readers[i] = record.NewReaderBuffer(r.cfg.Format, nil, buffer(r.list[len(r.list)-n+i].buffer()))
	}
}

// sections returns partition p of each run that has a reader.
func (r *runs) sections(p int) []*io.SectionReader {
	out := make([]*io.SectionReader, len(r.readers))
	for i := range out {
		b := r.list[len(r.list)-len(out)+i].bounds
		out[i] = io.NewSectionReader(r.file, b[p], b[p+1]-b[p])
	}
	return out
}

// sources returns the non-empty sections of partition p. They share their buffers with the sources
// of other partitions.
func (r *runs) sources(p int) []source {
	var out []source
	for i, s := range r.sections(p) {
		if s.Size() > 0 {
			r.readers[i].Reset(s)
			out = append(out, r.readers[i])
		}
	}
	return out
}

// open returns partition p of the runs that have readers, as one stream.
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

// merge merges the runs that have readers into one. If those are all runs, it starts a new file.
// Otherwise the merged runs keep their space in the old one.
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
			_ = file.Close() // err is more informative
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
