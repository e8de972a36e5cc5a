package meshfs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
)

// itemOf returns the item for an entry. Two operations that remove the same version write the same item.
func itemOf(e namespace.Entry, removed time.Time) trash.Item {
	dot := e.Versions[0].Dot
	return trash.Item{Version: dot.Actor ^ uint64(dot.At), Info: e.Info, Removed: removed, Written: time.UnixMicro(dot.At)}
}

// putInTrash writes the entry of an item or a mark.
func (t *Tree) putInTrash(ctx context.Context, name protocol.EntryName, value []byte) error {
	for try := 1; ; try++ {
		_, err := t.cfg.Entries.Put(ctx, name, value)
		if !errors.Is(err, api.ErrMaybe) || try == forgetTries || !lifetime.Sleep(ctx, forgetWait) {
			return err
		}
	}
}

// addToTrash writes an item, and drops an earlier one of its path if that has too many.
func (t *Tree) addToTrash(ctx context.Context, item trash.Item) error {
	if err := t.putInTrash(ctx, item.Name(), item.Encode()); err != nil {
		return err
	}
	if surplus, found := t.versions.Add(item); found {
		t.logFailure(ctx, "failed to drop an old version from the trash", t.dropItem(ctx, surplus))
	}
	return nil
}

func (t *Tree) dropItem(ctx context.Context, name protocol.EntryName) error {
	_, err := t.cfg.Entries.Change(ctx, name, func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Deleted: true}, nil })
	return err
}

// trashReplaced adds to the trash those of a path's earlier entries that a write has replaced. The write stands even
// if that fails. An empty file is not worth keeping, because many programs create one before they write.
func (t *Tree) trashReplaced(ctx context.Context, earlier []namespace.Entry, state protocol.FileState, written api.FileInfo) {
	for _, e := range earlier {
		stays := slices.ContainsFunc(state.Versions, func(v protocol.FileVersion) bool { return e.Has(v.Dot) })
		isEmpty := e.Info.Size == 0 && e.Info.Kind != api.KindLink
		isDraft := written.Base != nil && written.Base.Draft && written.Base.CID == e.Info.CID
		isLost := !stays && !isSame(e.Info, written)
		if !isLost || isEmpty || isDraft {
			continue
		}
		item := itemOf(e, t.cfg.Clock())
		item.Replaced = true
		if err := t.addToTrash(ctx, item); err != nil {
			t.cfg.Logger.Warn("failed to keep the overwritten version of a file in the trash", "path", e.Info.Path, "error", err)
		}
	}
}

// trashRenamed treats a new file as an overwrite if the old file of that name has just been renamed; see trash.Renames.
func (t *Tree) trashRenamed(ctx context.Context, written api.FileInfo) {
	old, backup, found := t.renames.Rewritten(written.Path, t.cfg.Clock())
	if !found {
		return
	}
	// What was removed permanently in the meantime must not enter the trash.
	if e, err := t.lookup(ctx, backup); err == nil && isSame(e.Info, old.Info) {
		t.trashReplaced(ctx, []namespace.Entry{old}, protocol.FileState{}, written)
	}
}

// isBackup reports whether the removal of a file ends a save by way of that file's name; see trash.Renames.
func (t *Tree) isBackup(ctx context.Context, e namespace.Entry) bool {
	original, found := t.renames.OriginalOf(e.Info, t.cfg.Clock())
	if !found {
		return false
	}
	_, err := t.lookup(ctx, original)
	return err == nil
}

// markLeft records that a directory has left its path without going to the trash. It has left even if that fails.
func (t *Tree) markLeft(ctx context.Context, dir namespace.Entry) {
	mark := trash.Left(itemOf(dir, t.cfg.Clock()))
	t.logFailure(ctx, "failed to record in the trash that a folder is gone", t.putInTrash(ctx, mark.Name(), mark.Encode()))
}

// isSame reports whether two entries have the same content.
func isSame(a, b api.FileInfo) bool {
	return a.Kind == b.Kind && a.CID == b.CID && a.Target == b.Target
}

