package treeops

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// ListFunc reports whether name is a directory, and if so returns the paths of its entries.
type ListFunc func(name string) (entries []string, isDir bool, err error)

// ListTree returns a ListFunc for the shared tree.
func ListTree(ctx context.Context, t *localapi.Tree) ListFunc {
	return func(name string) ([]string, bool, error) {
		info, err := t.Stat(ctx, name)
		if err != nil || info.Kind != node.KindFolder {
			return nil, false, err
		}
		in, err := t.List(ctx, name)
		return render.Map(in, func(e node.FileInfo) string { return e.Path }), true, err
	}
}

// ListLocal is the ListFunc for local files. It does not follow symbolic links.
func ListLocal(name string) ([]string, bool, error) {
	info, err := os.Lstat(name)
	if err != nil || !info.IsDir() {
		return nil, false, err
	}
	in, err := os.ReadDir(name)
	return render.Map(in, func(e fs.DirEntry) string { return filepath.Join(name, e.Name()) }), true, err
}

// CheckCollisions returns an error if one source would overwrite another when all are placed in the
// same directory. Directories of the same name collide only if their contents do. A source of the form
// "DIR/." stands for its contents. Missing sources are left for the command to report.
func CheckCollisions(sources []string, list ListFunc) error {
	if len(sources) < 2 {
		return nil
	}
	var placed []string
	for _, src := range sources {
		if path.Base(filepath.ToSlash(src)) != "." {
			placed = append(placed, src)
			continue
		}
		entries, _, err := list(src)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		placed = append(placed, entries...)
	}
	for _, group := range groupByName(placed) {
		if err := checkGroup(group, list); err != nil {
			return err
		}
	}
	return nil
}

// CheckFolding returns an error if the disk of a local directory takes the names of two sources for one.
func CheckFolding(sources []string, dir string) error {
	var names filetree.Names
	for _, src := range sources {
		if err := names.Add(localfile.Join(dir, path.Base(src))); err != nil {
			return cause.WithHint(err, "nothing was changed; give each a different target, in separate commands")
		}
	}
	return nil
}

// groupByName groups paths by their last element, in order. It drops repeated paths.
func groupByName(paths []string) [][]string {
	var groups [][]string
	index, seen := map[string]int{}, map[string]bool{}
	for _, p := range paths {
		clean := path.Clean(filepath.ToSlash(p))
		if seen[clean] {
			continue
		}
		seen[clean] = true
		i, ok := index[path.Base(clean)]
		if !ok {
			i = len(groups)
			index[path.Base(clean)] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

// checkGroup checks sources that have the same destination.
func checkGroup(group []string, list ListFunc) error {
	if len(group) < 2 {
		return nil
	}
	var first string
	var contents []string
	allDirs := true
	for _, src := range group {
		entries, isDir, err := list(src)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		allDirs = allDirs && isDir
		if first == "" {
			first = src
		} else if !allDirs {
			return cause.WithHint(fmt.Errorf("%s would overwrite %s: both have the same destination", termtext.Printable(src), termtext.Printable(first)),
				"nothing was changed; give each a different target, in separate commands")
		}
		contents = append(contents, entries...)
	}
	return CheckCollisions(contents, list)
}

// CheckConflictTarget returns an error if a source is a conflict file of the directory target. Moving
// it "over the original" would put it inside the directory instead. A target that ends in "/" asks for
// exactly that, and is accepted.
func CheckConflictTarget(ctx context.Context, t *localapi.Tree, sources []string, target string) error {
	if _, base := path.Split(target); base == "" || base == "." {
		return nil
	}
	for _, src := range sources {
		if _, ok := node.ConflictOf(src); !ok {
			continue
		}
		// The move itself reports a path that cannot be read.
		from, err := t.Stat(ctx, src)
		if err != nil || from.Kind == node.KindFolder {
			continue
		}
		original, _ := node.ConflictOf(from.Path)
		if to, err := t.Stat(ctx, target); err == nil && to.Kind == node.KindFolder && to.Path == original {
			return cause.WithHint(fmt.Errorf("%s is a folder, so the conflict file cannot replace it", termtext.Printable(target)),
				fmt.Sprintf("nothing was changed; move the file to another name, "+
					"or into the folder with the target %s, or move the folder away first", shellword.Path(target+"/")))
		}
	}
	return nil
}
