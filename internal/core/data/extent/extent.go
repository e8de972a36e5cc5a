// Package extent reads blocks from ranges of ordinary files, which other processes may change.
//
// Every read checks the bytes that it returns, so a changed file can make a block unavailable but
// never wrong. All types are safe for concurrent use, and the package starts no goroutines.
package extent

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// ErrChanged means that a file no longer has the bytes that were hashed.
var ErrChanged = errors.New("input changed")

// seed is random, so a writer cannot construct other content with the same checksum.
var seed = maphash.MakeSeed()

// pageSize is the unit of checksums, and so the least that a read costs.
const pageSize = 64 << 10

// Extent is the position of a block in a file.
type Extent struct {
	CID    protocol.CID
	Offset int64
	Size   int
	sums   []uint64 // of each page; they cost a tenth of the CID's hash to check
}

// New returns the extent of block c, whose content is data.
func New(c protocol.CID, offset int64, data []byte) Extent {
	e := Extent{CID: c, Offset: offset, Size: len(data), sums: make([]uint64, 0, (len(data)+pageSize-1)/pageSize)}
	for page := range slices.Chunk(data, pageSize) {
		e.sums = append(e.sums, maphash.Bytes(seed, page))
	}
	return e
}

// Read reads the block from f into buf, which must have room for it. The error wraps os.ErrClosed
// if f was closed, and otherwise ErrChanged.
func (e Extent) Read(f *os.File, buf []byte) ([]byte, error) {
	if err := e.readPages(f, buf[:e.Size], 0); err != nil {
		return nil, err
	}
	return buf[:e.Size], nil
}

// readPages fills buf with whole pages, from the one at offset start of the block.
func (e Extent) readPages(f *os.File, buf []byte, start int) error {
	switch _, err := f.ReadAt(buf, e.Offset+int64(start)); {
	case errors.Is(err, os.ErrClosed):
		return err
	case errors.Is(err, io.EOF):
		return Changed(f, "was truncated")
	case err != nil:
		return fmt.Errorf("%w: it can no longer be read: %w", ErrChanged, err)
	}
	for page := range slices.Chunk(buf, pageSize) {
		if maphash.Bytes(seed, page) != e.sums[start/pageSize] {
			return Changed(f, "was overwritten")
		}
		start += pageSize
	}
	return nil
}

// Changed returns an error that wraps ErrChanged and says what happened to f.
func Changed(f *os.File, what string) error {
	return fmt.Errorf("%w: %s %s while it was in use; try again when nothing writes to it, or use a copy",
		ErrChanged, f.Name(), what)
}
