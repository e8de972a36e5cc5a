package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"os"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// Merger merges sorted streams of records. Records of equal rank keep the order of their sources.
// It uses a loser tree (Knuth, TAOCP 3, section 5.4.1), which needs one comparison per level for
// each record.
type Merger struct {
	f       record.Format
	sources []source
	heads   []head
	losers  []entry // [0] is the winner; the others are the inner nodes of the tree
	started bool
	rest    []byte // the unread part of the winner's record
	err     error
	scratch []io.Closer
}

// head is the next record of a source. The tree holds one entry for each source, with the source's
// index as its position.
type head struct {
	key, order []byte
	data       []byte // nil at the end of the source
}

// NewMerger merges any number of sorted sources. If there are more than MaxFanIn, it merges them in
// passes through scratch files in dir. Each source takes a buffer of up to 32 KiB, or of its longest
// record. Read returns record.ErrTooLong, record.ErrMalformed or a source's error. The Merger must
// be closed.
func NewMerger(dir string, f record.Format, sources []io.Reader) (*Merger, error) {
	var scratch []io.Closer
	for len(sources) > MaxFanIn {
		file, err := Scratch(dir)
		if err == nil {
			scratch = append(scratch, file)
			sources, err = mergePass(file, f, sources)
		}
		if err != nil {
			return nil, errors.Join(err, closeAll(scratch))
		}
	}
	m := newMerger(f, cutAll(f, sources))
	m.scratch = scratch
	return m, nil
}

// Close releases the scratch files. It may be called twice.
func (m *Merger) Close() error {
	scratch := m.scratch
	m.scratch = nil
	return closeAll(scratch)
}

func closeAll(files []io.Closer) error {
	var err error
	for _, f := range files {
		err = errors.Join(err, f.Close())
	}
	return err
}

// The buffers of a merge share cachedBuffers bytes, so that they stay in the processor's cache. Below minReadBuffer,
// the additional reads would cost more than that saves.
const (
	cachedBuffers = 512 << 10
	minReadBuffer = 8 << 10
)

func cutAll(f record.Format, sources []io.Reader) []source {
	share := cachedBuffers / max(1, len(sources))
	size := min(max(share, minReadBuffer), readBuffer)

	out := make([]source, len(sources))
	for i, r := range sources {
		out[i] = record.NewReaderBuffer(f, r, make([]byte, size))
	}
	return out
}

func newMerger(f record.Format, sources []source) *Merger {
	return &Merger{f: f, sources: sources, heads: make([]head, len(sources)), losers: make([]entry, max(1, len(sources)))}
}

// Read implements io.Reader.
func (m *Merger) Read(p []byte) (int, error) {
	n := 0
	for n < len(p) {
		if len(m.rest) == 0 {
			if m.err != nil {
				break
			}
			m.rest, m.err = m.next()
			continue
		}
		c := copy(p[n:], m.rest)
		m.rest = m.rest[c:]
		n += c
	}
	if n == 0 && len(p) > 0 {
		return 0, m.err
	}
	return n, nil
}

// next advances past the previous record and returns the smallest remaining one.
func (m *Merger) next() ([]byte, error) {
	if len(m.sources) == 0 {
		return nil, io.EOF
	}
	if len(m.sources) == 1 {
		return m.sources[0].Frame()
	}
	if !m.started {
		m.started = true
		if err := m.start(); err != nil {
			return nil, err
		}
	} else if err := m.advance(m.losers[0].source()); err != nil {
		return nil, err
	}
	data := m.heads[m.losers[0].source()].data
	if data == nil {
		return nil, io.EOF
	}
	return data, nil
}

// start loads every source and builds the tree. The leaves are at n to 2n-1, and the children of
// node i are at 2i and 2i+1.
func (m *Merger) start() error {
	n := len(m.sources)
	winners := make([]entry, 2*n)
	for i := range m.sources {
		var err error
		if winners[n+i], err = m.load(i); err != nil {
			return err
		}
	}
	for node := n - 1; node > 0; node-- {
		a, b := winners[2*node], winners[2*node+1]
		if m.less(b, a) {
			a, b = b, a
		}
		winners[node], m.losers[node] = a, b
	}
	m.losers[0] = winners[1]
	return nil
}

