package keystore

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/protocol"
)

// parallelReads bounds the changed keys that one watch reads at once.
const parallelReads = 32

// watcher delivers each committed value of some keys at most once, in the order of the writes.
type watcher struct {
	store  *Store
	prefix string
	each   func(*protocol.Entry) error
	seen   map[string]protocol.Stamp // the keys that exist, as far as the caller knows
	failed error                     // of each
}

// Watch calls each for the keys that begin with a prefix, and then for their changes. It returns when ctx is canceled
// or each fails. It fails with api.ErrUnreachable if it cannot list the keys at first. Later it waits for the voters.
func (s *Store) Watch(ctx context.Context, prefix string, each func(*protocol.Entry) error) error {
	w := &watcher{store: s, prefix: prefix, each: each, seen: map[string]protocol.Stamp{}}
	ctx, end := s.whileRunning(ctx)
	defer end()
	var mark voting.Mark
	for hasBegun := false; ; {
		if err := s.cfg.Group.Err(); err != nil {
			return err
		}
		next, err := w.follow(ctx, mark)
		switch {
		case w.failed != nil:
			return w.failed
		case err == nil:
			mark, hasBegun = next, true
		case !hasBegun || !errors.Is(err, protocol.ErrNoQuorum):
			return s.explain(err)
		}
	}
}

// follow waits for the changes since a mark, delivers them, and returns the next mark.
func (w *watcher) follow(ctx context.Context, mark voting.Mark) (voting.Mark, error) {
	names, next, gap, err := w.store.node.Changes(ctx, valueName(w.prefix), mark)
	if errors.Is(err, voting.ErrLegacy) {
		return mark, w.store.followEntries(ctx, w.prefix, w.deliver)
	}
	if err == nil && gap {
		names, err = w.list(ctx)
	}
	if err != nil {
		return mark, err
	}

	current, err := fanout.Map(ctx, parallelReads, names, w.store.Read)
	if err != nil {
		return mark, err
	}
	for i, entry := range current {
		if entry == nil { // its tombstone has expired
			entry = &protocol.Entry{EntryName: names[i], Deleted: true, Stamp: w.seen[names[i].Key]}
		}
		if err := w.deliver(entry); err != nil {
			return mark, err
		}
	}
	return next, nil
}

// list delivers all keys, and returns those that the caller knows but that are gone.
func (w *watcher) list(ctx context.Context) (gone []protocol.EntryName, err error) {
	all, err := w.store.List(ctx, w.prefix)
	if err != nil {
		return nil, err
	}
	unlisted := maps.Clone(w.seen)
	for _, entry := range all {
		delete(unlisted, entry.Key)
		if err := w.deliver(entry); err != nil {
			return nil, err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(unlisted)) {
		gone = append(gone, valueName(key))
	}
	return gone, nil
}

// deliver passes an entry to the caller, unless that is no news.
func (w *watcher) deliver(entry *protocol.Entry) error {
	last, exists := w.seen[entry.Key]
	switch {
	case entry.Deleted && exists:
		delete(w.seen, entry.Key)
	case !entry.Deleted && entry.Stamp != last:
		w.seen[entry.Key] = entry.Stamp
	default:
		return nil
	}
	w.failed = w.each(entry)
	return w.failed
}
