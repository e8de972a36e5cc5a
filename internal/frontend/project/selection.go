package project

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/frontend/gitignore"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// IgnoreFile lists what a project leaves out in either mode.
	IgnoreFile = ".meshnodeignore"
	// LargeSize is the size above which --project=all needs the user's consent.
	LargeSize = 1 << 30
	// BackupDir holds the versions of files that returned ones have replaced. It is never sent.
	BackupDir = ".meshnode-backup"
)

// Selection is a directory as --project sends it. Names are relative to that directory. Nothing changes a selection
// once it has been returned.
type Selection struct {
	Dir        string   // has no links
	All        bool     // it also has what Git ignores and .git, but no credentials
	Files      []string // the entries that are sent, and are neither directories nor Git's
	Size       int64
	HasHistory bool
	Unsure     bool // see gitignore.Rules.MissesTracked
	// Reasons has the omitted entries that a command may miss.
	Reasons map[string]protocol.OmissionKind

	omitted     map[string]bool // the outermost entries that are not sent
	entries     int
	sizes       map[string]int64 // the parts of Size, by the first elements of their names
	strictUmask bool             // a mode singles out no entry; see hasStrictUmask
}

// Omits reports whether a name is one of the outermost entries that are not sent.
func (s *Selection) Omits(name string) bool { return s.omitted[name] }

// Select lists the project in dir, which has no links. It leaves out the given local files.
func Select(dir string, all bool, without []string) (*Selection, error) {
	if HoldsHome(dir) {
		return nil, errors.New("--project would send your whole home directory; run it in the directory of the project")
	}
	if all && isNodeDir(dir) {
		return nil, errors.New("--project=all would send a node's directory; run it in the directory of the project")
	}
	s := &Selection{
		Dir: dir, All: all, Reasons: map[string]protocol.OmissionKind{}, omitted: map[string]bool{}, sizes: map[string]int64{},
	}
	for _, local := range without {
		s.omitted[FromDir(dir, local)] = true
	}
	git, err := gitignore.Open(dir)
	if err != nil {
		return nil, err
	}
	own, err := gitignore.OpenNamed(dir, IgnoreFile)
	if err != nil {
		return nil, err
	}
	s.Unsure = git.MissesTracked()
	rules := ignoreRules{git, own}
	s.strictUmask = hasStrictUmask(dir, rules)
	return s, s.scan(".", rules)
}

// LargeError means that a project exceeds LargeSize.
type LargeError struct {
	Size    int64
	Largest string // the entry of the working directory that adds most
}

func (e *LargeError) Error() string {
	return fmt.Sprintf("the project has %s, which is more than %s, and its largest part is %q",
		quantity.FormatBytes(e.Size), quantity.FormatBytes(LargeSize), e.Largest)
}

// CheckSize returns a *LargeError if --project=all would send more than LargeSize from the working directory.
func CheckSize() error {
	s, err := Select(Physical("."), true, nil)
	if err != nil || s.Size <= LargeSize {
		return err
	}
	bySize := func(a, b string) int { return cmp.Compare(s.sizes[a], s.sizes[b]) }
	return &LargeError{Size: s.Size, Largest: slices.MaxFunc(slices.Sorted(maps.Keys(s.sizes)), bySize)}
}

// HoldsHome reports whether a directory without links is the user's home or above it. It cannot be a project.
func HoldsHome(dir string) bool {
	home, err := filepath.EvalSymlinks(os.Getenv("HOME"))
	return dir == "/" || err == nil && isBelow(home, dir)
}

// Preview returns a function that reports whether a project in dir, which has no links, would include all
// of a relative path. It returns an error if dir cannot be a project. For all, see Selection.All.
func Preview(dir string, all bool) (includes func(name string) bool, err error) {
	s, err := Select(dir, all, nil)
	if err != nil {
		return nil, err
	}
	return func(name string) bool {
		local := filepath.Join(dir, name)
		if physical, _ := filepath.EvalSymlinks(local); Leaves(name) || physical != local {
			return false
		}
		for omitted := range s.omitted {
			if isBelow(name, omitted) || isBelow(omitted, name) && path.Base(omitted) != "__pycache__" {
				return false
			}
		}
		return true
	}, nil
}

