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

	"github.com/meshnode/meshnode/protocol"
)

// ErrChanged means that a file no longer has the bytes that were hashed.
var ErrChanged = errors.New("input changed")

// seed is random, so nobody can construct other content with the same checksum.
var seed = maphash.MakeSeed()

// Extent is the position of a block in a file.
type Extent struct {
	CID    protocol.CID
	Offset int64
	Size   int
	sum    uint64 // costs a tenth of the CID's hash to check
}

// New returns the extent of block c, whose content is data.
func New(c protocol.CID, offset int64, data []byte) Extent {
	return Extent{CID: c, Offset: offset, Size: len(data), sum: maphash.Bytes(seed, data)}
}

// Read reads the block from f into buf, which must have room for it. The error wraps os.ErrClosed
// if f was closed, and otherwise ErrChanged.
func (e Extent) Read(f *os.File, buf []byte) ([]byte, error) {
	buf = buf[:e.Size]
	switch _, err := f.ReadAt(buf, e.Offset); {
	case errors.Is(err, os.ErrClosed):
		return nil, err
	case errors.Is(err, io.EOF):
		return nil, Changed(f, "was truncated")
	case err != nil:
		return nil, fmt.Errorf("%w: it can no longer be read: %w", ErrChanged, err)
	case maphash.Bytes(seed, buf) != e.sum:
		return nil, Changed(f, "was overwritten")
	}
	return buf, nil
}

// Changed returns an error that wraps ErrChanged and says what happened to f.
func Changed(f *os.File, what string) error {
	return fmt.Errorf("%w: %s %s while it was in use; try again when nothing writes to it, or use a copy",
		ErrChanged, f.Name(), what)
}
