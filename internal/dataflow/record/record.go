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
// [Reader] and [Writer] work on streams, and [Format.Cut] and [Format.Append] work in memory. The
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

// Cut decodes the first record of data and returns its framed size. If data ends inside the record,
// the size is 0. If whole is set, no more data follows: a last line then needs no newline, and a
// truncated pair is ErrMalformed.
func (f Format) Cut(data []byte, whole bool) (Record, int, error) {
	if f == Lines {
		return cutLine(data, whole)
	}
	p, err := pairAt(data)
	if err != nil {
		return Record{}, 0, err
	}
	if p.end == 0 || p.end > len(data) {
		if whole && len(data) > 0 {
			return Record{}, 0, ErrMalformed
		}
		return Record{}, 0, nil
	}
	return Record{
		Key:   data[p.key:p.order:p.order],
		Order: data[p.order:p.value:p.value],
		Value: data[p.value:p.end:p.end],
	}, p.end, nil
}

func cutLine(data []byte, whole bool) (Record, int, error) {
	i, n := bytes.IndexByte(data, '\n'), 0
	switch {
	case i >= 0:
		n = i + 1
	case len(data) > Max:
		return Record{}, 0, ErrTooLong
	case whole && len(data) > 0:
		i, n = len(data), len(data)
	default:
		return Record{}, 0, nil
	}
	if n > Max {
		return Record{}, 0, ErrTooLong
	}
	return Line(data[:i]), n, nil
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

// Reader reads records from a stream.
type Reader struct {
	f   Format
	r   io.Reader
	buf []byte
	at  int   // buf[at:] has been read but not yet returned
	err error // the last error from r
}

// readSize is the initial size of a Reader's buffer.
const readSize = 64 << 10

// NewReader returns a Reader for records in format f.
func NewReader(f Format, r io.Reader) *Reader { return &Reader{f: f, r: r} }

// Next returns the next record, which is valid until the next call. It returns io.EOF at the end,
// and otherwise ErrTooLong, ErrMalformed or the stream's error.
func (r *Reader) Next() (Record, error) {
	var rec Record
	err := r.Scan(&rec)
	return rec, err
}

// Scan is like Next, but stores the record in rec. That saves a copy, which matters for records of
// a few bytes.
func (r *Reader) Scan(rec *Record) (err error) {
	data := r.buf[r.at:]
	if r.f == Pairs && len(data) >= 3 && data[0]|data[1]|data[2] < 0x80 { // each length takes one byte
		order := 3 + int(data[0])
		value := order + int(data[1])
		if end := value + int(data[2]); end <= len(data) {
			rec.Key, rec.Order, rec.Value = data[3:order:order], data[order:value:value], data[value:end:end]
			r.at += end
			return nil
		}
	}
	*rec, err = r.cut()
	return err
}

// cut decodes the next record of any size, and reads more data if necessary.
func (r *Reader) cut() (Record, error) {
	for {
		rec, n, err := r.f.Cut(r.buf[r.at:], r.err != nil && errors.Is(r.err, io.EOF))
		if err != nil {
			return Record{}, err
		}
		if n > 0 {
			r.at += n
			return rec, nil
		}
		if r.err != nil {
			return Record{}, r.err
		}
		r.fill()
	}
}

// fill makes room in the buffer and reads more data.
func (r *Reader) fill() {
	if r.at > 0 {
		r.buf = r.buf[:copy(r.buf, r.buf[r.at:])]
		r.at = 0
	}
	if len(r.buf) == cap(r.buf) {
		grown := make([]byte, len(r.buf), max(readSize, 2*cap(r.buf)))
		copy(grown, r.buf)
		r.buf = grown
	}
	for tries := 0; ; tries++ {
		n, err := r.r.Read(r.buf[len(r.buf):cap(r.buf)])
		r.buf = r.buf[:len(r.buf)+n]
		r.err = err
		if n > 0 || err != nil {
			return
		}
		if tries == 100 {
			r.err = io.ErrNoProgress
			return
		}
	}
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

// Write writes one record. It returns ErrTooLong or the stream's error. For Lines, it also rejects
// a key with a tab or newline and a value with a newline, which would be read back differently.
func (w *Writer) Write(r Record) error {
	if len(r.Key)+len(r.Order)+len(r.Value) > Max-32 {
		return ErrTooLong
	}
	if w.f == Lines && (!IsField(r.Key) || bytes.IndexByte(r.Value, '\n') >= 0) {
		return fmt.Errorf("a line's key must not contain a tab or newline, nor its value a newline: %.40q", r.Key)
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
