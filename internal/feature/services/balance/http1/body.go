package http1

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
)

const (
	// The size of a read grows while reads fill it, so that only a busy stream takes much memory.
	minRead = 4 << 10
	maxRead = 256 << 10
	// maxChunkLine bounds the line before a chunk, which may have extensions.
	maxChunkLine = 4 << 10
)

// Copy writes the message to w, and the rest of its body from r as that arrives. It never writes the end
// of a message that is incomplete. It consumes m.Bytes, unless the message is whole.
func (m *Message) Copy(w io.Writer, r *bufio.Reader) (readErr, writeErr error) {
	c := copier{w: w, r: r, pending: m.Bytes, readSize: minRead}
	switch m.unread {
	case chunked:
		readErr = c.copyChunks()
	case untilClose:
		if readErr = c.copyBytes(math.MaxInt64); errors.Is(readErr, io.EOF) {
			readErr = nil
		}
	default:
		readErr = c.copyBytes(m.unread)
	}
	if readErr == nil {
		c.flush()
	}
	return unexpected(readErr), c.writeErr
}

// copier gathers what has arrived, and writes it before it waits for more. After a failed write, its methods
// return nil without waiting.
type copier struct {
	w        io.Writer
	r        *bufio.Reader
	pending  []byte
	readSize int
	writeErr error
}

// flush reports whether all writes have succeeded.
func (c *copier) flush() bool {
	if len(c.pending) > 0 && c.writeErr == nil {
		_, c.writeErr = c.w.Write(c.pending)
	}
	c.pending = c.pending[:0]
	return c.writeErr == nil
}

func (c *copier) copyBytes(left int64) error {
	for left > 0 {
		if c.r.Buffered() == 0 && !c.flush() {
			return nil
		}
		start, size := len(c.pending), int(min(left, int64(c.readSize)))
		c.pending = slices.Grow(c.pending, size)
		n, err := c.r.Read(c.pending[start : start+size])
		c.pending = c.pending[:start+n]
		left -= int64(n)
		if err != nil && left > 0 {
			return err
		}
		if n == c.readSize {
			c.readSize = min(2*n, maxRead)
		}
	}
	return nil
}

// copyLine returns the next line without its end. The line is empty after a failed write.
func (c *copier) copyLine(limit int) (line []byte, err error) {
	arrived, _ := c.r.Peek(c.r.Buffered()) // this cannot fail
	if bytes.IndexByte(arrived, '\n') < 0 {
		c.flush()
	}
	if c.writeErr != nil {
		return nil, nil
	}
	c.pending, line, err = appendLine(c.pending, c.r, limit)
	return line, err
}

func (c *copier) copyChunks() error {
	for {
		line, err := c.copyLine(maxChunkLine)
		if err != nil || c.writeErr != nil {
			return err
		}
		digits, _, _ := bytes.Cut(line, []byte(";"))
		size, err := strconv.ParseUint(string(bytes.TrimRight(digits, " \t")), 16, 63)
		if err != nil {
			return malformed("invalid size of a chunk")
		}
		if size == 0 {
			return c.copyTrailers()
		}
		if err := c.copyBytes(int64(size)); err != nil {
			return err
		}
		if _, err := c.copyLine(len("\r\n")); err != nil {
			return err
		}
	}
}

func (c *copier) copyTrailers() error {
	for left := MaxHead; ; {
		line, err := c.copyLine(left)
		if err != nil || len(line) == 0 {
			return err
		}
		if name, _, found := bytes.Cut(line, []byte(":")); !found || !isToken(name) {
			return malformed("invalid trailer")
		}
		left -= len(line)
	}
}
