package record

import (
	"cmp"
	"errors"
	"io"
	"slices"
)

const (
	// readSize is the initial size of a Reader's buffer.
	readSize = 64 << 10
	// maxEmptyReads is how often a stream may return neither data nor an error, as in package bufio.
	maxEmptyReads = 100
)

// Reader reads records from a stream. A record is valid until the next one is read. At the end, the
// methods return io.EOF. Their other errors are ErrTooLong, ErrMalformed and those of the stream.
type Reader struct {
	f   Format
	r   io.Reader
	buf []byte
	at  int   // buf[at:] has been read but not yet returned
	err error // the last error from r
}

// NewReader returns a Reader for records in format f.
func NewReader(f Format, r io.Reader) *Reader { return &Reader{f: f, r: r} }

// NewReaderBuffer is like NewReader, but uses buf until a record exceeds its length.
func NewReaderBuffer(f Format, r io.Reader, buf []byte) *Reader {
	return &Reader{f: f, r: r, buf: buf[:0:len(buf)]}
}

// Reset switches to another stream, and keeps the buffer.
func (r *Reader) Reset(from io.Reader) { *r = Reader{f: r.f, r: from, buf: r.buf[:0]} }

// Next returns the next record.
func (r *Reader) Next() (Record, error) {
	var rec Record
	err := r.Scan(&rec)
	return rec, err
}

// Scan is like Next, but stores the record in rec. That saves a copy, which matters for records of
// a few bytes.
func (r *Reader) Scan(rec *Record) error {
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
	framed, err := r.Frame()
	*rec = (Record{})
	if err == nil {
		*rec = r.f.Decode(framed)
	}
	return err
}

// Frame returns the next record with its framing. It adds a missing final newline.
func (r *Reader) Frame() ([]byte, error) {
	seen := 0 // unread bytes that contain no record's end
	for {
		data := r.buf[r.at:]
		n, err := r.f.Span(data, seen)
		switch seen = len(data); {
		case err != nil:
			return nil, err
		case 0 < n && n <= seen:
			r.at += n
			return data[:n], nil
		case errors.Is(r.err, io.EOF) && seen > 0:
			r.at += seen
			return r.f.Terminate(slices.Clip(data))
		case r.err != nil:
			return nil, r.err
		}
		r.fill(n)
	}
}

// fill reads more data. It first makes room for a record of the given size, which is 0 if unknown.
func (r *Reader) fill(size int) {
	if r.at > 0 {
		unread := copy(r.buf, r.buf[r.at:])
		r.buf = r.buf[:unread]
		r.at = 0
	}
	if size > cap(r.buf) || len(r.buf) == cap(r.buf) {
		r.buf = append(make([]byte, 0, max(readSize, cmp.Or(size, 2*cap(r.buf)))), r.buf...)
	}
	for range maxEmptyReads {
		n, err := r.r.Read(r.buf[len(r.buf):cap(r.buf)])
		r.buf = r.buf[:len(r.buf)+n]
		r.err = err
		if n > 0 || err != nil {
			return
		}
	}
	r.err = io.ErrNoProgress
}
