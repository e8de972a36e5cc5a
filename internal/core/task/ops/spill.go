package ops

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// spillBuffer stores values in arrival order. Values that exceed the memory budget go to a scratch
// file. It must be closed.
type spillBuffer struct {
	dir    string
	budget int64

	memory  []byte   // values, framed as pairs
	file    *os.File // the later values; nil until needed
	to      *bufio.Writer
	size    int64 // bytes in the file
	frame   []byte
	spilled int64 // total bytes written to the file, across resets
}

// reset discards the values.
func (h *spillBuffer) reset() {
	h.memory, h.size = h.memory[:0], 0
	if h.file != nil {
		h.to.Reset(io.NewOffsetWriter(h.file, 0))
	}
}

// add stores a copy of value.
func (h *spillBuffer) add(value []byte) error {
	h.frame = record.Pairs.Append(h.frame[:0], record.Record{Value: value})
	if h.size == 0 && int64(len(h.memory)+len(h.frame)) <= h.budget {
		h.memory = append(h.memory, h.frame...)
		return nil
	}
	if h.file == nil {
		file, err := shuffle.Scratch(cmp.Or(h.dir, os.TempDir()))
		if err != nil {
			return err
		}
		h.file = file
		h.to = bufio.NewWriterSize(io.NewOffsetWriter(file, 0), pieceSize)
	}
	n, err := h.to.Write(h.frame)
	h.size += int64(n)
	h.spilled += int64(n)
	if err != nil {
		return fmt.Errorf("writing to scratch: %w", err)
	}
	return nil
}

// each calls do with every value. The value is valid only during the call.
func (h *spillBuffer) each(do func(value []byte) error) error {
	for rest := h.memory; len(rest) > 0; {
		n, err := record.Pairs.Span(rest, 0)
		if err != nil { // framing has made the value too long
			return err
		}
		if err := do(record.Pairs.Decode(rest[:n]).Value); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if h.size == 0 {
		return nil
	}
	if err := h.to.Flush(); err != nil {
		return fmt.Errorf("writing to scratch: %w", err)
	}
	in := newSource("scratch", record.Pairs, io.NewSectionReader(h.file, 0, h.size))
	return in.each(func(r record.Record) error { return unplaced(do(r.Value)) })
}

// close releases the scratch file.
func (h *spillBuffer) close() error {
	if h.file == nil {
		return nil
	}
	return h.file.Close()
}
