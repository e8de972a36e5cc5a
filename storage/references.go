package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/recent"
)

// maxInPlaceFiles limits the files that a store keeps open for imports in place, and maxOpenFiles
// those together with scratch files.
const (
	maxInPlaceFiles = 256
	maxOpenFiles    = 512
	// ampleDescriptors is the number of descriptors from which a process can afford those limits.
	ampleDescriptors = 2048
)

// affordable reduces a limit on open files in proportion, if the process may have few descriptors. The
// database, the connections and the tasks need most of them.
func affordable(files int) int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return files
	}
	return shareOf(files, uint64(limit.Cur)) // it is signed on FreeBSD
}

func shareOf(files int, descriptors uint64) int {
	return files * int(min(descriptors, ampleDescriptors)) / ampleDescriptors
}

// references locates the leaves that are read from files outside the store: those of a Hold that
// were imported in place, and those of a Scratch.
//
// A reference is not a copy, because its file may change and it does not survive the process. Only
// Get, Readable, Materialize and HasResult consult references. Has, Complete, Missing, writes,
// collections and scrubs see stored blocks alone.
//
// A read of a user's file may take arbitrarily long, so no lock is held during one.
type references struct {
	extent.Index
	cache recent.Reads // apart from the store's, whose blocks count as stored
}

// read returns a leaf from the first of refs that still has it, or nil.
func (r *references) read(refs []extent.Ref) []byte {
	for _, ref := range refs {
		if data := r.cache.Get(ref.CID); data != nil {
			return data
		}
		if data, err := ref.Read(make([]byte, ref.Size)); err == nil {
			r.cache.Put(ref.CID, data)
			return data
		}
	}
	return nil
}

// getAnywhere returns the block that load finds in the store, or else a referenced leaf.
func (s *Store) getAnywhere(ctx context.Context, c protocol.CID, load func(context.Context, protocol.CID) ([]byte, error)) ([]byte, error) {
	refs := s.refs.Find(c) // first, because a snapshot stores a leaf and then drops its reference
	data, err := load(ctx, c)
	if len(refs) == 0 || !errors.Is(err, ErrNotFound) {
		return data, err
	}
	if data := s.refs.read(refs); data != nil {
		return data, nil
	}
	data, err = load(ctx, c)
	if changed := refs[0].File.Owner.Err(); err != nil && changed != nil {
		err = fmt.Errorf("%w: %w", err, changed)
	}
	return data, err
}

// Readable reports whether Get can return every block of the DAG under root. Unlike Complete, it
// counts referenced leaves, so it does not show that this store has a copy.
func (s *Store) Readable(ctx context.Context, root protocol.CID) (bool, error) {
	referenced := s.refs.Len()
	if referenced == 0 {
		return s.Complete(ctx, root)
	}
	missing, err := s.Missing(ctx, root, referenced+1)
	return err == nil && !slices.ContainsFunc(missing, func(c protocol.CID) bool { return len(s.refs.Find(c)) == 0 }), err
}

// Materialize stores those of the given blocks that are referenced leaves, and returns their number.
// It skips leaves that have changed.
func (s *Store) Materialize(ctx context.Context, cids []protocol.CID) (stored int, err error) {
	for _, c := range cids {
		if data := s.refs.read(s.refs.Find(c)); data != nil {
			if err := s.Put(ctx, c, data); err != nil {
				return stored, err
			}
			stored++
		}
	}
	return stored, nil
}
