// Package shuffle sorts, partitions and merges the records that tasks pass to each other.
//
// Records keep the framing of package record throughout. They are sorted by rank, which is the key
// followed by the order, both compared bytewise. Sorting is stable, so the same input gives the
// same bytes with any memory budget.
//
// [Sorter] takes a program's output and returns it by partition and rank. [Merger] merges sorted
// streams, and [Concat] concatenates unsorted ones. [Checker] verifies that records are still
// sorted. A [Partitioner] assigns records to partitions.
//
// The package starts no goroutines. A Sorter, Merger or Checker must be used by one goroutine at a
// time. Functions and Partitioners are safe for concurrent use.
package shuffle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

const (
	// DefaultMemory is the number of bytes that a Sorter buffers before it spills a sorted run. It
	// fits the output of most map tasks, and allows one Sorter per core.
	DefaultMemory = 64 << 20
	// MaxFanIn is the number of streams that are merged at once, each with its own buffer. More
	// streams are merged in several passes.
	MaxFanIn = 512

	readBuffer  = 32 << 10 // for each merged stream
	writeBuffer = 64 << 10
)

var (
	// ErrOrder is returned by a Checker for a record that sorts before its predecessor.
	ErrOrder = errors.New("records are not in the order of their keys")
	// ErrPartition is returned by a Checker for a record whose key belongs to
	// another partition.
	ErrPartition = errors.New("a record has the key of another partition")
)

// Scratch creates an unlinked file in dir, which disappears when it is closed or the process is
// killed. It creates dir if necessary.
func Scratch(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "scratch-*")
	if errors.Is(err, fs.ErrNotExist) { // few tasks spill, so the directory is created on demand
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
