package meshfs

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// parallelDirs bounds the directories that a restore fills at once.
	parallelDirs = 8
	// maxNamed bounds the paths that an error names.
	maxNamed = 5
)

// Restore brings back each path that a pattern selects in the trash; see trash.Choose. It restores
// what it can, and takes the items out of the trash only if that is everything, so it can be repeated.
func (t *Tree) Restore(ctx context.Context, pattern string, o api.RestoreOptions, progress api.Progress) (api.Transferred, error) {
	byPath, err := t.selectTrash(ctx, pattern)
	if err != nil {
		return api.Transferred{}, err
	}
	var chosen []*trash.Removal
	for name, removals := range byPath {
		chosen = append(chosen, trash.Choose(name, removals, o)...)
	}
	if len(chosen) == 0 {
		return api.Transferred{}, cause.Reword(fs.ErrNotExist, describeAbsence(pattern, o.ID))
	}

	items := itemsOf(chosen)
	r := &restore{t: t, force: o.Force, progress: progress, entries: map[string]api.FileInfo{}}
	for _, item := range items {
		if other, has := r.entries[item.Info.Path]; !has || other.ModTime.Before(item.Info.ModTime) { // it was saved during its removal
			r.entries[item.Info.Path] = item.Info
		}
	}
	if r.absent, err = t.missingContent(ctx, items); err == nil {
		err = r.run(ctx)
	}
	if err != nil {
		return r.done, err
	}
	return r.done, t.dropItems(ctx, items)
}

func describeAbsence(pattern, id string) string {
	if id != "" {
		return fmt.Sprintf("the trash has nothing of %s with the ID %s", pattern, id)
	}
	return "the trash has nothing of " + pattern
}

// restore is one call of Restore.
type restore struct {
	t        *Tree
	force    bool
	progress api.Progress
	entries  map[string]api.FileInfo // by path
	absent   map[protocol.CID]bool   // content that no live node has

	mu             sync.Mutex // guards the rest
	done           api.Transferred
	handled        int
	taken, missing []string // the paths that it has left out
}

func (r *restore) run(ctx context.Context) error {
	byDir := map[string][]api.FileInfo{}
	for _, name := range slices.Sorted(maps.Keys(r.entries)) {
		info := r.entries[name]
		if info.Kind != api.KindFolder {
			byDir[path.Dir(name)] = append(byDir[path.Dir(name)], info)
		} else if byDir[name] == nil {
			byDir[name] = []api.FileInfo{}
		}
	}

	// A directory is filled only after its parent exists, and gets its time after its subdirectories.
	var levels [][]string
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		depth := strings.Count(dir, "/")
		for len(levels) <= depth {
			levels = append(levels, nil)
		}
		levels[depth] = append(levels[depth], dir)
	}
	for _, dirs := range levels {
		if err := fanout.Do(ctx, parallelDirs, dirs, func(ctx context.Context, dir string) error { return r.fill(ctx, dir, byDir[dir]) }); err != nil {
			return err
		}
	}
	if err := fanout.Do(ctx, parallelNames, slices.Concat(levels...), r.setTime); err != nil {
		return err
	}
	return r.leftOut()
}

// fill creates a directory if it is missing, and restores its files and links.
func (r *restore) fill(ctx context.Context, dir string, infos []api.FileInfo) error {
	mode := fs.FileMode(0o755)
	old, wasRemoved := r.entries[dir]
	if wasRemoved {
		mode = fs.FileMode(old.Mode)
	}
	if err := r.t.Mkdir(ctx, path.Dir(dir), 0o755, true); err != nil {
		return err
	}
	if e, err := r.t.lookup(ctx, dir); r.force && err == nil && e.Info.Kind != api.KindFolder {
		if err := r.t.Remove(ctx, dir, false); err != nil {
			return err
		}
	}
	if err := r.t.Mkdir(ctx, dir, mode, true); err != nil {
		return err
	}
	if wasRemoved {
		r.count(old)
	}

	children, err := r.t.children(ctx, dir)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(r.selectWrites(infos, children), batchSize) {
		if err := (copier{t: r.t}).batch(ctx, batch, dir); err != nil {
			return err
		}
		for _, e := range batch {
			r.count(e.Info)
		}
	}
	return nil
}

// selectWrites returns those of a directory's files and links that must be written, given what it has now.
func (r *restore) selectWrites(infos []api.FileInfo, children []namespace.Entry) (writes []namespace.Entry) {
	existing := map[string]api.FileInfo{}
	for _, e := range children {
		existing[e.Info.Path] = e.Info
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, info := range infos {
		current, exists := existing[info.Path]
		mayReplace := r.force && current.Kind != api.KindFolder
		switch {
		case exists && isSame(current, info):
			r.done.Skipped++
		case r.absent[info.CID]:
			r.missing = append(r.missing, info.Path)
		case exists && !mayReplace:
			r.taken = append(r.taken, info.Path)
		default:
			info.New = !r.force
			writes = append(writes, namespace.Entry{Info: info})
		}
	}
	r.handled += len(infos) - len(writes)
	return writes
}

func (r *restore) count(info api.FileInfo) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch info.Kind {
	case api.KindFolder:
		r.done.Folders++
	case api.KindLink:
		r.done.Links++
	default:
		r.done.Files++
		r.done.Bytes += info.Size
	}
	r.handled++
	if r.progress != nil {
		r.progress(int64(r.handled), int64(len(r.entries)))
	}
}

// setTime gives a directory the time that it had, or else notes that its entries have changed.
func (r *restore) setTime(ctx context.Context, dir string) error {
	if old, wasRemoved := r.entries[dir]; wasRemoved {
		return r.t.SetAttributes(ctx, dir, nil, &old.ModTime)
	}
	return pathError("set", dir, r.t.touch(ctx, dir))
}

// leftOut returns the error for the paths that were not restored, or nil.
func (r *restore) leftOut() error {
	slices.Sort(r.missing)
	slices.Sort(r.taken)
	switch {
	case len(r.missing) > 0:
		return cause.Reword(api.ErrNotFound, "not restored, because no live node has the content: "+quantity.JoinUpTo(r.missing, ", ", maxNamed))
	case len(r.taken) > 0:
		return cause.Reword(fs.ErrExist, "not restored, because the path has something else now: "+quantity.JoinUpTo(r.taken, ", ", maxNamed))
	}
	return nil
}
