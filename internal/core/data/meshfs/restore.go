package meshfs

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/trash"
)

const (
	// parallelDirs bounds the directories that a restore fills at once.
	parallelDirs = 8
	// maxNamed bounds the paths that an error names.
	maxNamed = 5
)

// Restore undoes the latest loss at each path that a pattern selects in the trash; see trash.History.Choose. It
// restores what it can, and takes the items out of the trash only if that is everything, so it can be repeated.
func (t *Tree) Restore(ctx context.Context, pattern string, o api.RestoreOptions, progress api.Progress) (api.Transferred, error) {
	plan, err := t.planRestore(ctx, pattern, o)
	if err != nil {
		return api.Transferred{}, err
	}

	r := &restore{t: t, progress: progress}
	steps := plan.steps()
	for _, s := range steps {
		if s.writes() {
			r.total++
		} else if s.action == "" && s.info.Kind != api.KindFolder {
			r.done.Skipped++
		}
	}

	if err := r.run(ctx, plan); err != nil {
		return r.done, err
	}
	if err := leftOut(steps); err != nil {
		return r.done, err
	}
	return r.done, t.dropItems(ctx, plan.items)
}

// restore is one call of Restore.
type restore struct {
	t        *Tree
	progress api.Progress
	total    int64 // paths to write

	mu      sync.Mutex // guards the rest
	done    api.Transferred
	written int64
}

// run fills each directory after its parent, and sets the times of the directories when nothing changes them again.
func (r *restore) run(ctx context.Context, plan *restorePlan) error {
	for _, dirs := range plan.levels {
		if err := fanout.Do(ctx, parallelDirs, dirs, r.fill); err != nil {
			return err
		}
	}
	return fanout.Do(ctx, parallelNames, slices.Concat(plan.levels...), r.setTime)
}

// fill creates a directory if it is missing, and restores its files and links.
func (r *restore) fill(ctx context.Context, dir *dirToFill) error {
	if dir.writes() {
		if err := r.createDir(ctx, dir); err != nil {
			return err
		}
	}

	var writes []namespace.Entry
	for _, file := range dir.files {
		if file.writes() {
			file.info.New = file.action == api.RestoreCreate // a file that has appeared since the plan stays
			writes = append(writes, namespace.Entry{Info: file.info})
		}
	}
	for batch := range slices.Chunk(writes, batchSize) {
		if err := (copier{t: r.t}).batch(ctx, batch, dir.info.Path); err != nil {
			return err
		}
		for _, e := range batch {
			r.count(e.Info)
		}
	}
	return nil
}

func (r *restore) createDir(ctx context.Context, dir *dirToFill) error {
	name := dir.info.Path
	if dir.action == api.RestoreReplace {
		if err := ignore(removal{Tree: r.t, replaced: true}.run(ctx, name), fs.ErrNotExist); err != nil {
			return err
		}
	}
	if dir.removed != nil { // first, so that an interrupted restore can be repeated
		mark := trash.Returned(*dir.removed, r.t.clock.now())
		if err := r.t.putMark(ctx, mark); err != nil {
			return pathError("restore", name, err)
		}
	}
	if err := r.t.Mkdir(ctx, name, fs.FileMode(dir.info.Mode), true); err != nil {
		return err
	}
	r.count(dir.info)
	return nil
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
	r.written++
	if r.progress != nil {
		r.progress(r.written, r.total)
	}
}

// setTime gives a restored directory the time that it had, or else notes that its entries have changed.
func (r *restore) setTime(ctx context.Context, dir *dirToFill) error {
	name := dir.info.Path
	switch {
	case dir.action == api.RestoreTaken:
		return nil
	case dir.oldTime:
		return r.t.SetAttributes(ctx, name, nil, &dir.info.ModTime)
	case slices.ContainsFunc(dir.files, restoreStep.writes):
		return pathError("set", name, r.t.touch(ctx, name))
	}
	return nil
}

// leftOut returns the error for the paths that a restore cannot write, or nil. It names the taken paths whatever else
// is wrong, because those are the ones that a repetition with Force replaces.
func leftOut(steps []restoreStep) error {
	paths := map[api.RestoreAction][]string{}
	kind := fs.ErrExist
	for _, s := range steps {
		paths[s.action] = append(paths[s.action], s.info.Path)
		if s.action == api.RestoreTaken && s.info.Kind == api.KindFolder {
			kind = api.ErrNotFolder
		}
	}
	if len(paths[api.RestoreUnavailable]) > 0 {
		kind = api.ErrNotFound
	}

	var reasons []string
	for _, refusal := range []struct {
		action api.RestoreAction
		reason string
	}{
		{api.RestoreUnavailable, "no live node has the content"},
		{api.RestoreTaken, "the path has something else now"},
		{api.RestoreBlocked, "the path has a folder now, which must be moved away first"},
	} {
		if names := paths[refusal.action]; len(names) > 0 {
			reasons = append(reasons, "because "+refusal.reason+": "+quantity.JoinUpTo(names, ", ", maxNamed))
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return cause.Reword(kind, "not restored, "+strings.Join(reasons, "; and "))
}
