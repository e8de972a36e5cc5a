package shuffle

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// entry refers to a buffered record. Entries of one partition compare as integers, prefix first,
// which orders them by eight bytes of their ranks. No two entries are equal.
type entry struct {
	prefix uint64
	// at packs the tail code, the partition, and the position in the arena. The position also gives
	// the arrival order.
	at uint64
}

const (
	entrySize = 16

	posBits       = 20 // offset in a chunk; an oversized chunk holds one record, at 0
	chunkBits     = 23
	partitionBits = 16
	chunkShift    = posBits
	partShift     = chunkShift + chunkBits
	tailShift     = partShift + partitionBits
)

func (e entry) pos() int       { return int(e.at & (1<<posBits - 1)) }
func (e entry) chunk() int     { return int(e.at >> chunkShift & (1<<chunkBits - 1)) }
func (e entry) partition() int { return int(e.at >> partShift & (1<<partitionBits - 1)) }
func (e entry) source() int    { return int(e.at & (1<<partShift - 1)) } // in a Merger
func (e entry) tail() uint64   { return e.at >> tailShift }

// The tail code describes what follows the prefix. If the text ends within the prefix, the code is
// twice its length, plus one if an order follows. Otherwise it is continues. The codes order texts
// with equal prefixes: the prefix is padded with zeros, so texts that end within it can differ only
// in trailing NULs.
const (
	continues = 2*8 + 2
	exhausted = continues + 2 // sorts after any text
	tailMask  = 1<<tailShift - 1
)

// setPrefix sets the prefix and tail code of e from text. Another reports whether an order follows
// the text.
func (e *entry) setPrefix(text []byte, another bool) {
	e.prefix = prefixOf(text)
	tail := uint64(continues)
	if len(text) <= 8 {
		tail = uint64(2 * len(text))
		if another {
			tail++
		}
	}
	e.at = e.at&tailMask | tail<<tailShift
}

// setExhausted makes e sort after all other entries.
func (e *entry) setExhausted() { e.prefix, e.at = 1<<64-1, e.at&tailMask|exhausted<<tailShift }

// decided reports whether the rank ends within the prefix. Entries with the same prefix and tail
// code then have equal ranks, and their positions decide.
func (e entry) decided() bool { return e.tail()%2 == 0 && e.tail() != continues }

// prefixOf returns the first eight bytes of text as a number, padded with zeros. Most comparisons
// then need not touch the records.
func prefixOf(text []byte) uint64 {
	if len(text) >= 8 {
		return binary.BigEndian.Uint64(text)
	}
	if cap(text) >= 8 { // the rest of the record follows the key
		return binary.BigEndian.Uint64(text[:8]) &^ (1<<(64-8*len(text)) - 1)
	}
	var p uint64
	for i, b := range text {
		p |= uint64(b) << (56 - 8*i)
	}
	return p
}

func compareEntries(a, b entry) int {
	if a.prefix != b.prefix {
		return cmp.Compare(a.prefix, b.prefix)
	}
	return cmp.Compare(a.at, b.at)
}

// radixCutoff is the length from which radix sort beats insertion sort.
const radixCutoff = 64

// sortEntries sorts entries whose digits before digit are equal. It uses American flag sort, an
// in-place radix sort (McIlroy, Bostic and McIlroy, 1993).
func sortEntries(list []entry, digit int) {
	for ; len(list) >= radixCutoff && digit < entrySize; digit++ {
		var ends [256]int
		for _, e := range list {
			ends[e.digit(digit)]++
		}
		if ends[list[0].digit(digit)] == len(list) {
			continue // this digit is also the same in all entries
		}
		distribute(list, digit, &ends)
		begin := 0
		for _, end := range ends {
			if end-begin > 1 {
				sortEntries(list[begin:end], digit+1)
			}
			begin = end
		}
		return
	}
	for i := 1; i < len(list); i++ {
		e, at := list[i], i
		for ; at > 0 && e.before(list[at-1]); at-- {
			list[at] = list[at-1]
		}
		list[at] = e
	}
}

func (e entry) before(other entry) bool {
	return e.prefix < other.prefix || e.prefix == other.prefix && e.at < other.at
}

