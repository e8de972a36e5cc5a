package batch

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// replaceFolders makes the entries of the job's file set agree with the directories of a retry; see
// api.RetrySpec.Folders. The entries are those of job.sharedFiles for c. The files that it adds are empty until
// replaceInSet replaces them.
func (e *edit) replaceFolders(c *shellcmd.Command, shared map[string]fileset.Entry, spec api.RetrySpec) error {
	now := time.Now()
	wanted := map[string]shellcmd.File{}
	for _, name := range slices.Sorted(slices.Values(spec.Folders)) { // parents first
		name = path.Clean(name)
		wanted[name] = shellcmd.File{Folder: true, Attrs: shellcmd.NewAttrs(0o755, now)}
		switch {
		case isBelowAny(name, e.folders):
		case shared[name].Folder, name == "." && shared != nil:
			e.folders = append(e.folders, name)
		default:
			return fmt.Errorf("%w: no directory %q was sent for all commands; name it as they do, or name its files", api.ErrInput, name)
		}
	}
	for name, target := range spec.Links {
		name = path.Clean(name)
		if old, exists := shared[name]; target != "" || exists && old.IsRegular() { // no target keeps the job's file
			wanted[name] = shellcmd.File{Link: target}
		}
	}
	for name := range e.files {
		wanted[name] = shellcmd.File{Attrs: shellcmd.NewAttrs(0o644, now)}
	}
	maps.DeleteFunc(shared, func(name string, _ fileset.Entry) bool {
		_, stays := wanted[name]
		return !stays && hasAncestor(name, wanted)
	})
	for name, f := range wanted {
		old, exists := shared[name]
		isSameKind := exists && old.Folder == f.Folder && old.Link == f.Link
		if name == "." || isSameKind || !isBelowAny(name, e.folders) {
			continue
		}
		f.Name, _ = filepath.Rel(c.SetDir(), path.Join(c.WorkDir(), name)) // both are relative
		shared[name] = fileset.Entry{File: f}
	}
	return nil
}

// hasAncestor reports whether one of the entries, other than the working directory, is above a name.
func hasAncestor(name string, entries map[string]shellcmd.File) bool {
	for dir := path.Dir(name); dir != "." && dir != "/"; dir = path.Dir(dir) {
		if _, found := entries[dir]; found {
			return true
		}
	}
	return false
}

// isBelowAny reports whether a path from the working directory is in one of the directories.
func isBelowAny(name string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return strings.HasPrefix(name, dir+"/") || dir == "." && filepath.IsLocal(name)
	})
}
