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
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
)

// restorePlan is all that a restore will do. A dry run shows it, and a restore changes no other path.
type restorePlan struct {
	items  []trash.Item   // what leaves the trash if the restore succeeds
	levels [][]*dirToFill // by depth; each directory's parent is in the level before
}

// dirToFill is a directory that was removed, or that has something below it to restore.
type dirToFill struct {
	restoreStep
	removed *trash.Item   // the directory that was there, if the trash has it
	files   []restoreStep // its files and links
	// oldTime means that the directory itself is being restored, and so gets the time that it had.
	oldTime bool
}

// restoreStep is one path of a plan. Its action is empty if the path is as it should be.
type restoreStep struct {
	info   api.FileInfo
	action api.RestoreAction
}

func (s restoreStep) writes() bool {
	return s.action == api.RestoreCreate || s.action == api.RestoreReplace
}

// steps returns the steps of the plan, sorted by path.
func (p *restorePlan) steps() (all []restoreStep) {
	for _, dir := range slices.Concat(p.levels...) {
		all = append(all, dir.restoreStep)
		all = append(all, dir.files...)
	}
	slices.SortFunc(all, func(a, b restoreStep) int { return strings.Compare(a.info.Path, b.info.Path) })
	return all
}

// PlanRestore returns what Restore would do, and changes nothing.
func (t *Tree) PlanRestore(ctx context.Context, pattern string, o api.RestoreOptions) ([]api.RestoreStep, error) {
	plan, err := t.planRestore(ctx, pattern, o)
	if err != nil {
		return nil, err
	}
	var steps []api.RestoreStep
	for _, s := range plan.steps() {
		if s.action != "" {
			steps = append(steps, api.RestoreStep{Path: s.info.Path, Kind: s.info.Kind, Bytes: s.info.Size, Action: s.action})
		}
	}
	return steps, nil
}

func (t *Tree) planRestore(ctx context.Context, pattern string, o api.RestoreOptions) (*restorePlan, error) {
	byPath, history, err := t.selectTrash(ctx, pattern, o.Force)
	if err != nil {
		return nil, err
	}
	dirs, err := t.existingDirs(ctx, byPath)
	if err != nil {
		return nil, err
	}
	plan := &restorePlan{}
	for name, removals := range byPath {
		q := trash.Request{Path: name, Removals: removals, ID: o.ID, Dirs: dirs, Now: t.cfg.Clock()}
		plan.items = append(plan.items, history.Choose(q)...)
	}
	if len(plan.items) == 0 {
		return nil, cause.Reword(fs.ErrNotExist, describeAbsence(pattern, o.ID, byPath))
	}

	p := planner{t: t, force: o.Force, above: map[string]api.RestoreAction{}}
	if p.absent, err = t.missingContent(ctx, plan.items); err != nil {
		return nil, err
	}
	for _, level := range dirsByDepth(plan.items, history) {
		// Nothing is restored below a file that keeps the place of a directory.
		level = slices.DeleteFunc(level, p.isCutOff)
		if err := fanout.Do(ctx, parallelDirs, level, p.decide); err != nil {
			return nil, err
		}
		for _, dir := range level {
			p.above[dir.info.Path] = dir.action
		}
		plan.levels = append(plan.levels, level)
	}
	return plan, nil
}

// existingDirs returns trash.Request.Dirs for all selected paths.
func (t *Tree) existingDirs(ctx context.Context, byPath map[string][]*trash.Removal) (map[string]bool, error) {
	names := map[string]bool{}
	for name, removals := range byPath {
		names[name] = true
		for _, item := range itemsOf(removals) {
			if item.Info.Kind == api.KindFolder {
				names[item.Info.Path] = true
			}
		}
	}

	var mu sync.Mutex
	dirs := map[string]bool{}
	err := fanout.Do(ctx, parallelNames, slices.Collect(maps.Keys(names)), func(ctx context.Context, name string) error {
		err := t.checkDir(ctx, name)
		if notADir(err) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		dirs[name] = true
		return pathError("stat", name, err)
	})
	return dirs, err
}

