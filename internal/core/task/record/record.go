// Package record frames the records that tasks pass to each other.
//
// A [Record] has a key, by which records are partitioned and grouped, an order within that key, and
// a value. All three can hold any bytes. Keys and orders compare bytewise. Other orderings
// (numeric, descending, several fields) are encoded into those bytes, so code that sorts or merges
// does not need to know about them.
//
// [Format] names the two framings. Lines are text, as in Hadoop Streaming: a record ends with '\n',
// its key is the text before the first tab (or the whole line), its value is the rest, and its
// order is empty. Pairs carry any bytes: the lengths of the key, order and value as unsigned
// varints (https://protobuf.dev/programming-guides/encoding/#varints), followed by those three
// parts.
//
// [Reader] and [Writer] work on streams, and [Format.Decode] and [Format.Append] work in memory. The
// package starts no goroutines. A Reader or Writer must be used by one goroutine at a time.
package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Max bounds the framed size of a record. Longer output usually comes from a program that never
// prints a newline.
const Max = 64 << 20

var (
	// ErrTooLong is returned for a record longer than Max.
	ErrTooLong = errors.New("a record is longer than 64 MiB: in text, records end with a newline")
	// ErrMalformed is returned for invalid or truncated pairs.
	ErrMalformed = errors.New("not length-prefixed records")
)

// Format is a record framing.
type Format uint8

const (
	Lines Format = iota // text: key TAB value NEWLINE
	Pairs               // three lengths, then key, order and value
)

// Record is one record. Its parts may alias the buffer from which it was read.
type Record struct {
	Key, Order, Value []byte
}

// Clone returns a copy that shares no memory with r.
func (r Record) Clone() Record {
	all := make([]byte, 0, len(r.Key)+len(r.Order)+len(r.Value))
	all = append(append(append(all, r.Key...), r.Order...), r.Value...)
	k, o := len(r.Key), len(r.Key)+len(r.Order)
	return Record{Key: all[:k:k], Order: all[k:o:o], Value: all[o:]}
}

// Compare orders records by key and then by order.
func Compare(a, b Record) int {
	if c := bytes.Compare(a.Key, b.Key); c != 0 {
		return c
	}
	return bytes.Compare(a.Order, b.Order)
}

// Append appends the framed record to dst. A line is the key, a tab and the value, or only the key
// if the value is nil. Pairs do not distinguish nil from empty values.
func (f Format) Append(dst []byte, r Record) []byte {
	if f == Lines {
		dst = append(dst, r.Key...)
		if r.Value != nil {
			dst = append(append(dst, '\t'), r.Value...)
		}
		return append(dst, '\n')
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Key)))
	dst = binary.AppendUvarint(dst, uint64(len(r.Order)))
	dst = binary.AppendUvarint(dst, uint64(len(r.Value)))
	return append(append(append(dst, r.Key...), r.Order...), r.Value...)
}

// Decode returns the parts of a framed record, whose size [Format.Span] has returned. They alias framed.
func (f Format) Decode(framed []byte) Record {
	if f == Lines {
		return Line(framed[:len(framed)-1])
	}
	p, _ := pairAt(framed) // Span has validated the record
	return Record{Key: framed[p.key:p.order:p.order], Order: framed[p.order:p.value:p.value], Value: framed[p.value:p.end:p.end]}
}

// Check returns an error for a record that is too long, or that would be read back differently.
func (f Format) Check(r Record) error {
	if len(r.Key)+len(r.Order)+len(r.Value) > Max-32 {
		return ErrTooLong
	}
	if f == Lines && (!IsField(r.Key) || bytes.IndexByte(r.Value, '\n') >= 0) {
		return fmt.Errorf("a line's key must not contain a tab or newline, nor its value a newline: %.40q", r.Key)
	}
	return nil
}

// Line returns the record for a line without its newline. The value is nil if the line has no tab.
func Line(line []byte) Record {
	if i := bytes.IndexByte(line, '\t'); i >= 0 {
		return Record{Key: line[:i:i], Value: line[i+1:]}
	}
	return Record{Key: line}
}

// IsField reports whether text has no tab or newline, and so can be a line's key or another field.
func IsField(text []byte) bool {
	if len(text) > 32 {
		return bytes.IndexByte(text, '\t') < 0 && bytes.IndexByte(text, '\n') < 0
	}
	for _, c := range text { // faster than two calls for short text
		if c == '\t' || c == '\n' {
			return false
		}
	}
	return true
}

// Writer writes records to a stream through a buffer.
type Writer struct {
	f   Format
	w   io.Writer
	buf []byte
}

// writeSize is the number of buffered bytes at which a Writer flushes.
const writeSize = 64 << 10

// NewWriter returns a Writer for records in format f. The caller must call Flush at the end.
func NewWriter(f Format, w io.Writer) *Writer { return &Writer{f: f, w: w} }

// Write writes one record. It returns the error of [Format.Check] or of the stream.
func (w *Writer) Write(r Record) error {
	if err := w.f.Check(r); err != nil {
		return err
	}
	w.buf = w.f.Append(w.buf, r)
	if len(w.buf) < writeSize {
		return nil
	}
	return w.Flush()
}

// Flush writes the buffered records.
func (w *Writer) Flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.w.Write(w.buf)
	w.buf = w.buf[:0]
	return err
}

// MarshalText returns "lines" or "pairs".
func (f Format) MarshalText() ([]byte, error) {
	if f == Pairs {
		return []byte("pairs"), nil
	}
	return []byte("lines"), nil
}

// UnmarshalText reads "lines" or "pairs".
func (f *Format) UnmarshalText(text []byte) error {
	switch string(text) {
	case "", "lines":
		*f = Lines
	case "pairs":
		*f = Pairs
	default:
		return fmt.Errorf("format is %q: it must be lines or pairs", text)
	}
	return nil
}
