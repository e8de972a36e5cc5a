package record

import (
	"bytes"
	"encoding/binary"
)

// Span returns the framed size of the first record in data. If data ends inside that record, Span
// returns 0, or the full size once a pair's lengths are available. Seen is the number of bytes that
// an earlier call already searched, so that a long line is scanned only once. Span returns
// ErrTooLong for an oversized record.
//
// Span and [Format.Rank] are cheaper than [Format.Decode], for callers that move records without
// decoding them.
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
	if len(data) >= 3 && data[0]|data[1]|data[2] < 0x80 { // fast path: each length takes one byte
		return 3 + int(data[0]) + int(data[1]) + int(data[2]), nil
	}
	p, err := pairAt(data)
	return p.end, err
}

// Rank returns the key and order of a framed record, which are what it is sorted by. Both alias
// framed, and their capacity extends to the end of its capacity.
func (f Format) Rank(framed []byte) (key, order []byte) {
	if f == Lines {
		if before, _, ok := bytes.Cut(framed, []byte{'\t'}); ok {
			return before, nil
		}
		return framed[:len(framed)-1], nil
	}
	if k := int(framed[0]); k|int(framed[1])|int(framed[2]) < 0x80 {
		return framed[3 : 3+k], framed[3+k : 3+k+int(framed[1])]
	}
	p, _ := pairAt(framed) // Span has validated the record
	return framed[p.key:p.order], framed[p.order:p.value]
}

// pair holds the offsets of a pair's parts and of its end.
type pair struct{ key, order, value, end int }

// pairAt decodes the lengths at the start of data. It returns the zero pair if they are incomplete.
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

// Terminate completes the unterminated end of a stream, which is valid only if it is a line.
func (f Format) Terminate(rest []byte) (framed []byte, err error) {
	if f != Lines {
		return nil, ErrMalformed
	}
	return append(rest, '\n'), nil
}
