package shuffle

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// entry is a record that is held. Entries of one partition compare as numbers,
// the prefix first, as far as the eight bytes go that the prefix has of their
// records' ranks; no two are equal.
type entry struct {
	prefix uint64
	// at has what follows the prefix, then the partition, and then the place in
	// the arena, which is also the place in the order of arrival.
	at uint64
}

const (
	entrySize = 16

	posBits       = 20 // within a chunk; a longer one has one record, at 0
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

// What follows a prefix in its text: nothing, and then its length in the prefix
// counts, twice, and one more if another text follows this one; or more of it.
// These numbers are in the order of texts with equal prefixes: the prefix pads
// with zeros, so that they differ in trailing NULs at most, unless they go on.
const (
	goesOn   = 2*8 + 2
	nothing  = goesOn + 2 // behind any text
	tailMask = 1<<tailShift - 1
)

// look has e tell the rank of its record from text on, which another text
// follows or not.
func (e *entry) look(text []byte, another bool) {
	e.prefix = prefixOf(text)
	tail := uint64(goesOn)
	if len(text) <= 8 {
		tail = uint64(2 * len(text))
		if another {
			tail++
		}
	}
	e.at = e.at&tailMask | tail<<tailShift
}

// lookAtNothing puts e behind all others.
func (e *entry) lookAtNothing() { e.prefix, e.at = 1<<64-1, e.at&tailMask|nothing<<tailShift }

// decided reports whether the rank ends where e ends: others that tell the same
// are equal, and the place counts.
func (e entry) decided() bool { return e.tail()%2 == 0 && e.tail() != goesOn }

// prefixOf is the first eight bytes of text as a number, padded with zeros, so
// that most texts are told apart without touching their bytes.
func prefixOf(text []byte) uint64 {
	if len(text) >= 8 {
		return binary.BigEndian.Uint64(text)
	}
	if cap(text) >= 8 { // a key has the rest of its record behind it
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

// radixCutoff is the length from which distributing entries by a byte pays;
// shorter lists are sorted by insertion.
const radixCutoff = 64

// sortEntries sorts entries that agree in all digits before digit. It is the
// in-place radix sort known as American flag sort (McIlroy, Bostic, McIlroy
// 1993).
func sortEntries(list []entry, digit int) {
	for ; len(list) >= radixCutoff && digit < entrySize; digit++ {
		var ends [256]int
		for _, e := range list {
			ends[e.digit(digit)]++
		}
		if ends[list[0].digit(digit)] == len(list) {
			continue // all agree in this one too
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

// digit is byte i of e, the highest one first.
func (e entry) digit(i int) uint8 {
	if i < 8 {
		return uint8(e.prefix >> (56 - 8*i))
	}
	return uint8(e.at >> (120 - 8*i))
}

// distribute puts entries in the order of one digit, of which each value occurs
// as often as ends says. It leaves there where the entries of each value end.
func distribute(list []entry, digit int, ends *[256]int) {
	next, sum := *ends, 0 // where the next entry of each value goes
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
	// refineCutoff is the length from which it pays to look at the next bytes of
	// entries that the prefix does not tell apart.
	refineCutoff = 24
	// maxRefine bounds how often that is done: ranks can be made that need it
	// for every eight bytes of theirs.
	maxRefine = 32
)

// text is which part of records' ranks their entries look at.
type text struct {
	order bool // else the key
	from  int
	depth int // how many were looked at before it
}

// sort orders the entries of one partition, which look at t: a radix sort of
// their prefixes, and of further prefixes where these do not tell them apart.
func (s *Sorter) sort(list []entry, t text) {
	if !slices.IsSortedFunc(list, compareEntries) { // as what most combiners print is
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

// refine orders entries that t does not tell apart.
func (s *Sorter) refine(list []entry, tail uint64, t text) {
	if len(list) < refineCutoff || t.depth == maxRefine {
		slices.SortFunc(list, s.compare)
		return
	}
	t.depth++
	t.from += 8
	if tail != goesOn { // the key ended
		t.order, t.from = true, 0
	}
	t.from += s.common(list, t)
	for i := range list {
		rest, another := s.rest(list[i], t)
		list[i].look(rest, another)
	}
	s.sort(list, t)
}

// common is how many bytes of t the entries have in common.
func (s *Sorter) common(list []entry, t text) int {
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

// rest is what the rank of e's record has of t, and whether another text
// follows it.
func (s *Sorter) rest(e entry, t text) ([]byte, bool) {
	key, order := s.rank(e)
	if t.order {
		return order[t.from:], false
	}
	return key[t.from:], len(order) > 0
}

// compare orders two records by the whole of their ranks.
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

// rank is what the record of e is sorted by.
func (s *Sorter) rank(e entry) (key, order []byte) { return s.cfg.Format.Rank(s.data(e)) }

// data is the record of e.
func (s *Sorter) data(e entry) []byte {
	rest := s.at(e)
	n, _ := s.cfg.Format.Span(rest, 0) // it was found good when it came
	return rest[:n]
}

// at is what is held from e's record on.
func (s *Sorter) at(e entry) []byte { return s.records.chunks[e.chunk()][e.pos():] }
