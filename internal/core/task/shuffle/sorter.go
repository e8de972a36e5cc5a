package shuffle

import (
	"bufio"
	"errors"
	"io"
	"iter"
)

// Sorter takes a program's output and returns the records by partition and rank. When it exceeds
// its memory budget, it spills sorted runs to a scratch file and merges them on reading.
type Sorter struct {
	cfg     Config
	cut     cutter
	records arena[byte]  // the buffered records
	entries arena[entry] // one for each buffered record, in arrival order
	held    int          // number of buffered records
	longest int          // size of the longest buffered record
	written int          // number of records written so far
	sorted  []entry      // the entries by partition, after grouping
	ends    []int        // the end of each partition in sorted; before grouping, its length
	ordered int          // the number of leading partitions in sorted that are in order
	runs    runs
	err     error // sticky
}

// entryCost is the memory for one entry, including the copy that is sorted.
const entryCost = 2 * entrySize

var (
	errFinished = errors.New("write to a sorter after reading")
	errClosed   = errors.New("use of a closed sorter")
)

// NewSorter returns a Sorter that spills to dir. It must be closed. If c is invalid, writing and
// reading return the error.
func NewSorter(dir string, c Config) *Sorter {
	c, err := c.checked()
	most := max(1, int(min(c.Memory/16, maxChunk)))
	s := &Sorter{
		cfg: c, err: err, cut: cutter{f: c.Format}, runs: runs{cfg: c, dir: dir},
		records: arena[byte]{first: firstChunk, largest: most, alloc: newChunk},
		entries: arena[entry]{first: 256, largest: max(1, min(most/entryCost, 4096)), alloc: func(n int) []entry { return make([]entry, 0, n) }},
	}
	if err == nil {
		s.ends = make([]int, c.Partitions)
	}
	return s
}

// Write accepts framed records, split at any point. It returns record.ErrTooLong or the error from
// spilling.
func (s *Sorter) Write(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	var n int
	n, s.err = s.cut.write(p, s.offer)
	return n, s.err
}

// offer buffers a record unless the Absorber takes it.
func (s *Sorter) offer(data []byte) error {
	if a := s.cfg.Absorber; a != nil && a.Absorb(data) {
		return nil
	}
	return s.add(data)
}

// add buffers one record, after making room for it.
func (s *Sorter) add(data []byte) error {
	if !s.records.fits(len(data)) || !s.entries.fits(1) {
		if err := s.makeRoom(len(data)); err != nil {
			return err
		}
	}
	room, chunk, pos := s.records.take(len(data))
	copy(room, data)
	key, order := s.cfg.Format.Rank(room)
	p := s.cfg.Partition.of(key, order, s.written, s.cfg.Partitions)
	e := entry{at: uint64(p)<<partShift | uint64(chunk)<<chunkShift | uint64(pos)}
	e.setPrefix(key, len(order) > 0)
	place, _, _ := s.entries.take(1)
	place[0] = e
	s.ends[p]++
	s.held++
	s.written++
	s.longest = max(s.longest, len(data))
	return nil
}

// makeRoom spills if growing the arenas for a record of n bytes would exceed the budget.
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
		s.records.drop() // its chunks are too small for the record
	}
	return nil
}

// memory returns the size of the arenas in bytes.
func (s *Sorter) memory() int64 {
	return int64(s.records.size) + entryCost*int64(s.entries.size)
}

// growth returns how much the arenas must grow for a record of n bytes.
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

