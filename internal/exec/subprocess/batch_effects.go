package subprocess

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/redact"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

const (
	// maxEffects bounds the files that a report names for each kind of lost effect.
	maxEffects = 3
	// maxSearched bounds the directory entries that are examined in addition to the inputs.
	maxSearched = 10_000
)

// snapshot is the state of a task's directory before its command runs. Comparing with it shows
// which effects are lost when the directory is removed.
type snapshot struct {
	root, dir string // the task's directory and the working directory
	inputs    map[string]fs.FileInfo
	parents   map[string]bool // directories that exist only to hold something else
}

// takeSnapshot records the given input files.
func takeSnapshot(root, dir string, inputs []string) *snapshot {
	s := &snapshot{root: root, dir: dir, inputs: map[string]fs.FileInfo{}, parents: map[string]bool{root: true}}
	s.addParent(dir)
	for _, path := range inputs {
		if info, err := os.Lstat(path); err == nil {
			s.inputs[path] = info
		}
		s.addParent(filepath.Dir(path))
	}
	return s
}

func (s *snapshot) addParent(dir string) {
	for ; len(dir) > len(s.root) && !s.parents[dir]; dir = filepath.Dir(dir) {
		s.parents[dir] = true
	}
}

// noteEffects records in end what the command changed, apart from the files that it returns.
func (s *snapshot) noteEffects(returns []string, end *shellcmd.Outcome) {
	returned := map[string]bool{}
	for _, name := range returns {
		returned[filepath.Join(s.root, filepath.FromSlash(name))] = true
	}
	for _, path := range slices.Sorted(maps.Keys(s.inputs)) {
		if _, err := os.Lstat(path); err != nil && len(end.Removed) < maxEffects {
			end.Removed = append(end.Removed, s.display(path))
		}
	}
	searched := 0
	_ = filepath.WalkDir(s.root, func(path string, d fs.DirEntry, err error) error {
		if searched++; searched > maxSearched+len(s.inputs) || len(end.Left) == maxEffects {
			return fs.SkipAll
		}
		switch {
		case err != nil || s.parents[path] && s.inputs[path] == nil:
		case s.inputs[path] == nil && s.isCache(path, d):
			if d.IsDir() {
				return fs.SkipDir
			}
		case !s.isReturned(path, d, returned) && s.changed(path, d):
			end.Left = append(end.Left, s.display(path))
		}
		return nil
	})
}

// isCache reports whether an entry is likely a tool's own state. The task's directory is also the
// command's home directory, where tools keep hidden files.
func (s *snapshot) isCache(path string, d fs.DirEntry) bool {
	return d.Name() == "__pycache__" || strings.HasPrefix(d.Name(), ".") && filepath.Dir(path) == s.root
}

// isReturned reports whether an entry is sent back. Of a returned directory's entries, only regular
// files and directories are.
func (s *snapshot) isReturned(path string, d fs.DirEntry, returned map[string]bool) bool {
	if !d.IsDir() && !d.Type().IsRegular() {
		return returned[path]
	}
	for ; len(path) > len(s.root); path = filepath.Dir(path) {
		if returned[path] {
			return true
		}
	}
	return false
}

// changed reports whether an entry is new or differs from the snapshot. A new directory counts only
// if it is empty, because otherwise its entries say more.
func (s *snapshot) changed(path string, d fs.DirEntry) bool {
	now, err := d.Info()
	switch before := s.inputs[path]; {
	case err != nil:
		return false
	case before == nil && d.IsDir():
		entries, err := os.ReadDir(path)
		return err == nil && len(entries) == 0
	case before == nil || now.Mode() != before.Mode():
		return true
	default:
		return !d.IsDir() && (now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()) || !os.SameFile(now, before))
	}
}

// display returns a path as the command would write it.
func (s *snapshot) display(path string) string {
	if rel, err := filepath.Rel(s.dir, path); err == nil {
		path = rel
	}
	return strings.ToValidUTF8(filepath.ToSlash(path), "?")
}

// redactNames removes secrets from the names that the command chose. For example, wget names a file
// after its URL, including a token in the query.
func redactNames(end *shellcmd.Outcome, secrets []string) {
	for _, names := range [][]string{end.Left, end.Missing} {
		for i, name := range names {
			names[i] = redact.String(name, secrets)
		}
	}
}
