package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// sweep deletes the unmarked blocks that are old enough.
func (r *collection) sweep(ctx context.Context) error {
	defer func() {
		if r.unmarked {
			r.store.marks.endRemoval()
		}
	}()
	err := r.store.raw.eachBlock(ctx, func(c protocol.CID) error { return r.consider(ctx, c) })
	if err != nil {
		return err
	}
	return r.flush(ctx)
}

// consider adds a block to the deletion batch if it is due.
func (r *collection) consider(ctx context.Context, c protocol.CID) error {
	d := digestOf(c)
	switch {
	case r.keeps(d):
		r.usage.forget(d)
		r.done.Kept++
		return nil
	case r.options.DryRun:
		return r.countDryRun(ctx, c, d)
	case !r.index.knows(d) || !r.usage.due(d, r.since):
		r.done.Kept++
		r.done.Waiting++
		return nil
	}
	r.batch = append(r.batch, c)
	if len(r.batch) < sweepBatch {
		return nil
	}
	return r.flush(ctx)
}

// countDryRun counts a block that would be deleted.
func (r *collection) countDryRun(ctx context.Context, c protocol.CID, d digest) error {
	if !r.usage.wouldBeDue(d, r.since) {
		r.done.Kept++
		r.done.Waiting++
		return nil
	}
	size, err := r.store.raw.size(ctx, c)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("measuring block %s: %w", c, err)
	}
	r.done.Blocks++
	r.done.Bytes += int64(size)
	return nil
}

// followed reports whether a block and its descendants were marked.
func (r *collection) followed(d digest) bool {
	_, late := r.late[d]
	return late || r.index.wasReached(d)
}

func (r *collection) keeps(d digest) bool {
	_, alone := r.alone[d]
	return alone || r.followed(d)
}

// flush deletes the blocks in the batch that have not been used or referenced in the meantime.
func (r *collection) flush(ctx context.Context) error {
	batch := r.batch
	r.batch = r.batch[:0]
	if len(batch) == 0 {
		return nil
	}
	if err := r.unmark(); err != nil {
		return err
	}
	picked, roots, err := r.usage.claim(batch, r.keeps)
	for ; len(roots) > 0 && err == nil; picked, roots, err = r.usage.claim(batch, r.keeps) {
		if err := r.mark(ctx, roots); err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	defer r.usage.unclaim()
	r.done.Kept += int64(len(batch) - len(picked))
	r.done.Waiting += int64(len(batch) - len(picked))
	r.store.readCache.Clear()
	for _, c := range picked {
		if err := ctx.Err(); err != nil {
			return err
		}
		size, gone, err := r.store.drop(ctx, c, nil)
		if err != nil {
			return err
		}
		if gone {
			r.done.Blocks++
			r.done.Bytes += int64(size)
		}
	}
	return nil
}

// unmark clears the completeness marks before the first deletion. It keeps the marks of reachable
// DAGs, which lose no blocks.
func (r *collection) unmark() error {
	if r.unmarked {
		return nil
	}
	err := r.store.marks.beginRemoval(func(root protocol.CID) bool { return r.followed(digestOf(root)) })
	r.unmarked = err == nil
	return err
}