// load reads the next record of source i and returns its entry.
func (m *Merger) load(i int) (entry, error) {
	e := entry{at: uint64(i)}
	h := &m.heads[i]
	data, err := m.sources[i].Frame()
	if err == io.EOF { // sources return io.EOF unwrapped
		*h = head{}
		e.setExhausted()
		return e, nil
	}
	if err != nil {
		return e, err
	}
	h.data = data
	h.key, h.order = m.f.Rank(data)
	e.setPrefix(h.key, len(h.order) > 0)
	return e, nil
}

// advance loads source i and replays its path to the root.
func (m *Merger) advance(i int) error {
	e, err := m.load(i)
	if err != nil {
		return err
	}
	for node := (i + len(m.sources)) / 2; node > 0; node /= 2 {
		loser := &m.losers[node]
		if !e.tiesWith(*loser) {
			e, *loser = minMax(e, *loser)
		} else if m.lessRank(loser.source(), e.source()) {
			e, *loser = *loser, e
		}
	}
	m.losers[0] = e
	return nil
}

func (m *Merger) less(a, b entry) bool {
	if a.tiesWith(b) {
		return m.lessRank(a.source(), b.source())
	}
	return a.before(b)
}

// tiesWith reports whether only their full ranks can order two entries.
func (e entry) tiesWith(other entry) bool {
	return !e.decided() && e.prefix == other.prefix && e.tail() == other.tail()
}

// minMax orders two entries as before does, but without a branch, which the processor would
// mispredict for half of the matches.
func minMax(a, b entry) (first, second entry) {
	_, borrow := bits.Sub64(b.at, a.at, 0)
	_, borrow = bits.Sub64(b.prefix, a.prefix, borrow)
	swap := -borrow // all ones if b is before a
	prefix := (a.prefix ^ b.prefix) & swap
	at := (a.at ^ b.at) & swap
	return entry{a.prefix ^ prefix, a.at ^ at}, entry{b.prefix ^ prefix, b.at ^ at}
}

// lessRank compares the full ranks of two sources whose entries are tied.
func (m *Merger) lessRank(i, j int) bool {
	a, b := &m.heads[i], &m.heads[j]
	c := bytes.Compare(a.key, b.key)
	if c == 0 && len(a.order)+len(b.order) > 0 {
		c = bytes.Compare(a.order, b.order)
	}
	if c == 0 {
		c = i - j
	}
	return c < 0
}

// mergePass merges groups of MaxFanIn sources into scratch and returns a reader
// of each group's records.
func mergePass(scratch *os.File, f record.Format, sources []io.Reader) ([]io.Reader, error) {
	var out []io.Reader
	var at int64
	for len(sources) > 0 {
		n := min(MaxFanIn, len(sources))
		to := io.NewOffsetWriter(scratch, at)
		if _, err := io.CopyBuffer(to, newMerger(f, cutAll(f, sources[:n])), make([]byte, writeBuffer)); err != nil {
			return nil, err
		}
		end, err := to.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, fmt.Errorf("merging to scratch: %w", err)
		}
		out = append(out, io.NewSectionReader(scratch, at, end))
		at += end
		sources = sources[n:]
	}
	return out, nil
}

// Concat concatenates the records of all sources, such as the pieces of an Unsorted partition in
// task order. Read returns the same errors as a Merger's.
func Concat(f record.Format, sources []io.Reader) io.Reader {
	return newMerger(f, []source{&chain{reader: record.NewReader(f, bytes.NewReader(nil)), sources: sources}})
}

// chain is a source that reads several streams in sequence.
type chain struct {
	reader  *record.Reader
	sources []io.Reader // not yet started
}

func (c *chain) Frame() ([]byte, error) {
	for {
		data, err := c.reader.Frame()
		if err != io.EOF || len(c.sources) == 0 { // streams return io.EOF unwrapped
			return data, err
		}
		c.reader.Reset(c.sources[0])
		c.sources = c.sources[1:]
	}
}
