// Package shuffle sorts, partitions and merges the records that tasks pass to
// each other.
//
// Records are framed as package record says, lines of text or pairs of any bytes,
// and stay in their framing throughout. What they are sorted by, their rank, is
// their key and then their order within it, both as bytes. Sorting is stable:
// records of equal rank keep the order in which they came, so equal input gives
// equal bytes, whatever memory there was to sort it in.
//
// Enter it through [Sorter], which takes what one program prints and gives it
// back by partition and rank; [Merger], which reads several sorted streams as
// one; [Concat], which reads unsorted ones one after another; and [Checker],
// which passes on only what is still in order. A [Partitioner] says which
// partition a record belongs to.
//
// Nothing here starts a goroutine. A Sorter, a Merger and a Checker each belong
// to one goroutine at a time; functions and Partitioners may be used from any.
package shuffle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

const (
	// DefaultMemory is how many bytes a Sorter holds before it writes a sorted
	// run to its scratch folder: the output of most map tasks fits, and a
	// machine runs one Sorter a core.
	DefaultMemory = 64 << 20
	// MaxFanIn is how many streams are merged at once. Each needs a buffer;
	// more streams are merged in passes.
	MaxFanIn = 512

	readBuffer  = 32 << 10 // of each stream that is merged
	writeBuffer = 64 << 10
)

var (
	// ErrOrder is returned by a Checker for a record whose rank is less than
	// the rank before it.
	ErrOrder = errors.New("records are not in the order of their keys")
	// ErrPartition is returned by a Checker for a record whose key belongs to
	// another partition.
	ErrPartition = errors.New("a record has the key of another partition")
)

// Scratch opens a new file in dir that has no name, so that nothing of it stays
// behind when it is closed, or when the process is killed. It makes dir if that is missing.
func Scratch(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "scratch-*")
	if errors.Is(err, fs.ErrNotExist) { // few tasks need the folder, so no other makes it
		if err = os.MkdirAll(dir, 0o700); err == nil {
			f, err = os.CreateTemp(dir, "scratch-*")
		}
	}
	if err != nil {
		return nil, fmt.Errorf("opening a scratch file: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		_ = f.Close() // it was never used
		return nil, fmt.Errorf("opening a scratch file: %w", err)
	}
	return f, nil
}