// groupHeld groups the buffered entries by partition.
func (s *Sorter) groupHeld() {
	if cap(s.sorted) < s.held {
		s.sorted = nil // let the old slice be collected first
		s.sorted = make([]entry, s.entries.size)
	}
	s.sorted = s.sorted[:s.held]
	next := 0
	for p, n := range s.ends { // convert counts to start offsets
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
	s.ordered = 0
}

// sortedPart returns the sorted entries of partition p. It sorts a partition only when it is needed, so
// that the reader can store the previous one meanwhile.
func (s *Sorter) sortedPart(p int) []entry {
	for ; s.ordered <= p && !s.cfg.Unsorted; s.ordered++ {
		s.sort(s.part(s.ordered), window{})
	}
	return s.part(p)
}

// part returns the entries of partition p.
func (s *Sorter) part(p int) []entry {
	begin := 0
	if p > 0 {
		begin = s.ends[p-1]
	}
	return s.sorted[begin:s.ends[p]]
}

// spill writes all buffered records as one sorted run.
func (s *Sorter) spill() error {
	s.groupHeld()
	err := s.runs.add(s.longest, func(p int, w *bufio.Writer) error {
		held := heldSource{s: s, list: s.sortedPart(p)}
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

// merge merges the last n runs into one. No records may be buffered.
func (s *Sorter) merge(n int) error {
	s.lend(n)
	err := s.runs.merge()
	s.records.reset()
	return err
}

// lend gives unused arena memory to the readers of the last n runs.
func (s *Sorter) lend(n int) {
	if s.held == 0 {
		s.entries.drop()
		s.sorted = nil
		if s.runs.largest(n) > s.records.largest {
			s.records.drop() // its chunks are too small to serve as buffers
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

// Partitions ends writing and yields each partition in order, with a reader of its sorted records.
// A reader is valid until the next is yielded. The readers report all errors: that of a failed
// Write, record.ErrMalformed for a truncated last pair, or a scratch file error. Partitions may be
// called again.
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

// finish groups the buffered records on the first call.
func (s *Sorter) finish() error {
	if errors.Is(s.err, errFinished) {
		return nil
	}
	if s.err == nil {
		s.err = s.cut.end(s.offer)
	}
	if s.err == nil && s.cfg.Absorber != nil {
		s.err = s.cfg.Absorber.Drain(s.add)
		s.cfg.Absorber = nil
	}
	n := len(s.runs.list)
	holdsBoth := n > 0 && s.held > 0 // runs on disk, and records in memory
	if s.err == nil && holdsBoth && s.memory()+s.runs.cost(n) > s.cfg.Memory {
		s.err = s.spill() // make room for the runs' read buffers
	}
	for n := s.runs.surplus(); n > 0 && s.err == nil; n = s.runs.surplus() {
		s.err = s.merge(n)
	}
	if s.err != nil {
		return s.err
	}
	s.groupHeld()
	s.lend(len(s.runs.list))
	s.err = errFinished
	return nil
}

// open returns partition p, merged from the runs and the buffered records.
func (s *Sorter) open(p int) io.Reader {
	held := &heldSource{s: s, list: s.sortedPart(p)}
	if s.cfg.Unsorted {
		return io.MultiReader(s.runs.open(p), newMerger(s.cfg.Format, []source{held}))
	}
	sources := s.runs.sources(p)
	if len(held.list) > 0 {
		sources = append(sources, held)
	}
	return newMerger(s.cfg.Format, sources)
}

// heldSource yields the buffered records of one partition.
type heldSource struct {
	s     *Sorter
	list  []entry
	ahead int // entries of list whose records have been prefetched
	sum   byte
}

// touchAhead is the number of records that are prefetched into the CPU cache together. They are
// scattered in memory, so reading them one by one would stall on each.
const touchAhead = 32

// cacheLine is the unit of prefetching. Three of them hold a record of about 128 bytes.
const cacheLine = 64

// take returns the next record, or nil.
func (h *heldSource) take() []byte {
	if len(h.list) == 0 {
		return nil
	}
	if h.ahead == 0 {
		h.ahead = min(touchAhead, len(h.list))
		for _, e := range h.list[:h.ahead] {
			data := h.s.at(e)
			h.sum += data[0] + data[min(cacheLine, len(data)-1)] + data[min(2*cacheLine, len(data)-1)]
		}
	}
	data := h.s.data(h.list[0])
	h.list = h.list[1:]
	h.ahead--
	return data
}

func (h *heldSource) Frame() ([]byte, error) {
	if data := h.take(); data != nil {
		return data, nil
	}
	return nil, io.EOF
}

// Close releases memory and scratch files. The partitions must not be read afterward. It may
// be called twice.
func (s *Sorter) Close() error {
	s.err = errClosed
	s.cut.partial, s.sorted = nil, nil
	recycle(s.records.chunks)
	s.records.drop()
	s.entries.drop()
	return s.runs.close()
}
