package upload

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

// writeBuffer spares the node a read for each small file.
const writeBuffer = 256 << 10

// Node is the node that stores a file set.
type Node interface {
	// StoreFileSet is a StoreFunc for a tar file. It fails with api.ErrNoCapableNode if a worker cannot use it.
	StoreFileSet(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error)
	// HoldStored reports for each root whether the node has all of it, and keeps those until release is called.
	HoldStored(ctx context.Context, roots []protocol.CID) (held []bool, release func(), err error)
	// Glob returns the files of the shared tree that match a pattern, and the number of links among the matches.
	Glob(ctx context.Context, pattern string) (files []api.FileInfo, links int, err error)
}

// FileSet stores the files that all commands of a job share. It implements bundle.Sharer.
type FileSet struct {
	ctx    context.Context // bounds the life of the set
	node   Node
	report api.Progress
}

// NewFileSet returns a FileSet. Report may be nil.
func NewFileSet(ctx context.Context, node Node, report api.Progress) *FileSet {
	return &FileSet{ctx, node, report}
}

// Share implements bundle.Sharer.
func (s *FileSet) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	t := start(s.ctx, s.node.StoreFileSet)
	root, err := writeSet(t, fill)
	if err != nil {
		t.Close()
	}
	if errors.Is(err, api.ErrNoCapableNode) {
		return "", nil
	}
	return root, err
}

func writeSet(t *transfer, fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	buffered := bufio.NewWriterSize(t, writeBuffer)
	archive := fileset.NewTarWriter(buffered)
	if err := fill(archive); err != nil {
		return "", err
	}
	if err := cmp.Or(archive.Close(), buffered.Flush()); err != nil {
		return "", err
	}
	return t.finish()
}

// Hold implements bundle.Sharer. After any failure nothing is held, so the content is sent.
func (s *FileSet) Hold(content []protocol.CID) (held map[protocol.CID]bool, release func()) {
	held = map[protocol.CID]bool{}
	answers, release, err := s.node.HoldStored(s.ctx, content)
	if err != nil {
		return held, func() {}
	}
	for i := range min(len(answers), len(content)) {
		held[content[i]] = answers[i]
	}
	return held, release
}

// Report implements bundle.Sharer.
func (s *FileSet) Report(done, total int64) {
	if s.report != nil {
		s.report(done, total)
	}
}

// Glob implements bundle.Sharer.
func (s *FileSet) Glob(pattern string) (files []api.FileInfo, links int, err error) {
	return s.node.Glob(s.ctx, pattern)
}
