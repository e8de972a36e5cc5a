package shuffle

import (
	"bufio"
	"errors"
	"io"
	"iter"
)

// Sorter takes records as a program prints them and gives them back by partition
// and rank. It holds a bounded number of bytes; beyond them it writes sorted
// runs to scratch, which are merged when it is read.
type Sorter struct {
	cfg     Config
	cut     cutter
	records arena[byte]  // that are held
	entries arena[entry] // where each of them stands, in the order of arrival
	held    int          // how many
	longest int          // bytes of one of them
	came    int          // how many there were in all
	sorted  []entry      // by partition, once they have been sorted
	ends    []int        // where each partition ends there; before, how many it has
	runs    runs
	err     error // what ended it
}

// entryCost is the memory of an entry: there is a copy of it to be sorted.
const entryCost = 2 * entrySize

var (
	errFinished = errors.New("writing to a sorter that was read")
	errClosed   = errors.New("using a sorter that was closed")
)

// NewSorter returns a Sorter that writes its runs to the folder dir. It must be
// closed. If c cannot be, that is how whatever is asked of the Sorter fails.
func NewSorter(dir string, c Config) *Sorter {
	c, err := c.checked()
	most := max(1, int(min(c.Memory/16, maxChunk)))
	s := &Sorter{
		cfg: c, err: err, cut: cutter{f: c.Format}, runs: runs{cfg: c, dir: dir},
		records: arena[byte]{first: firstChunk, most: most},
		entries: arena[entry]{first: 256, most: max(1, min(most/entryCost, 4096))},
	}
	if err == nil {
		s.ends = make([]int, c.Partitions)
	}
	return s
}

// Write takes bytes of records, cut anywhere. It fails with record.ErrTooLong,
// and when scratch cannot be written.
func (s *Sorter) Write(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	var n int
	n, s.err = s.cut.write(p, s.add)
	return n, s.err
}

// add holds a whole record, and makes room for it first.
func (s *Sorter) add(data []byte) error {
	if !s.records.fits(len(data)) || !s.entries.fits(1) {
		if err := s.makeRoom(len(data)); err != nil {
			return err
		}
	}
	room, chunk, pos := s.records.take(len(data))
	copy(room, data)
	key, order := s.cfg.Format.Rank(room)
	p := s.cfg.Partition.of(key, order, s.came, s.cfg.Partitions)
	e := entry{at: uint64(p)<<partShift | uint64(chunk)<<chunkShift | uint64(pos)}
	e.look(key, len(order) > 0)
	place, _, _ := s.entries.take(1)
	place[0] = e
	s.ends[p]++
	s.held++
	s.came++
	s.longest = max(s.longest, len(data))
	return nil
}

// makeRoom keeps the arenas within their bound when they would have to grow for
// a record of n bytes.
func (s *Sorter) makeRoom(n int) error {
	if s.memory()+s.growth(n) <= s.cfg.Memory {
		return nil
	}
	if s.held > 0 {
		if err := s.spill(); err != nil {
			return err
		}
	}
	if s.memory()+s.growth(n) > s.cfg.Memory {
		s.records.drop() // its chunks are too short
	}
	return nil
}

// memory is how many bytes the arenas take.
func (s *Sorter) memory() int64 {
	return int64(s.records.size) + entryCost*int64(s.entries.size)
}

// growth is how many more they take for a record of n bytes.
func (s *Sorter) growth(n int) int64 {
	var out int64
	if !s.records.fits(n) {
		out += int64(s.records.growth(n))
	}
	if !s.entries.fits(1) {
		out += entryCost * int64(s.entries.growth(1))
	}
	return out
}

// sortHeld gathers what is held of each partition, and sorts that.
func (s *Sorter) sortHeld() {
	if cap(s.sorted) < s.held {
		s.sorted = nil // so that it need not be there beside the new one
		s.sorted = make([]entry, s.entries.size)
	}
	s.sorted = s.sorted[:s.held]
	next := 0
	for p, n := range s.ends { // where the next entry of each partition goes
		s.ends[p] = next
		next += n
	}
	for _, chunk := range s.entries.chunks {
		for _, e := range chunk {
			p := e.partition()
			s.sorted[s.ends[p]] = e
			s.ends[p]++
		}
	}
	if s.cfg.Unsorted {
		return
	}
	for p := range s.ends {
		s.sort(s.part(p), text{})
	}
}

