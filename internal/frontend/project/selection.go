package project

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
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
	All        bool     // it also has what Git ignores and .git
	Files      []string // the entries that are sent, and are neither directories nor Git's
	Size       int64
	HasHistory bool
	Unsure     bool     // see gitignore.Rules.MissesTracked
	Notes      []string // why histories are left out
	// Reasons has the omitted entries that a command may miss.
	Reasons map[string]protocol.OmissionKind

	omitted map[string]bool  // the outermost entries that are not sent
	sizes   map[string]int64 // the parts of Size, by the first elements of their names
}

// Omits reports whether a name is one of the outermost entries that are not sent.
func (s *Selection) Omits(name string) bool { return s.omitted[name] }

// selectionKey has the arguments of Select.
type selectionKey struct {
	dir     string
	all     bool
	without string
}

// Select lists the project in dir, which has no links, unless it has done so before. It leaves out the given local
// files.
func (l *Listing) Select(dir string, all bool, without []string) (*Selection, error) {
	key := selectionKey{dir, all, strings.Join(without, "\x00")}
	if s := l.selections[key]; s != nil {
		return s, nil
	}
	if HoldsHome(dir) {
		return nil, errors.New("--project would send your whole home directory; run it in the directory of the project")
	}
	if isNodeDir(dir) {
		return nil, errors.New("--project would send a node's directory; run it in the directory of the project")
	}
	s := &Selection{
		Dir: dir, All: all, Reasons: map[string]protocol.OmissionKind{}, omitted: map[string]bool{}, sizes: map[string]int64{},
	}
	for _, local := range without {
		s.omitted[FromDir(dir, local)] = true
	}
	if err := l.fill(s); err != nil {
		return nil, err
	}

	if l.selections == nil {
		l.selections = map[selectionKey]*Selection{}
	}
	l.selections[key] = s
	return s, nil
}

// fill scans the directory of a new selection, and remembers the directories that it has read.
func (l *Listing) fill(s *Selection) error {
	top, err := l.Entries(s.Dir) // first, because all of them decide about the umask
	if err != nil {
		return err
	}
	git, err := gitignore.Open(s.Dir)
	if err != nil {
		return err
	}
	own, err := gitignore.OpenNamed(s.Dir, IgnoreFile)
	if err != nil {
		return err
	}
	s.Unsure = git.MissesTracked()

	rules := ignoreRules{git, own}
	found := scan{Selection: s, rules: map[string]ignoreRules{".": rules}, dirs: map[string]directory{}}
	found.strictUmask = hasStrictUmask(s.Dir, top, rules)
	if err := found.run(top); err != nil {
		return err
	}
	for name, d := range found.dirs {
		l.dirs[filepath.Join(s.Dir, name)] = d
	}
	return nil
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
func (l *Listing) CheckSize() error {
	s, err := l.Select(Physical("."), true, nil)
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
func (l *Listing) Preview(dir string, all bool) (includes func(name string) bool, err error) {
	s, err := l.Select(dir, all, nil)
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
