// Package joined stores the leaves of a large file as that file, so that a hard link can give it to a task.
//
//	NAME.data      the leaves, each at its offset
//	NAME.leaves    their CIDs and sizes, if the file has all of them
//	NAME.partial   the same list otherwise
//
// A file is first filled, then sealed, and at last retired. Only a file that is being filled is written, and
// only a sealed one is linked, so the bytes behind a link never change.
//
// A Set is safe for concurrent use, but the caller must serialize the changes of each leaf.
package joined

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

const (
	dataSuffix    = ".data"
	sealedSuffix  = ".leaves"
	partialSuffix = ".partial"
)

// ErrIncomplete means that a file lacks a leaf.
var ErrIncomplete = errors.New("a part of the file is not stored")

// Leaf is a raw block of a file.
type Leaf struct {
	CID  protocol.CID
	Size int
}

// isSmall reports whether the store keeps a leaf in its database. A file then has only a duplicate, which the
// Set neither lists nor serves.
func (l Leaf) isSmall() bool { return l.Size <= protocol.MaxInline }

type state int

const (
	filling state = iota
	sealed
	retired
)

// File is a file of a Set.
type File struct {
	root    protocol.CID
	base    string // its path without a suffix
	extents []*extent

	state state // guarded by Set.mu
	users int   // likewise
}

// Path returns the path of the file's content.
func (f *File) Path() string { return f.base + dataSuffix }

// extent is the place of a leaf in a file.
type extent struct {
	Leaf
	file    *File
	offset  int64
	written bool // guarded by Set.mu
}

// Set holds the files of one directory.
type Set struct {
	dir      string
	unsynced *disk.Unsynced

	mu      sync.Mutex
	files   map[*File]bool
	current map[protocol.CID]*File     // by root; none is retired
	places  map[protocol.CID][]*extent // where each leaf is or is expected
}

// Expect returns the file for a root, which from then on receives the leaves that are passed to Write. The
// caller must call Release.
func (s *Set) Expect(root protocol.CID, leaves []Leaf) (*File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.current[root]
	if f == nil {
		f = newFile(filepath.Join(s.dir, rand.Text()), root, leaves)
		if err := s.create(f); err != nil {
			return nil, errors.Join(err, s.unlink(f.base))
		}
		s.add(f)
	}
	f.users++
	return f, nil
}

// Release lets Tidy remove a file.
func (s *Set) Release(f *File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.users--
}

func newFile(base string, root protocol.CID, leaves []Leaf) *File {
	f := &File{root: root, base: base}
	var offset int64
	for _, leaf := range leaves {
		f.extents = append(f.extents, &extent{Leaf: leaf, file: f, offset: offset})
		offset += int64(leaf.Size)
	}
	return f
}

// add indexes a file. The caller holds mu.
func (s *Set) add(f *File) {
	s.files[f] = true
	if f.state != retired {
		s.current[f.root] = f
	}
	for _, e := range f.extents {
		s.places[e.CID] = append(s.places[e.CID], e)
	}
}

// Write puts a leaf wherever it is expected, and reports whether there was such a place.
func (s *Set) Write(c protocol.CID, data []byte) (expected bool, err error) {
	s.mu.Lock()
	open := slices.DeleteFunc(slices.Clone(s.places[c]), func(e *extent) bool {
		return e.written || e.file.state != filling || e.Size != len(data)
	})
	s.mu.Unlock()

	for _, e := range open {
		if err := s.unsynced.Change(e.file.Path(), func() error { return e.write(data) }); err != nil {
			s.retire(e.file)
			return false, err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range open {
		e.written = true
	}
	return len(open) > 0, nil
}

func (e *extent) write(data []byte) error {
	f, err := os.OpenFile(e.file.Path(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, e.offset)
	return errors.Join(err, f.Close())
}

// read returns fewer bytes if the file was truncated. It uses buffer if that is large enough.
func (e *extent) read(buffer []byte) ([]byte, error) {
	f, err := os.Open(e.file.Path())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := slices.Grow(buffer[:0], int(e.Size))[:e.Size]
	n, err := f.ReadAt(data, e.offset)
	if err == io.EOF { // ReadAt does not wrap it
		err = nil
	}
	return data[:n], err
}

// find returns a place that serves a leaf, other than in the file except, or nil.
func (s *Set) find(c protocol.CID, except *File) *extent {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.places[c] {
		if e.written && !e.isSmall() && e.file != except {
			return e
		}
	}
	return nil
}

// Read returns a leaf without verifying it, or fs.ErrNotExist.
func (s *Set) Read(c protocol.CID) ([]byte, error) {
	e := s.find(c, nil)
	if e == nil {
		return nil, fs.ErrNotExist
	}
	return e.read(nil)
}

// Size returns the size of a leaf, or fs.ErrNotExist.
func (s *Set) Size(c protocol.CID) (int, error) {
	e := s.find(c, nil)
	if e == nil {
		return 0, fs.ErrNotExist
	}
	_, err := os.Stat(e.file.Path()) // something else may have deleted it
	return e.Size, err
}

// Leaves returns the leaves that the set serves.
func (s *Set) Leaves() (leaves []Leaf) {
	s.mu.Lock()
	indexed := slices.Collect(maps.Keys(s.places))
	s.mu.Unlock()
	for _, c := range indexed {
		if e := s.find(c, nil); e != nil {
			leaves = append(leaves, e.Leaf)
		}
	}
	return leaves
}

// Lacks returns the leaves that a file has yet to receive.
func (s *Set) Lacks(f *File) (leaves []protocol.CID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range f.extents {
		if !e.written {
			leaves = append(leaves, e.CID)
		}
	}
	return leaves
}

// Seal reads a file, and makes it ready for links if every leaf is intact. Otherwise it fails with ErrIncomplete.
func (s *Set) Seal(f *File, intact func(protocol.CID, []byte) bool) error {
	if len(s.Lacks(f)) > 0 {
		return ErrIncomplete
	}
	if !f.hasFullSize() || slices.ContainsFunc(f.extents, func(e *extent) bool { return !e.passes(intact) }) {
		s.retire(f)
		return ErrIncomplete
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch f.state {
	case retired:
		return ErrIncomplete
	case filling:
		if err := s.rename(f, partialSuffix, sealedSuffix); err != nil {
			return err
		}
		f.state = sealed
	}
	return nil
}

// checkBuffers holds the buffers of passes.
var checkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// passes reads a leaf and checks it with intact, which must not keep the bytes.
func (e *extent) passes(intact func(protocol.CID, []byte) bool) bool {
	buffer := checkBuffers.Get().(*[]byte)
	defer checkBuffers.Put(buffer)
	data, err := e.read(*buffer)
	*buffer = data
	return err == nil && intact(e.CID, data)
}

func (f *File) hasFullSize() bool {
	info, err := os.Stat(f.Path())
	last := f.extents[len(f.extents)-1]
	return err == nil && info.Size() == last.offset+int64(last.Size)
}
