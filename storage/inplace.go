package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
)

// ErrChanged means that a file that is read in place was overwritten or truncated.
var ErrChanged = extent.ErrChanged

// ImportInPlace is like Import, with the same CIDs, but does not store the leaves of files of more
// than one chunk. The store keeps such a file open and reads its leaves from it, until the Snapshot or
// Release of h. They can be read with Get, but do not count as stored. The other blocks go to p.
// So do the leaves of a file that a process serves; see disk.IsServed.
//
// Appending to the file, renaming it or removing it has no effect. A leaf that was overwritten or
// truncated is not found, and fails the hold; see Changed. If that happens during the import, the
// error wraps ErrChanged.
func ImportInPlace(ctx context.Context, p Putter, h *Hold, path string, progress func(bytes int64)) (Imported, error) {
	refer := func(ctx context.Context, f *os.File, leaves []extent.Extent) error {
		if file := h.files.Adopt(f, affordable(maxInPlaceFiles)); file != nil {
			for _, leaf := range leaves {
				h.protect(digestOf(leaf.CID)) // a stored copy is read first, and Snapshot relies on it
			}
			file.Add(leaves...)
			return nil
		}
		defer f.Close()
		buf := make([]byte, ChunkSize)
		for _, leaf := range leaves {
			data, err := leaf.Read(f, buf)
			if err == nil {
				err = p.Put(ctx, leaf.CID, data)
			}
			if err != nil {
				return fmt.Errorf("importing %s: %w", f.Name(), err)
			}
		}
		return nil
	}
	imported, err := unixfs.ImportInPlace(ctx, dag.AdderFor(p), refer, path, progress)
	return Imported(imported), err
}

// errReleased is the error of a snapshot that comes too late.
var errReleased = errors.New("the hold was released")

// Snapshot stores the leaves that finished imports left in place, after checking them against their
// CIDs. Their files then no longer matter. It may be called concurrently, and while the leaves are
// read. If a leaf was overwritten or truncated, the error wraps ErrChanged. If the leaves do not fit in
// the class of ctx, it stores none.
func (h *Hold) Snapshot(ctx context.Context) error {
	refs, open := h.files.Refs()
	if !open {
		return errReleased
	}
	if err := h.admits(ctx, refs); err != nil {
		return err
	}
	var files []*extent.File
	buf := make([]byte, min(len(refs), 1)*ChunkSize)
	for _, ref := range refs {
		if err := h.storeLeaf(ctx, ref, buf); err != nil {
			return fmt.Errorf("storing %s: %w", ref.File.Name(), err)
		}
		files = slices.Compact(append(files, ref.File))
	}
	h.store.refs.Drop(func(f *extent.File) bool { return slices.Contains(files, f) })
	return nil
}

// admits is like Store.Admits for the leaves that are not stored yet.
func (h *Hold) admits(ctx context.Context, refs []extent.Ref) error {
	var missing int64
	seen := map[digest]bool{}
	for _, ref := range refs {
		if _, err := h.store.Size(ctx, ref.CID); err != nil && !seen[digestOf(ref.CID)] {
			missing += int64(ref.Size)
		}
		seen[digestOf(ref.CID)] = true
	}
	return h.store.Admits(ctx, missing)
}

func (h *Hold) storeLeaf(ctx context.Context, ref extent.Ref, buf []byte) error {
	if stored, err := h.store.Has(ctx, ref.CID); err != nil || stored {
		return err
	}
	data, err := ref.Read(buf)
	if err != nil {
		if stored, _ := h.store.Has(ctx, ref.CID); stored { // another snapshot has finished, and closed the file
			return nil
		}
		return err
	}
	return h.Put(ctx, ref.CID, data)
}

// Changed returns a channel that is closed when a read finds that a file of ImportInPlace was
// overwritten or truncated.
func (h *Hold) Changed() <-chan struct{} { return h.files.Changed() }

// Err returns nil until Changed is closed, and then an error that wraps ErrChanged and names the
// file.
func (h *Hold) Err() error { return h.files.Err() }