// ignoreRules apply to the entries of one directory.
type ignoreRules struct {
	git *gitignore.Rules // nil if Git ignores the whole directory
	own *gitignore.Rules // those of IgnoreFile
}

func (r ignoreRules) gitIgnores(d fs.DirEntry) bool {
	return r.git == nil || d.Name() == GitDir || r.git.Ignores(d.Name(), d.IsDir())
}

func (r ignoreRules) enter(d fs.DirEntry) (inner ignoreRules, err error) {
	if inner.own, err = r.own.Enter(d.Name()); err != nil || r.gitIgnores(d) {
		return inner, err
	}
	inner.git, err = r.git.Enter(d.Name())
	return inner, err
}

func (s *Selection) scan(below string, rules ignoreRules) error {
	entries, err := os.ReadDir(filepath.Join(s.Dir, below))
	if err != nil {
		return err
	}
	for _, d := range entries {
		name := path.Join(below, d.Name())
		info, _ := os.Stat(filepath.Join(s.Dir, name)) // the listing reports a link that leads nowhere
		role := gitRoleOf(name)
		isCache := d.Name() == "__pycache__" && rules.gitIgnores(d)
		isBookkeeping := s.omitted[name] || d.Name() == BackupDir
		if isCache || isBookkeeping || role == gitUnknown {
			s.omitted[name] = true
			continue
		}
		if role != notInGit { // a repository with gaps would be corrupt, so no other rule applies
			s.HasHistory = true
		} else if reason := s.reasonToOmit(name, d, info, rules); reason != "" {
			s.omitted[name] = true
			s.Reasons[name] = reason
			continue
		}

		if s.entries++; s.entries > fileset.MaxEntries {
			return fmt.Errorf("the project has more than %d files; list those that it does not need in %s", fileset.MaxEntries, IgnoreFile)
		}
		if !d.IsDir() {
			s.addFile(name, info, role)
			continue
		}
		inner, err := rules.enter(d)
		if err == nil {
			err = s.scan(name, inner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reasonToOmit returns "" for an entry that is sent. Its info describes what a link leads to, and is nil if that is
// missing.
func (s *Selection) reasonToOmit(name string, d fs.DirEntry, info fs.FileInfo, rules ignoreRules) protocol.OmissionKind {
	local, isIgnored := filepath.Join(s.Dir, name), rules.gitIgnores(d)
	switch {
	case rules.own.Ignores(d.Name(), d.IsDir()):
		return protocol.OmitExcluded
	case d.Name() == GitDir && !s.All:
		return protocol.OmitHistory
	case info == nil, d.Name() == GitDir:
	case info.IsDir() && IsEnvironment(local):
		return protocol.OmitEnvironment
	case !info.IsDir() && IsSecretsFile(d.Name()):
		return protocol.OmitCredentials
	case !isIgnored && !s.All:
	case info.IsDir() && isNodeDir(local):
		return protocol.OmitNode
	case IsEvidentCredential(local, info), s.All && IsCredential(local, info):
		return protocol.OmitCredentials
	case isIgnored && IsOwnerOnly(info) && !s.strictUmask:
		return protocol.OmitOwnerOnly
	}
	if isIgnored && !s.All {
		return protocol.OmitIgnored
	}
	return ""
}

// addFile counts an entry, whose info is as for reasonToOmit.
func (s *Selection) addFile(name string, info fs.FileInfo, role gitRole) {
	if info == nil || !info.Mode().IsRegular() {
		return
	}
	top, _, _ := strings.Cut(name, "/")
	s.Size += info.Size()
	s.sizes[top] += info.Size()
	if role == notInGit { // even git status rewrites the others
		s.Files = append(s.Files, name)
	}
}