// part is what is held of partition p, once it has been sorted.
func (s *Sorter) part(p int) []entry {
	begin := 0
	if p > 0 {
		begin = s.ends[p-1]
	}
	return s.sorted[begin:s.ends[p]]
}

// spill writes all that is held as one sorted run.
func (s *Sorter) spill() error {
	s.sortHeld()
	err := s.runs.add(s.longest, func(p int, w *bufio.Writer) error {
		held := heldSource{s: s, list: s.part(p)}
		for data := held.take(); data != nil; data = held.take() {
			if _, err := w.Write(data); err != nil {
				return err
			}
		}
		return nil
	})
	clear(s.ends)
	s.held, s.longest = 0, 0
	s.records.reset()
	s.entries.reset()
	for n := s.runs.due(); n > 0 && err == nil; n = s.runs.due() {
		err = s.merge(n)
	}
	return err
}

// merge makes one run of the last n, while nothing is held.
func (s *Sorter) merge(n int) error {
	s.lend(n)
	err := s.runs.merge()
	s.records.reset()
	return err
}

// lend gives the memory in which nothing is held to the readers of the last n
// runs.
func (s *Sorter) lend(n int) {
	if s.held == 0 {
		s.entries.drop()
		s.sorted = nil
		if s.runs.largest(n) > s.records.most {
			s.records.drop() // its chunks are too short for buffers
		}
	}
	s.runs.lend(n, func(size int) []byte {
		if !s.records.fits(size) {
			return make([]byte, size)
		}
		room, _, _ := s.records.take(size)
		return room
	})
}

// Partitions ends the writing and yields every partition in order with a reader
// of its sorted records, which is valid until the next is asked for. What goes
// wrong comes from the reader: the error of a Write that failed,
// record.ErrMalformed for a last pair that was cut, or that of scratch. It may
// be called again.
func (s *Sorter) Partitions() iter.Seq2[int, io.Reader] {
	return func(yield func(int, io.Reader) bool) {
		err := s.finish()
		for p := range max(1, s.cfg.Partitions) {
			var r io.Reader = &Merger{err: err}
			if err == nil {
				r = s.open(p)
			}
			if !yield(p, r) {
				return
			}
		}
	}
}

// finish sorts what is held, once.
func (s *Sorter) finish() error {
	if errors.Is(s.err, errFinished) {
		return nil
	}
	if s.err == nil {
		s.err = s.cut.end(s.add)
	}
	n := len(s.runs.list)
	if s.err == nil && n > 0 && s.held > 0 && s.memory()+s.runs.cost(n) > s.cfg.Memory {
		s.err = s.spill() // else their buffers would not fit beside it
	}
	for n := s.runs.surplus(); n > 0 && s.err == nil; n = s.runs.surplus() {
		s.err = s.merge(n)
	}
	if s.err != nil {
		return s.err
	}
	s.sortHeld()
	s.lend(len(s.runs.list))
	s.err = errFinished
	return nil
}

// open reads partition p: what the runs have of it, then what is held.
func (s *Sorter) open(p int) io.Reader {
	held := &heldSource{s: s, list: s.part(p)}
	if s.cfg.Unsorted {
		return io.MultiReader(s.runs.open(p), newMerger(s.cfg.Format, []source{held}))
	}
	sources := s.runs.sources(p)
	if len(held.list) > 0 {
		sources = append(sources, held)
	}
	return newMerger(s.cfg.Format, sources)
}

// heldSource gives the records of one partition that are held in memory.
type heldSource struct {
	s     *Sorter
	list  []entry
	ahead int // entries of list whose records were touched
	sum   byte
}

// touchAhead is how many records are brought into the processor's caches at
// once: they stand anywhere, and one by one each would be waited for.
const touchAhead = 32

// take gives the next record, or nil.
func (h *heldSource) take() []byte {
	if len(h.list) == 0 {
		return nil
	}
	if h.ahead == 0 {
		h.ahead = min(touchAhead, len(h.list))
		for _, e := range h.list[:h.ahead] {
			h.sum += h.s.at(e)[0]
		}
	}
	data := h.s.data(h.list[0])
	h.list = h.list[1:]
	h.ahead--
	return data
}

func (h *heldSource) next() ([]byte, error) {
	if data := h.take(); data != nil {
		return data, nil
	}
	return nil, io.EOF
}

// Close gives back memory and scratch. It may be called twice.
func (s *Sorter) Close() error {
	s.err = errClosed
	s.cut.partial, s.sorted = nil, nil
	s.records.drop()
	s.entries.drop()
	return s.runs.close()
}
