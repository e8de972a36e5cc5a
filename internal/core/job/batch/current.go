package batch

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// update is an api.CurrentFiles whose file sets have been read. All names start at the working directory.
type update struct {
	shared  map[string]fileset.Entry
	own     map[string]*replacement
	inDirs  map[string][]string // the names among own, by the directories of single commands that have them
	removed map[string]bool
	paths   *shellcmd.Named // nil if the submitter does not know them

	// These record what it has done to the job's files.
	changed, gone map[string]bool // files and links
	added         map[string]bool // the new entries of the file set
}

// readUpdate accepts nil, which changes nothing.
func (s *Service) readUpdate(ctx context.Context, current *api.CurrentFiles) (u update, err error) {
	u = update{
		own: map[string]*replacement{}, removed: map[string]bool{},
		changed: map[string]bool{}, gone: map[string]bool{}, added: map[string]bool{},
	}
	if current == nil {
		return u, nil
	}
	for _, name := range cleanPaths(current.Removed) {
		u.removed[name] = true
	}

	if current.Paths != nil {
		if err := protocol.Decode(current.Paths, &u.paths); err != nil {
			return u, fmt.Errorf("%w: the script's paths: %w", api.ErrInput, err)
		}
	}

	own, err := s.listSet(ctx, current.Own, current.Dir)
	if err != nil {
		return u, err
	}
	for name, entry := range own {
		if entry.IsRegular() {
			u.own[name] = &replacement{CID: entry.Content, Size: entry.Size, exec: entry.Exec, attrs: entry.Attrs}
		}
	}
	u.inDirs = groupByDirs(u.own, cleanPaths(current.OwnDirs))
	u.shared, err = s.listSet(ctx, current.Shared, current.Dir)
	return u, err
}

// groupByDirs returns the names of the files below each of some directories.
func groupByDirs(files map[string]*replacement, dirs []string) map[string][]string {
	groups := map[string][]string{}
	for _, dir := range dirs {
		groups[dir] = nil
	}
	for name := range files {
		for _, dir := range append(slices.Collect(merge.Parents(name)), ".") {
			if names, isDir := groups[dir]; isDir {
				groups[dir] = append(names, name)
			}
		}
	}
	return groups
}

func cleanPaths(paths [][]byte) (names []string) {
	for _, name := range paths {
		names = append(names, path.Clean(string(name)))
	}
	return names
}

// listSet returns the entries of a local file set by their paths from dir, without dir and its parents.
func (s *Service) listSet(ctx context.Context, root protocol.CID, dir string) (map[string]fileset.Entry, error) {
	if !root.Defined() {
		return nil, nil
	}
	if err := replica.CheckCID(root); err != nil {
		return nil, err
	}
	entries, err := fileset.List(ctx, s.Store, root)
	if err != nil {
		return nil, fmt.Errorf("%w: reading the current files: %w", api.ErrInput, err)
	}

	byPath := map[string]fileset.Entry{}
	for _, entry := range entries {
		name, err := filepath.Rel(dir, entry.Name)
		if err != nil {
			return nil, fmt.Errorf("%w: the directory of the current files: %w", api.ErrInput, err)
		}
		if name != "." && path.Base(name) != ".." {
			byPath[name] = entry
		}
	}
	return byPath, nil
}

func (u *update) isEmpty() bool { return len(u.shared)+len(u.own)+len(u.removed) == 0 }

// applyToSet changes the entries of job.sharedFiles for c. An entry with the same content keeps its time, so a file
// that was only touched is no change.
func (u *update) applyToSet(c *shellcmd.Command, shared map[string]fileset.Entry) error {
	for name, old := range shared {
		if u.removed[name] || u.isBelowFile(name) {
			delete(shared, name)
			noteFile(u.gone, name, old.File)
		}
	}

	for name, entry := range u.shared {
		old, exists := shared[name]
		if exists && isSameEntry(old, entry) {
			continue
		}
		entry.Name, _ = filepath.Rel(c.SetDir(), path.Join(c.WorkDir(), name)) // both are relative
		if !shellcmd.Inside(entry.Name) {
			return fmt.Errorf("%w: the job now needs %q, and has no room for a path outside its directory; submit it again", api.ErrInput, name)
		}
		shared[name] = entry
		u.added[name] = !exists
		noteFile(u.changed, name, entry.File)
		if exists && entry.Folder {
			noteFile(u.gone, name, old.File)
		}
	}
	return nil
}

// isBelowFile reports whether a directory above a name is now a file or a link.
func (u *update) isBelowFile(name string) bool {
	for dir := range merge.Parents(name) {
		if entry, exists := u.shared[dir]; exists && !entry.Folder {
			return true
		}
	}
	return false
}

func isSameEntry(a, b fileset.Entry) bool {
	if a.Folder || b.Folder {
		return a.Folder == b.Folder
	}
	return checkpoint.VersionOf(a) == checkpoint.VersionOf(b) && a.Exec == b.Exec
}

// noteFile adds a file or a link to names. The files of a repository do not count, because even git status rewrites them.
func noteFile(names map[string]bool, name string, f shellcmd.File) {
	if !f.Folder && !strings.Contains("/"+name, "/.git/") {
		names[name] = true
	}
}

// ownVersions returns the new versions of a command's own files, and the new files in its own directories, by their
// names in the task's directory.
func (u *update) ownVersions(c *shellcmd.Command) map[string]*replacement {
	if len(u.own) == 0 {
		return nil
	}
	versions := map[string]*replacement{}
	isSent := map[string]bool{} // the command's entries, and the directories above them
	for _, f := range c.Files {
		name := c.FromWorkDir(f.Name)
		if r := u.own[name]; r != nil && !f.Folder {
			versions[f.Name] = r
			u.changed[name] = true
		}
		if f.Folder && f.Attrs == nil { // it only has to exist for an output
			continue
		}
		isSent[name] = true
		for dir := range merge.Parents(name) {
			isSent[dir] = true
		}
	}

	for dir := range isSent {
		for _, name := range u.inDirs[dir] {
			if !isSent[name] {
				versions[path.Join(c.WorkDir(), name)] = u.own[name]
				u.changed[name] = true
			}
		}
	}
	return versions
}

// namedFor returns what a command names after its code may have changed.
func (u *update) namedFor(c *shellcmd.Command) shellcmd.Named {
	if u.paths == nil {
		return shellcmd.Named{}
	}
	inTask := func(paths []string) (names []string) {
		for _, p := range paths {
			if name := path.Join(c.WorkDir(), p); shellcmd.Inside(name) {
				names = append(names, name)
			}
		}
		return names
	}
	named := *u.paths
	named.Outputs = inTask(named.Outputs)
	named.Appends = inTask(named.Appends)
	named.Gathers = inTask(named.Gathers)
	return named
}

// drops reports whether a command loses one of its own entries. It also does if the file set now provides that.
func (u *update) drops(c *shellcmd.Command, f shellcmd.File) bool {
	name := c.FromWorkDir(f.Name)
	if u.removed[name] {
		noteFile(u.gone, name, f)
	}
	return u.removed[name] || u.added[name]
}

// differences returns the sorted names of the files that are new, have changed or are gone.
func (u *update) differences() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(u.changed)), maps.Keys(u.gone))
	slices.Sort(names)
	return slices.Compact(names)
}
