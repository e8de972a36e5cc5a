// Package bundlefile carries commands and their files into the input of a job, so that a later job stores and
// sends only those that changed.
//
// A bundle is one UnixFS file: the concatenation of its members. Its DAG is cut at the members'
// boundaries instead of at fixed offsets, so a member keeps its blocks wherever it appears. Each
// task reads the ranges that it needs; see api.StageSpec.Pieces. A bundle holds only content. Names,
// modes and empty directories belong to the description of a task, which is a member too.
//
// A client writes the members to its node with an [Encoder], and the node calls [Store]. The types
// of this package are not safe for concurrent use, except that Close may interrupt a [Writer].
package bundlefile

import (
	"errors"
	"io"
	"os"

	"github.com/meshnode/meshnode/api"
)

// Adder appends members to a bundle.
type Adder interface {
	// Add reads a member from r, and returns its range in the bundle. The bundle keeps what was read, so
	// the caller may then change the source. After an error, the bundle is unusable.
	Add(r io.Reader) (api.Piece, error)
}

// Writer builds a bundle for the jobs of one client.
type Writer interface {
	Adder
	// Finish completes the bundle, and returns its name as an input of a job.
	Finish() (input string, err error)
	// Close frees the bundle. Jobs that were submitted keep it.
	Close() error
}

// Spool is a Writer that copies the members into a temporary file. It serves readers in this process.
type Spool struct {
	*os.File
	size int64
}

// NewSpool returns an empty Spool. The caller must close it.
func NewSpool() (*Spool, error) {
	f, err := os.CreateTemp("", "meshnode-files-")
	if err != nil {
		return nil, err
	}
	return &Spool{File: f}, nil
}

// Add implements Adder.
func (s *Spool) Add(r io.Reader) (api.Piece, error) {
	n, err := io.Copy(s.File, r)
	s.size += n
	return api.Piece{s.size - n, n}, err
}

// Finish implements Writer.
func (s *Spool) Finish() (string, error) { return s.Name(), nil }

// Close implements Writer.
func (s *Spool) Close() error { return errors.Join(s.File.Close(), os.Remove(s.Name())) }
