package batch

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// A file that a retry names counts instead of the versions of its checkpoints and its dependencies. A file that only
// comes along in a folder loses a conflict, because the folder may hold outputs that are ahead of the checkpoint.

// listChanges sets e.named and e.inFolders. Sent has the entries of job.sharedFiles before any was replaced.
func (e *edit) listChanges(c *shellcmd.Command, sent map[string]fileset.Entry, script string) {
	e.workDir = c.WorkDir()
	e.named, e.inFolders = merge.Listing{}, merge.Listing{}
	for name, r := range e.files {
		version := checkpoint.VersionOf(fileset.Entry{Size: r.Size, Content: r.CID})
		old, wasSent := sent[name]
		switch {
		case name == script || !isBelowAny(name, e.folders):
			e.named[path.Join(e.workDir, name)] = version
		case !wasSent || checkpoint.VersionOf(old) != version:
			e.inFolders[path.Join(e.workDir, name)] = version
		default:
			r.unchanged = true
		}
	}
}

// fromWorkDir returns the sorted paths from the working directory to some entries of the task's directory.
func (e *edit) fromWorkDir(names []string) (paths []string) {
	for _, name := range names {
		relative, _ := filepath.Rel(e.workDir, name) // both are relative
		paths = append(paths, relative)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// override makes the named files count instead of those of the retry's dependencies. It does not require
// protocol.LevelOverrides, because no conflict is known, and a mesh of earlier workers must still take every retry.
//
// The files that have changed in the retry's folders no longer count as only fetched.
func (e *edit) override(m *protocol.Manifest) {
	changed := map[string]bool{}
	for _, name := range e.fromWorkDir(slices.Collect(maps.Keys(e.inFolders))) {
		changed[name] = true
		for dir := range merge.Parents(name) {
			changed[dir] = true
		}
	}
	m.Fetched = slices.DeleteFunc(slices.Clone(m.Fetched), func(name string) bool { return changed[name] })

	if len(m.After) > 0 && len(e.named) > 0 && m.Traits().Scripts {
		named := protocol.Override{Paths: e.fromWorkDir(slices.Collect(maps.Keys(e.named)))}
		m.Overrides = append(slices.Clip(m.Overrides), named)
	}
}

// rebase replaces each of some local checkpoints with one that lacks the named files. It returns the changed files in
// the folders of which a checkpoint keeps its own version.
func (s *Service) rebase(ctx context.Context, roots map[int]protocol.CID, e *edit) (shadowed []string, err error) {
	if len(e.files) == 0 {
		return nil, nil
	}
	for i, root := range roots {
		var conflicts []string
		root, _, err = s.Checkpoints.Rebase(ctx, root, e.named, merge.Ours, e.put)
		if err == nil {
			roots[i], conflicts, err = s.Checkpoints.Rebase(ctx, root, e.inFolders, merge.Theirs, e.put)
		}
		if err != nil {
			return nil, fmt.Errorf("replacing files in a checkpoint: %w", err)
		}
		shadowed = append(shadowed, conflicts...)
	}
	return e.fromWorkDir(shadowed), nil
}
