package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Complete reports whether the whole DAG under root is stored, and caches a positive result.
// Otherwise it stops at the first missing block and checks that block first on the next call,
// because nodes poll each other repeatedly. It searches from the end of the DAG, which arrives last
// during a transfer.
func (s *Store) Complete(ctx context.Context, root protocol.CID) (bool, error) {
	if gap := s.gaps.of(root); gap.Defined() {
		if here, err := s.Has(ctx, gap); err != nil || !here {
			return false, err
		}
	}
	missing, err := s.findMissing(ctx, root, 1, true)
	if err != nil || len(missing) == 0 {
		return err == nil, err
	}
	s.gaps.note(root, missing[0])
	return false, nil
}

// maxGaps limits the size of a gapCache.
const maxGaps = 1 << 10

// gapCache maps the root of a DAG to a block that was missing when it was last checked.
type gapCache struct {
	mu sync.Mutex
	by map[protocol.CID]protocol.CID
}

func (g *gapCache) of(root protocol.CID) protocol.CID {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.by[root]
}

func (g *gapCache) note(root, missing protocol.CID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.by == nil || len(g.by) >= maxGaps {
		g.by = map[protocol.CID]protocol.CID{}
	}
	g.by[root] = missing
}

// Missing returns up to limit blocks of the DAG under root that are not stored, in depth-first
// order. It follows links only through stored blocks. If none is missing, it records that the DAG
// is complete. A limit below 1 counts as 1.
func (s *Store) Missing(ctx context.Context, root protocol.CID, limit int) ([]protocol.CID, error) {
	return s.findMissing(ctx, root, limit, false)
}

// findMissing is like Missing, and can search from the end.
func (s *Store) findMissing(ctx context.Context, root protocol.CID, limit int, fromEnd bool) ([]protocol.CID, error) {
	release, err := s.use()
	if err != nil {
		return nil, err
	}
	defer release()
	for {
		runs := s.usage.touchDAG(root)
		missing, err := s.walkMissing(ctx, root, limit, fromEnd)
		if err != nil || len(missing) > 0 || s.usage.touchDAG(root) == runs {
			return missing, err
		}
	}
}

// walkMissing is like findMissing but does not protect the DAG from garbage collection.
func (s *Store) walkMissing(ctx context.Context, root protocol.CID, limit int, fromEnd bool) (missing []protocol.CID, err error) {
	generation := s.marks.current()
	err = dag.Traverse(ctx, root, func(c protocol.CID) ([]protocol.CID, error) {
		links, here, err := s.children(ctx, c)
		switch {
		case err != nil:
			return nil, fmt.Errorf("finding the missing blocks of %s: %w", root, err)
		case !here:
			if missing = append(missing, c); len(missing) >= limit {
				return nil, fs.SkipAll
			}
		case fromEnd:
			slices.Reverse(links)
		}
		return links, nil
	})
	if err != nil && !errors.Is(err, fs.SkipAll) {
		return nil, err
	}
	if len(missing) == 0 {
		return nil, s.mark(root, generation)
	}
	return missing, nil
}

// children returns the links of c that must be checked, or nil if c is marked complete. The
// result here is false if c itself is missing.
func (s *Store) children(ctx context.Context, c protocol.CID) (links []protocol.CID, here bool, err error) {
	if c.Codec() == protocol.CodecRaw {
		here, err = s.has(ctx, c)
		return nil, here, err
	}
	if s.marks.has(c) {
		return nil, true, nil
	}
	data, err := s.get(ctx, c)
	if errors.Is(err, ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	links, err = Links(c, data)
	return links, true, err
}

// completeMarks records in the database which DAGs are known to be complete, and keeps that record
// consistent with deletions.
//
// Invariants:
//   - A DAG's mark is durably cleared before any of its blocks is deleted. Recovery does not wait for the
//     disk, because another crash repeats it.
//   - A walk's result is recorded only if no removal has overlapped the walk.
type completeMarks struct {
	meta *database

	mu         sync.Mutex // orders marks and removals
	generation uint64     // counts removals that have begun or ended
	removing   int        // removals in progress
}

// mark records that the DAG under root is complete. It does nothing if a removal is in progress or
// has happened since generation. A raw block needs no mark, because looking it up is as cheap.
func (s *Store) mark(root protocol.CID, generation uint64) error {
	if root.Codec() == protocol.CodecRaw || s.checkSpace(metaReserve) != nil {
		return nil
	}
	return s.marks.set(root, generation)
}

// current returns the generation that a walk which begins now must pass to set.
func (m *completeMarks) current() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.generation
}

// has reports whether the DAG under root is marked.
func (m *completeMarks) has(root protocol.CID) bool {
	_, err := m.meta.read(spaceKey(completeSpace, string(root)))
	return err == nil
}

// set marks the DAG under root, unless a removal is in progress or has happened since generation.
func (m *completeMarks) set(root protocol.CID, generation uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.generation != generation || m.removing > 0 {
		return nil
	}
	if err := m.meta.Set(spaceKey(completeSpace, string(root)), nil, pebble.Sync); err != nil {
		return fmt.Errorf("recording that %s is complete: %w", root, wrapFull(err))
	}
	return nil
}

// beginRemoval must be called before blocks are deleted. It durably clears the completeness marks,
// except those for which spare returns true. No DAG is marked until endRemoval, because a
// concurrent walk may see a block that is about to be deleted.
func (m *completeMarks) beginRemoval(spare func(root protocol.CID) bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	forgot, err := m.unmark(spare)
	if err == nil && forgot {
		err = m.meta.logs.sync() // sync first, since power may fail between this and the deletion
	}
	if err != nil {
		return fmt.Errorf("clearing completeness marks: %w", wrapFull(err))
	}
	m.generation++
	m.removing++
	return nil
}

func (m *completeMarks) endRemoval() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.generation++
	m.removing--
}

// LookAgain clears the record of which DAGs are complete, so that each is checked again on its next
// use.
func (s *Store) LookAgain() error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	if err = s.marks.beginRemoval(nil); err == nil {
		s.marks.endRemoval()
	}
	return err
}

// unmark clears the completeness marks, except those for which spare returns true, and reports
// whether it cleared any. The caller holds mu.
func (m *completeMarks) unmark(spare func(root protocol.CID) bool) (forgot bool, err error) {
	err = m.meta.scan([]byte{completeSpace}, nil, func(key, _ []byte) (more bool, err error) {
		if spare == nil {
			forgot = true
			return false, m.meta.DeleteRange([]byte{completeSpace}, []byte{completeSpace + 1}, pebble.Sync)
		}
		if spare(protocol.CID(key[1:])) {
			return true, nil
		}
		forgot = true
		return true, m.meta.Delete(key, pebble.Sync)
	})
	return forgot, err
}
