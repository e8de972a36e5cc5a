// Package record frames the records that tasks pass to each other.
//
// A [Record] has a key, by which records are partitioned and grouped, an order
// within its key, and a value; all three are any bytes, and both key and order
// compare as bytes. Whatever other order is wanted (numbers, descending, several
// fields) is encoded into those bytes, so that nobody who sorts or merges need
// know of it.
//
// There are two framings, named by [Format]. Lines are text, as Hadoop Streaming
// has it: a record is a line that ends in '\n', its key is what stands before the
// first TAB, or the whole line without one, its value what stands behind, and its
// order is empty. Pairs carry any bytes: the lengths of key, order and value as
// unsigned varints (https://protobuf.dev/programming-guides/encoding/#varints),
// then these three.
//
// Enter it through [Reader] and [Writer], or [Format.Cut] and [Format.Append] where
// records are held in memory. Nothing here starts a goroutine; a Reader and a
// Writer each belong to one goroutine at a time.
package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Max bounds a record with its framing: whatever is longer is no record but a
// program that prints without end.
const Max = 64 << 20

var (
	// ErrTooLong is returned for a record longer than Max.
	ErrTooLong = errors.New("a record is longer than 64 MiB: in text, records end with a newline")
	// ErrMalformed is returned for bytes that are not records.
	ErrMalformed = errors.New("not length-prefixed records")
)

// Format is how records are framed.
type Format uint8

const (
	Lines Format = iota // text: key TAB value NEWLINE
	Pairs               // three lengths, then key, order and value
)

// Record is one record. Its parts may share memory with what it was read from.
type Record struct {
	Key, Order, Value []byte
}

// Clone is a record that shares no memory with r.
func (r Record) Clone() Record {
	all := make([]byte, 0, len(r.Key)+len(r.Order)+len(r.Value))
	all = append(append(append(all, r.Key...), r.Order...), r.Value...)
	k, o := len(r.Key), len(r.Key)+len(r.Order)
	return Record{Key: all[:k:k], Order: all[k:o:o], Value: all[o:]}
}

// Compare orders records by key, then by their order within it.
func Compare(a, b Record) int {
	if c := bytes.Compare(a.Key, b.Key); c != 0 {
		return c
	}
	return bytes.Compare(a.Order, b.Order)
}

// Append appends r, framed as f, to dst. As a line it is its key, a TAB and its
// value, or the key alone where the value is nil; Pairs tell an empty value and
// none not apart.
func (f Format) Append(dst []byte, r Record) []byte {
	if f == Lines {
		dst = append(dst, r.Key...)
		if r.Value != nil {
			dst = append(append(dst, '\t'), r.Value...)
		}
		return append(dst, '\n')
	}
	for _, part := range [][]byte{r.Key, r.Order, r.Value} {
		dst = binary.AppendUvarint(dst, uint64(len(part)))
	}
	return append(append(append(dst, r.Key...), r.Order...), r.Value...)
}

// Cut cuts the first record off data and says how many bytes it takes with its
// framing. It returns 0 when data ends within it, unless whole says that nothing
// follows: then a last line needs no newline, and a cut record is ErrMalformed.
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

// Line is the record of a line without its newline. Without a TAB it has no
// value: nil, which tells it from an empty one.
func Line(line []byte) Record {
	if i := bytes.IndexByte(line, '\t'); i >= 0 {
		return Record{Key: line[:i:i], Value: line[i+1:]}
	}
	return Record{Key: line}
}

// Reader reads records from a stream.
type Reader struct {
	f   Format
	r   io.Reader
	buf []byte
	at  int   // buf[at:] is read and not yet given
	err error // of r
}

// readSize is how much a Reader asks for at once.
const readSize = 64 << 10

// NewReader reads records framed as f from r.
func NewReader(f Format, r io.Reader) *Reader { return &Reader{f: f, r: r} }

// Next returns the next record, which is valid until the next call, and io.EOF
// at the end. It fails with ErrTooLong, with ErrMalformed, and as the stream does.
func (r *Reader) Next() (Record, error) {
	for {
		rec, n, err := r.f.Cut(r.buf[r.at:], errors.Is(r.err, io.EOF))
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

// fill reads more behind what is there, and makes room for it first.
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

// Writer writes records to a stream, in larger pieces.
type Writer struct {
	f   Format
	w   io.Writer
	buf []byte
}

// writeSize is how much a Writer gathers.
const writeSize = 64 << 10

// NewWriter writes records framed as f to w. Flush writes the last of them.
func NewWriter(f Format, w io.Writer) *Writer { return &Writer{f: f, w: w} }

// Write takes one record. It fails with ErrTooLong, as the stream does, and for
// text that is no line: a key with a TAB or a newline, or a value with a newline,
// would be read as something else.
func (w *Writer) Write(r Record) error {
	if len(r.Key)+len(r.Order)+len(r.Value) > Max-32 {
		return ErrTooLong
	}
	if w.f == Lines && (bytes.ContainsAny(r.Key, "\t\n") || bytes.IndexByte(r.Value, '\n') >= 0) {
		return fmt.Errorf("a key with a tab or newline, or a value with a newline, is no line of text: %.40q", r.Key)
	}
	w.buf = w.f.Append(w.buf, r)
	if len(w.buf) < writeSize {
		return nil
	}
	return w.Flush()
}

// Flush writes what was gathered.
func (w *Writer) Flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.w.Write(w.buf)
	w.buf = w.buf[:0]
	return err
}