// selectTrash returns the removals that a path or a pattern selects, as trash.Select does, and the whole trash.
func (t *Tree) selectTrash(ctx context.Context, pattern string, destructive bool) (map[string][]*trash.Removal, *trash.History, error) {
	clean, err := namespace.Clean(pattern)
	if err != nil {
		return nil, nil, err
	}
	stored, err := t.cfg.Entries.ListLive(ctx, protocol.SpacePins, "")
	if err != nil {
		return nil, nil, pathError("list", clean, err)
	}

	var items []trash.Item
	var marks []trash.Mark
	now := t.cfg.Clock()
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		if item, ok := trash.Decode(stored[key], now); ok {
			items = append(items, item)
		} else if mark, ok := trash.DecodeMark(stored[key], now); ok {
			marks = append(marks, mark)
		}
	}
	return trash.Select(trash.Group(items), clean, destructive), trash.NewHistory(items, marks), nil
}

// listTrash is like selectTrash, but returns one list, the latest first.
func (t *Tree) listTrash(ctx context.Context, pattern string, destructive bool) (all []*trash.Removal, _ error) {
	byPath, _, err := t.selectTrash(ctx, pattern, destructive)
	for _, removals := range byPath {
		all = append(all, removals...)
	}
	return trash.Sorted(all), err
}

// Trash lists the trash at and below a path or a pattern, the latest first.
func (t *Tree) Trash(ctx context.Context, pattern string) ([]api.TrashEntry, error) {
	removals, err := t.listTrash(ctx, pattern, false)
	if err != nil {
		return nil, err
	}
	missing, err := t.missingContent(ctx, itemsOf(removals))
	return describeRemovals(removals, missing), err
}

// EmptyTrash deletes what Trash would list, and returns that.
func (t *Tree) EmptyTrash(ctx context.Context, pattern string) ([]api.TrashEntry, error) {
	removals, err := t.listTrash(ctx, pattern, true)
	if err == nil {
		err = t.dropItems(ctx, itemsOf(removals))
	}
	if err != nil {
		return nil, err
	}
	if len(removals) > 0 {
		t.cfg.Replicas.Space.ReclaimAll(ctx)
	}
	return describeRemovals(removals, nil), nil
}

func (t *Tree) dropItems(ctx context.Context, items []trash.Item) error {
	return fanout.Do(ctx, parallelNames, items, func(ctx context.Context, item trash.Item) error {
		return pathError("remove", item.Info.Path, t.dropItem(ctx, item.Name()))
	})
}

func itemsOf(removals []*trash.Removal) (items []trash.Item) {
	for _, r := range removals {
		items = append(items, r.Items...)
	}
	return items
}

// missingContent returns the content of some items that no live node has.
func (t *Tree) missingContent(ctx context.Context, items []trash.Item) (map[protocol.CID]bool, error) {
	infos := make([]api.FileInfo, len(items))
	for i, item := range items {
		infos[i] = item.Info
	}
	suspects, err := t.withoutHolder(ctx, infos)
	if err == nil { // a busy holder may have been late
		suspects, err = t.withoutHolder(ctx, suspects)
	}
	missing := map[protocol.CID]bool{}
	for _, info := range suspects {
		missing[info.CID] = true
	}
	return missing, err
}

func describeRemovals(removals []*trash.Removal, missing map[protocol.CID]bool) []api.TrashEntry {
	all := make([]api.TrashEntry, len(removals))
	for i, r := range removals {
		first := r.Items[0]
		e := api.TrashEntry{ID: r.ID(), Path: r.Path, Kind: api.KindFolder, Removed: r.At, By: first.By, Overwritten: first.Replaced}
		e.Expires = first.Expires()
		for _, item := range r.Items {
			if item.Info.Path == r.Path {
				e.Kind = item.Info.Kind
			}
			if item.By != e.By {
				e.BySeveral = true
			}
			if item.Expires().Before(e.Expires) {
				e.Expires = item.Expires()
			}
			if item.Info.Kind == api.KindFile {
				e.Files++
				e.Bytes += item.Info.Size
			}
			if missing[item.Info.CID] {
				e.Missing++
			}
		}
		all[i] = e
	}
	return all
}