// digit returns byte i of e, most significant first.
func (e entry) digit(i int) uint8 {
	if i < 8 {
		return uint8(e.prefix >> (56 - 8*i))
	}
	return uint8(e.at >> (120 - 8*i))
}

// distribute orders entries by one digit. On entry, ends holds the count of each digit value. On
// return, it holds the end of each bucket.
func distribute(list []entry, digit int, ends *[256]int) {
	next, sum := *ends, 0 // the next free slot of each bucket
	for b, n := range ends {
		next[b] = sum
		sum += n
		ends[b] = sum
	}
	for b := range next {
		for next[b] < ends[b] {
			e := list[next[b]]
			for {
				home := e.digit(digit)
				at := next[home]
				next[home]++
				list[at], e = e, list[at]
				if int(home) == b {
					break
				}
			}
		}
	}
}

const (
	// refineCutoff is the number of tied entries from which it pays to load further prefixes.
	refineCutoff = 24
	// maxRefine bounds the depth of refinement, because crafted ranks could need it for every eight
	// bytes.
	maxRefine = 32
)

// window is the part of the ranks from which the current prefixes were taken.
type window struct {
	order bool // in the order rather than the key
	from  int
	depth int // the number of earlier windows
}

// sort orders the entries of one partition, whose prefixes come from t. It radix-sorts the
// prefixes, and refines ties with further prefixes.
func (s *Sorter) sort(list []entry, t window) {
	if !slices.IsSortedFunc(list, compareEntries) { // most combiners write sorted output
		sortEntries(list, 0)
	}
	for i := 1; i < len(list); i++ {
		if list[i].prefix != list[i-1].prefix {
			continue
		}
		if list[i-1].decided() {
			continue
		}
		begin, tail := i-1, list[i-1].tail()
		for i < len(list) && list[i].prefix == list[begin].prefix && list[i].tail() == tail {
			i++
		}
		s.refine(list[begin:i], tail, t)
	}
}

// refine orders entries that are tied in t.
func (s *Sorter) refine(list []entry, tail uint64, t window) {
	if len(list) < refineCutoff || t.depth == maxRefine {
		slices.SortFunc(list, s.compare)
		return
	}
	t.depth++
	t.from += 8
	if tail != continues { // the key ended
		t.order, t.from = true, 0
	}
	t.from += s.common(list, t)
	for i := range list {
		rest, another := s.rest(list[i], t)
		list[i].setPrefix(rest, another)
	}
	s.sort(list, t)
}

// common returns the length of the prefix that the entries share, starting at t.
func (s *Sorter) common(list []entry, t window) int {
	first, _ := s.rest(list[0], t)
	for _, e := range list[1:] {
		next, _ := s.rest(e, t)
		if len(next) < len(first) {
			first = first[:len(next)]
		}
		i := 0
		for i < len(first) && first[i] == next[i] {
			i++
		}
		first = first[:i]
	}
	return len(first)
}

// rest returns the rank of e's record from t on, and whether an order follows.
func (s *Sorter) rest(e entry, t window) ([]byte, bool) {
	key, order := s.rank(e)
	if t.order {
		return order[t.from:], false
	}
	return key[t.from:], len(order) > 0
}

// compare orders two records by their full ranks.
func (s *Sorter) compare(a, b entry) int {
	keyA, orderA := s.rank(a)
	keyB, orderB := s.rank(b)
	if c := bytes.Compare(keyA, keyB); c != 0 {
		return c
	}
	if c := bytes.Compare(orderA, orderB); c != 0 {
		return c
	}
	return cmp.Compare(a.at&tailMask, b.at&tailMask)
}

// rank returns the key and order of e's record.
func (s *Sorter) rank(e entry) (key, order []byte) { return s.cfg.Format.Rank(s.data(e)) }

// data returns the framed record of e.
func (s *Sorter) data(e entry) []byte {
	rest := s.at(e)
	n, _ := s.cfg.Format.Span(rest, 0) // the record was validated on arrival
	return rest[:n]
}

// at returns the arena's bytes from e's record on.
func (s *Sorter) at(e entry) []byte { return s.records.chunks[e.chunk()][e.pos():] }
