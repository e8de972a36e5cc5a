// Package frame reads and writes the frames that a node exchanges with its child processes, with its
// workers, and with the callers of its pools.
//
// A frame is the four-byte big-endian length of the remainder, a type byte and the payload. Each
// protocol defines its own types. Released programs use this format, so it must not change.
//
// Concurrency: a [Writer] and an [Outbox] are safe for concurrent use. A stream has one reader.
package frame

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Kind is the type of a frame.
type Kind byte

// HeaderSize is the size of a frame's length and type.
const HeaderSize = 5

// initialAlloc is the size of the first allocation for a payload that has yet to arrive.
const initialAlloc = 1 << 20

// ErrMalformed means that a stream does not follow its protocol.
var ErrMalformed = errors.New("malformed frame")

// Append appends a frame whose payload is the concatenation of parts.
func Append(dst []byte, k Kind, parts ...[]byte) []byte {
	start, size := len(dst), HeaderSize
	for _, p := range parts {
		size += len(p)
	}
	dst = slices.Grow(dst, size)[:start+HeaderSize]
	for _, p := range parts {
		dst = append(dst, p...)
	}
	PutHeader(dst[start:], k)
	return dst
}

// PutHeader makes b a frame by filling in its first HeaderSize bytes. The rest is the payload.
func PutHeader(b []byte, k Kind) {
	binary.BigEndian.PutUint32(b, uint32(len(b)-HeaderSize+1))
	b[HeaderSize-1] = byte(k)
}

// ReadHeader returns the type of the next frame and the size of its payload, which the caller must
// read. It returns io.EOF if the stream ends between frames.
func ReadHeader(r *bufio.Reader) (k Kind, size int64, err error) {
	header, err := r.Peek(HeaderSize)
	if err == io.EOF && len(header) > 0 { // readers return io.EOF unwrapped
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, 0, err
	}
	k, size = Kind(header[HeaderSize-1]), int64(binary.BigEndian.Uint32(header))-1
	if size < 0 {
		return 0, 0, fmt.Errorf("%w: its length is zero", ErrMalformed)
	}
	_, err = r.Discard(HeaderSize)
	return k, size, err
}

// Read reads a frame with a payload of at most limit bytes, into buf if it fits. Otherwise it
// allocates at most twice what it has received, so a false length is cheap.
func Read(r *bufio.Reader, buf []byte, limit int) (Kind, []byte, error) {
	k, size, err := ReadHeader(r)
	if err != nil {
		return 0, nil, err
	}
	if size > int64(limit) {
		return 0, nil, fmt.Errorf("%w: %d bytes, at most %d", ErrMalformed, size, limit)
	}
	for buf = buf[:0]; len(buf) < int(size); {
		at := len(buf)
		more := min(int(size)-at, max(at, initialAlloc))
		buf = slices.Grow(buf, more)[:at+more]
		if _, err := io.ReadFull(r, buf[at:]); err != nil {
			return 0, nil, fmt.Errorf("reading a frame: %w", err)
		}
	}
	return k, buf, nil
}
