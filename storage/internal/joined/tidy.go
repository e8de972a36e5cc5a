package joined

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Drop stops serving a leaf, and retires the files that have it. Tidy then frees their space.
func (s *Set) Drop(c protocol.CID) {
	for e := s.find(c, nil); e != nil; e = s.find(c, nil) {
		s.retire(e.file)
		s.forget(e)
	}
}

// retire keeps a file from being filled or linked. It still serves the leaves that it has.
func (s *Set) retire(f *File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retireLocked(f)
}

func (s *Set) retireLocked(f *File) {
	if f.state == sealed {
		_ = s.rename(f, sealedSuffix, partialSuffix) // otherwise a read finds the damage again after a restart
	}
	f.state = retired
	if s.current[f.root] == f {
		delete(s.current, f.root)
	}
}

func (s *Set) forget(e *extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.written = false
	s.places[e.CID] = slices.DeleteFunc(s.places[e.CID], func(other *extent) bool { return other == e })
	if len(s.places[e.CID]) == 0 {
		delete(s.places, e.CID)
	}
}

// AllSealed reports whether Open would find exactly the leaves that the set serves now.
func (s *Set) AllSealed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range s.files {
		if f.state != sealed {
			return false
		}
	}
	return true
}

// Heir takes over the leaves of the files that Tidy removes.
type Heir struct {
	Lock func(protocol.CID) (unlock func()) // excludes other changes of a leaf
	Save func(protocol.CID, []byte) error
	Sync func() error // flushes what Save and the set have written
}

// Tidy removes the files that take more space than their leaves would by themselves. It loses no leaf. Calls
// must not overlap.
func (s *Set) Tidy(heir Heir) (err error) {
	s.mu.Lock()
	files := slices.Collect(maps.Keys(s.files))
	s.mu.Unlock()
	for _, f := range files {
		if s.retireIfWasteful(f) {
			err = errors.Join(err, s.dissolve(f, heir))
		}
	}
	return err
}

// retireIfWasteful selects an unused file that lacks leaves, or that has no links and repeats another's leaves.
func (s *Set) retireIfWasteful(f *File) bool {
	isRepeated := func(e *extent) bool { return s.find(e.CID, f) != nil }
	redundant := slices.ContainsFunc(f.extents, isRepeated) && !f.isLinked()

	s.mu.Lock()
	defer s.mu.Unlock()
	if f.users > 0 || f.state == sealed && !redundant {
		return false
	}
	s.retireLocked(f)
	return true
}

func (f *File) isLinked() bool {
	info, err := os.Stat(f.Path())
	return err == nil && disk.Links(info) > 1
}

// dissolve removes a retired file once its leaves are on the disk elsewhere.
func (s *Set) dissolve(f *File, heir Heir) error {
	for _, e := range f.extents {
		if err := s.handOver(e, heir); err != nil {
			return err
		}
	}
	if err := heir.Sync(); err != nil {
		return err
	}
	if err := s.unlink(f.base); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, f)
	return nil
}

func (s *Set) handOver(e *extent, heir Heir) error {
	defer heir.Lock(e.CID)()
	isLast := s.find(e.CID, nil) == e && s.find(e.CID, e.file) == nil
	if isLast {
		data, err := e.read(nil)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.EIO):
			// The store notices a leaf that has disappeared.
		case err != nil:
			return err
		case len(data) == e.Size:
			if err := heir.Save(e.CID, data); err != nil {
				return err
			}
		}
	}
	s.forget(e)
	return nil
}