// describeAbsence says why a restore has nothing to bring back.
func describeAbsence(pattern, id string, byPath map[string][]*trash.Removal) string {
	if id != "" {
		return fmt.Sprintf("the trash has nothing of %s with the ID %s", pattern, id)
	}
	if len(byPath) == 0 {
		return "the trash has nothing of " + pattern
	}

	text := "nothing is missing from " + pattern
	for _, name := range slices.Sorted(maps.Keys(byPath)) {
		for _, r := range byPath[name] {
			if r.Path == name && !r.IsOverwrite() {
				return fmt.Sprintf("%s; an earlier %s is in the trash with the ID %s", text, name, r.ID())
			}
		}
	}
	return text + "; the trash has only the contents of earlier folders, and older versions, which a restore of each file brings back"
}

// dirsByDepth returns the directories of some items and all above those, from the root down, with no actions yet.
func dirsByDepth(items []trash.Item, history *trash.History) [][]*dirToFill {
	byPath := map[string]*dirToFill{}
	for _, item := range items {
		dir := path.Dir(item.Info.Path)
		if item.Info.Kind == api.KindFolder {
			dir = item.Info.Path
		}
		for name := dir; byPath[name] == nil; name = path.Dir(name) {
			byPath[name] = &dirToFill{info: dirInfo(name, 0o755)}
			if removed, found := history.DirAt(name, item.Removed); found {
				byPath[name].setRemoved(removed)
			}
		}

		if item.Info.Kind == api.KindFolder {
			byPath[dir].setRemoved(item)
			byPath[dir].oldTime = true
		} else {
			byPath[dir].files = append(byPath[dir].files, restoreStep{info: item.Info})
		}
	}

	var levels [][]*dirToFill
	for _, name := range slices.Sorted(maps.Keys(byPath)) { // a directory precedes those below it
		depth := strings.Count(strings.TrimSuffix(name, "/"), "/")
		if depth == len(levels) {
			levels = append(levels, nil)
		}
		levels[depth] = append(levels[depth], byPath[name])
	}
	return levels
}

func (d *dirToFill) setRemoved(item trash.Item) {
	d.removed = &item
	d.info = item.Info
}

// planner compares the directories of a plan with the tree, one level after the other.
type planner struct {
	t      *Tree
	force  bool
	absent map[protocol.CID]bool        // content that no live node has
	above  map[string]api.RestoreAction // of the directories in earlier levels
}

func (p planner) isCutOff(dir *dirToFill) bool {
	action, planned := p.above[path.Dir(dir.info.Path)]
	return dir.info.Path != "/" && (!planned || action == api.RestoreTaken)
}

// decide sets the actions of a directory and of its files.
func (p planner) decide(ctx context.Context, dir *dirToFill) error {
	name := dir.info.Path
	current, err := p.t.lookup(ctx, name)
	if err := ignore(err, fs.ErrNotExist); err != nil {
		return pathError("stat", name, err)
	}
	dir.action = p.actionFor(dir.info, current.Info)
	if dir.action == api.RestoreTaken {
		dir.files = nil
	}
	if len(dir.files) == 0 {
		return nil
	}

	children, err := p.t.children(ctx, name)
	if err != nil {
		return err
	}
	existing := map[string]api.FileInfo{}
	for _, e := range children {
		existing[e.Info.Path] = e.Info
	}
	for i, file := range dir.files {
		dir.files[i].action = p.actionFor(file.info, existing[file.info.Path])
	}
	return nil
}

// actionFor returns how an old entry gets back to a path that has current, which is zero if the path is free.
func (p planner) actionFor(old, current api.FileInfo) api.RestoreAction {
	switch {
	case isSame(old, current):
		return ""
	case p.absent[old.CID]:
		return api.RestoreUnavailable
	case current.Kind == "":
		return api.RestoreCreate
	case current.Kind == api.KindFolder:
		return api.RestoreBlocked
	case p.force:
		return api.RestoreReplace
	}
	return api.RestoreTaken
}
