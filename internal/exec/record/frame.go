package record

import (
	"bytes"
	"encoding/binary"
)

// Span is how many bytes the first record of data takes with its framing. Where
// data ends within that record it is 0, or, once a pair's lengths are there, more
// than data has: how many bytes the record will take. Seen is how many bytes of
// data an earlier call looked at in vain, so that a long line is searched once.
// It fails with ErrTooLong.
//
// Span and [Format.Rank] are for who moves records without taking them apart;
// they do less than [Format.Cut].
func (f Format) Span(data []byte, seen int) (int, error) {
	if f == Lines {
		i := bytes.IndexByte(data[seen:], '\n')
		switch n := seen + i + 1; {
		case i >= 0 && n <= Max:
			return n, nil
		case i < 0 && len(data) < Max:
			return 0, nil
		}
		return 0, ErrTooLong
	}
	if len(data) >= 3 && data[0]|data[1]|data[2] < 0x80 { // most lengths are one byte each
		return 3 + int(data[0]) + int(data[1]) + int(data[2]), nil
	}
	p, err := pairAt(data)
	return p.end, err
}

// Rank is the key and the order of a record that is framed as Span says: what
// records are sorted by. Both share its memory, and their capacity reaches to
// the end of framed's.
func (f Format) Rank(framed []byte) (key, order []byte) {
	if f == Lines {
		if i := bytes.IndexByte(framed, '\t'); i >= 0 {
			return framed[:i], nil
		}
		return framed[:len(framed)-1], nil
	}
	if k := int(framed[0]); k|int(framed[1])|int(framed[2]) < 0x80 {
		return framed[3 : 3+k], framed[3+k : 3+k+int(framed[1])]
	}
	p, _ := pairAt(framed) // Span found it good
	return framed[p.key:p.order], framed[p.order:p.value]
}

// pair is where the parts of a pair begin, and where it ends.
type pair struct{ key, order, value, end int }

// pairAt reads the lengths that data begins with. It gives the zero pair when
// data ends within them.
func pairAt(data []byte) (pair, error) {
	var lengths [3]int
	at := 0
	for i := range lengths {
		n, size := binary.Uvarint(data[at:])
		switch {
		case size < 0 || n > Max:
			return pair{}, ErrTooLong
		case size == 0:
			return pair{}, nil
		}
		at += size
		lengths[i] = int(n) // bounded by Max
	}
	p := pair{key: at, order: at + lengths[0]}
	p.value = p.order + lengths[1]
	p.end = p.value + lengths[2]
	if p.end > Max {
		return pair{}, ErrTooLong
	}
	return p, nil
}
