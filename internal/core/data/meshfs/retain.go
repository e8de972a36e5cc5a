package meshfs

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Retained returns the local content that garbage collection must keep because a name stored here
// refers to it, apart from content that is pinned here anyway, or is spread, or whose local copy is surplus.
func (t *Tree) Retained(ctx context.Context) ([]protocol.CID, error) {
	copies := map[protocol.CID]int{}
	err := t.scanLocal(ctx, func(key string, s protocol.FileState) error {
		for _, v := range s.Versions {
			if !v.Root.Defined() || v.Spread || t.pins.pinnedLocally(pinOf(key, v)) {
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
	surplus := t.cfg.Replicas.Surplus(ctx, copies)
	return slices.DeleteFunc(slices.Collect(maps.Keys(copies)), func(root protocol.CID) bool { return surplus[root] }), ctx.Err()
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
