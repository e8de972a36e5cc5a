package webdav

import (
	"context"
	"crypto/rand"
	"fmt"
	"path"
	"strings"
)

// step creates the result of a COPY or MOVE at a path, or undoes that.
type step func(ctx context.Context, name string) error

// transfer runs a COPY or MOVE. If the destination cannot be replaced in one step, the result is
// built under a temporary name, and the old destination is removed only after the result has taken
// its place. A failure therefore loses nothing. If it cannot be rolled back, the error says where
// the files are.
func (h *handler) transfer(ctx context.Context, to target, create, undo step) error {
	if !to.staged {
		return create(ctx, to.name)
	}
	prefix := path.Join(path.Dir(to.name), ".meshnode-"+rand.Text()[:8])
	staged, old := prefix+".new", prefix+".old"
	err := create(ctx, staged)
	ctx = context.WithoutCancel(ctx) // a client that disconnects must not interrupt the exchange
	if err == nil {
		err = h.exchange(ctx, to.name, staged, old)
	}
	if err != nil {
		_ = undo(ctx, staged) // a failure shows as a leftover
		return h.withLeftovers(ctx, err, staged, old)
	}
	h.locks.removed(to.name)
	if err := h.tree.Remove(ctx, old, true); err != nil {
		return h.withLeftovers(ctx, fmt.Errorf("removing the replaced destination: %w", err), old)
	}
	return nil
}

// exchange moves name to old and staged to name. If the second move fails, it reverts the first.
func (h *handler) exchange(ctx context.Context, name, staged, old string) error {
	if err := h.tree.Rename(ctx, name, old, false); err != nil {
		return err
	}
	err := h.tree.Rename(ctx, staged, name, false)
	if err != nil {
		_ = h.tree.Rename(ctx, old, name, false) // a failure shows as a leftover
	}
	return err
}

// withLeftovers adds to err those of the temporary names that may still exist.
func (h *handler) withLeftovers(ctx context.Context, err error, names ...string) error {
	var left []string
	for _, name := range names {
		if info, err := h.find(ctx, name); err != nil || exists(info) {
			left = append(left, name)
		}
	}
	if len(left) == 0 {
		return err
	}
	h.log.Warn("a failed COPY or MOVE may have left files under temporary names", "paths", left, "error", err)
	// With %v the status is 503, whose text reaches the client unchanged.
	return fmt.Errorf("%v; files may remain in %s", err, strings.Join(left, " and "))
}
