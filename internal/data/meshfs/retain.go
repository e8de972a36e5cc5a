package meshfs

import (
	"context"
	"errors"
	"slices"

	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Retained returns the local content that garbage collection must keep because a name stored here
// refers to it, apart from content that is pinned here anyway, or is spread.
//
// A node that is not one of the content's replicas may drop its copy once all of them confirm that
// they have it. They rank before this node in an order that all nodes share, so two nodes never
// drop their copies on each other's word.
func (t *Tree) Retained(ctx context.Context) ([]protocol.CID, error) {
	copies := map[protocol.CID]int{}
	err := t.scanLocal(ctx, func(key string, s protocol.FileState) error {
		for _, v := range s.Versions {
			if !v.Root.Defined() || v.Spread || t.pinnedLocally(pinOf(key, v)) {
				continue
			}
			switch _, err := t.cfg.Store.Size(ctx, v.Root); { // unlike Has, Size does not count as a use
			case err == nil:
				copies[v.Root] = max(copies[v.Root], v.Copies, 1)
			case !errors.Is(err, storage.ErrNotFound):
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	type group struct{ bucket, copies int }
	groups := map[group][]protocol.CID{}
	for root, n := range copies {
		g := group{pins.Bucket(root), n}
		groups[g] = append(groups[g], root)
	}
	live := t.cfg.Storing()
	var kept []protocol.CID
	for g, roots := range groups {
		if replicas := pins.Replicas(roots[0], g.copies, live); len(replicas) > 0 && !slices.Contains(replicas, t.cfg.ID) {
			found := t.cfg.Replicas.Find(ctx, replica.Query{Roots: roots, Among: replicas})
			roots = slices.DeleteFunc(roots, func(root protocol.CID) bool { return len(found[root]) == len(replicas) })
		}
		kept = append(kept, roots...)
	}
	return kept, ctx.Err()
}

// SpreadRoots returns the content of the spread files whose names are stored here.
func (t *Tree) SpreadRoots(ctx context.Context) (roots []protocol.CID, err error) {
	err = t.scanLocal(ctx, func(_ string, s protocol.FileState) error {
		for _, v := range s.Versions {
			if v.Spread {
				roots = append(roots, v.Root)
			}
		}
		return nil
	})
	return roots, err
}
