package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/extent"
)

// ErrChanged means that a file that is read in place was overwritten or truncated.
var ErrChanged = extent.ErrChanged

// maxReferencedFiles limits the files that a store keeps open for references. It is a quarter of the
// lowest common limit on descriptors.
const maxReferencedFiles = 256

// references locates the leaves that can be read from files outside the store. It exists only in
// memory, and each file belongs to one Hold.
//
// A reference is not a copy, because its file may change and it does not survive the process. Only
// Get, Readable and Materialize consult references. Has, Complete, Missing, writes, collections and
// scrubs see stored blocks alone.
type references struct {
	cache readCache // apart from the store's, whose blocks count as stored

	mu     sync.RWMutex
	files  map[*referencedFile]struct{}
	leaves map[protocol.CID][]reference // at most one for each file
}

// referencedFile is an open file and the leaves in it.
type referencedFile struct {
	*os.File
	hold   *Hold
	leaves []extent.Extent // guarded by references.mu
}

// reference is a leaf of a file.
type reference struct {
	file *referencedFile
	extent.Extent
}

// read returns the leaf, and fails the file's hold if it has changed.
func (r reference) read(buf []byte) ([]byte, error) {
	data, err := r.Read(r.file.File, buf)
	if errors.Is(err, ErrChanged) {
		r.file.hold.fail(err)
	}
	return data, err
}

// open takes over f for h. It returns nil if too many files are open or h was released.
func (r *references) open(h *Hold, f *os.File) *referencedFile {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.files) >= maxReferencedFiles || h.released.Load() {
		return nil
	}
	if r.files == nil {
		r.files, r.leaves = map[*referencedFile]struct{}{}, map[protocol.CID][]reference{}
	}
	file := &referencedFile{File: f, hold: h}
	r.files[file] = struct{}{}
	return file
}

// add records leaves of f, unless f has been dropped.
func (r *references) add(f *referencedFile, leaves ...extent.Extent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, open := r.files[f]; !open {
		return
	}
	for _, leaf := range leaves {
		if known := r.leaves[leaf.CID]; !slices.ContainsFunc(known, f.has) {
			r.leaves[leaf.CID], f.leaves = append(known, reference{f, leaf}), append(f.leaves, leaf)
		}
	}
}

func (f *referencedFile) has(r reference) bool { return r.file == f }

// drop closes the files that match, and forgets their leaves.
func (r *references) drop(match func(*referencedFile) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for f := range r.files {
		if !match(f) {
			continue
		}
		for _, leaf := range f.leaves {
			if r.leaves[leaf.CID] = slices.DeleteFunc(r.leaves[leaf.CID], f.has); len(r.leaves[leaf.CID]) == 0 {
				delete(r.leaves, leaf.CID)
			}
		}
		delete(r.files, f)
		_ = f.Close() // nothing depends on what was written to it
	}
}

// to returns the references to c.
func (r *references) to(c protocol.CID) []reference {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clone(r.leaves[c])
}

// of returns the references of h.
func (r *references) of(h *Hold) (all []reference) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for f := range r.files {
		if f.hold == h {
			for _, leaf := range f.leaves {
				all = append(all, reference{f, leaf})
			}
		}
	}
	return all
}

func (r *references) count() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.leaves)
}

// read returns a leaf from the first of refs that still has it, or nil.
func (r *references) read(refs []reference) []byte {
	for _, ref := range refs {
		if data := r.cache.get(ref.CID); data != nil {
			return data
		}
		if data, err := ref.read(make([]byte, ref.Size)); err == nil {
			r.cache.put(ref.CID, data)
			return data
		}
	}
	return nil
}

// getAnywhere returns the block that load finds in the store, or else a referenced leaf.
func (s *Store) getAnywhere(ctx context.Context, c protocol.CID, load func(context.Context, protocol.CID) ([]byte, error)) ([]byte, error) {
	refs := s.refs.to(c) // first, because a snapshot stores a leaf and then drops its reference
	data, err := load(ctx, c)
	if len(refs) == 0 || !errors.Is(err, ErrNotFound) {
		return data, err
	}
	if data := s.refs.read(refs); data != nil {
		return data, nil
	}
	data, err = load(ctx, c)
	if changed := refs[0].file.hold.Err(); err != nil && changed != nil {
		err = fmt.Errorf("%w: %w", err, changed)
	}
	return data, err
}

// Readable reports whether Get can return every block of the DAG under root. Unlike Complete, it
// counts referenced leaves, so it does not show that this store has a copy.
func (s *Store) Readable(ctx context.Context, root protocol.CID) (bool, error) {
	referenced := s.refs.count()
	if referenced == 0 {
		return s.Complete(ctx, root)
	}
	missing, err := s.Missing(ctx, root, referenced+1)
	return err == nil && !slices.ContainsFunc(missing, func(c protocol.CID) bool { return len(s.refs.to(c)) == 0 }), err
}

// Materialize stores those of the given blocks that are referenced leaves, and returns their number.
// It skips leaves that have changed.
func (s *Store) Materialize(ctx context.Context, cids []protocol.CID) (stored int, err error) {
	for _, c := range cids {
		if data := s.refs.read(s.refs.to(c)); data != nil {
			if err := s.Put(ctx, c, data); err != nil {
				return stored, err
			}
			stored++
		}
	}
	return stored, nil
}
