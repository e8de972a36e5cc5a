package envcache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/python"
)

// MaxEntries limits the files, directories and links of a tree.
const MaxEntries = 500_000

// ErrInvalid means that no node could make a tree.
var ErrInvalid = errors.New("invalid environment")

var errTooMany = fmt.Errorf("%w: it has more than %d files", ErrInvalid, MaxEntries)

// libraryPattern matches the directory of an environment that has its site-packages.
var libraryPattern = regexp.MustCompile(`^lib/python\d+\.\d+t?$`)

// layout lists what a recipe puts into a tree.
//
// Invariant: every name is inside the tree and occurs once, and only directories lead to it.
type layout struct {
	isDir map[string]bool // of all names
	dirs  []string        // each after its parent
	texts map[string]string
	files []fileset.Entry
	// installed is the index of the first file of the installation.
	installed int
}

func layOut(ctx context.Context, source fileset.Source, r *Recipe) (*layout, error) {
	l := &layout{isDir: map[string]bool{".": true}, texts: map[string]string{}}
	for _, name := range slices.Sorted(maps.Keys(r.Texts)) {
		l.addText(name, r.Texts[name])
	}
	for _, link := range r.Links {
		l.take(link.Name, false)
	}

	same := func(name string) string { return name }
	inDistribution := func(name string) string {
		distribution, rest, _ := strings.Cut(name, "/")
		if slices.Contains(r.Omit, distribution) {
			return ""
		}
		return rest
	}
	if err := l.addSets(ctx, source, r.Plain, same); err != nil {
		return nil, err
	}
	if err := l.addSets(ctx, source, r.Packages, inDistribution); err != nil {
		return nil, err
	}
	l.installed = len(l.files)
	if err := l.addSets(ctx, source, r.Installation, same); err != nil {
		return nil, err
	}

	if len(r.Plain) == 0 {
		l.addBytecodeCache()
	}
	l.isDir = nil // it takes much memory, and no name follows
	return l, nil
}

// addSets adds each entry under the name that rename returns, unless that is empty.
func (l *layout) addSets(ctx context.Context, source fileset.Source, sets []protocol.CID, rename func(string) string) error {
	for _, set := range sets {
		entries, err := source.List(ctx, set)
		if err != nil {
			return err
		}
		l.files = slices.Grow(l.files, len(entries))
		for _, e := range entries {
			e.Name = rename(e.Name)
			switch {
			case e.Name == "" || e.Name == ".":
			case !shellcmd.Inside(e.Name) || e.Link != "":
				return fmt.Errorf("%w: %q is neither a file nor a directory in it", ErrInvalid, e.Name)
			case l.take(e.Name, e.Folder) && !e.Folder:
				e.Attrs = nil // all files get the same
				l.files = append(l.files, e)
			}
		}
		if len(l.isDir) > MaxEntries {
			return errTooMany
		}
	}
	return nil
}

// addBytecodeCache gives each Python of the tree a place for what it compiles, because tasks do not write here.
func (l *layout) addBytecodeCache() {
	for _, dir := range slices.Clone(l.dirs) {
		if libraryPattern.MatchString(dir) {
			l.addText(dir+"/site-packages/_meshnode_bytecode.py", python.BytecodeCache)
			l.addText(dir+"/site-packages/00-meshnode.pth", "import _meshnode_bytecode; _meshnode_bytecode.install()\n")
		}
	}
}

func (l *layout) addText(name, text string) {
	if l.take(name, false) {
		l.texts[name] = text
	}
}

// take reserves a name and the directories that lead to it. It reports false if an earlier entry is in the way.
func (l *layout) take(name string, dir bool) bool {
	if wasDir, taken := l.isDir[name]; taken {
		return dir && wasDir
	}
	if !l.take(path.Dir(name), true) {
		return false
	}
	l.isDir[name] = dir
	if dir {
		l.dirs = append(l.dirs, name)
	}
	return true
}
