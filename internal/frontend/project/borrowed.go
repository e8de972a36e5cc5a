package project

import (
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// maxBorrowed bounds a chain of repositories that borrow from one another. Git follows five.
const maxBorrowed = 16

// BorrowedGit returns the other directories that git reads for the repository in dir: the main repository of a linked
// work tree or a submodule, and the objects of a clone with --shared or --reference.
func BorrowedGit(dir string) (borrowed []string) {
	own := path.Join(dir, GitDir)
	if target, isLink := strings.CutPrefix(smallText(own), "gitdir: "); isLink {
		own = from(dir, target)
		own = from(own, smallText(own+"/commondir"))
		if top, _, isModule := strings.Cut(own, "/"+GitDir+"/"); isModule {
			borrowed = append(borrowed, path.Join(top, GitDir))
		} else {
			borrowed = append(borrowed, own)
		}
	}

	stores := []string{own + "/objects"}
	for i := 0; i < len(stores) && i < maxBorrowed; i++ {
		for line := range strings.Lines(smallText(stores[i] + "/info/alternates")) {
			other := from(stores[i], strings.TrimSpace(line))
			if !strings.HasPrefix(line, "#") && !slices.Contains(stores, other) {
				stores = append(stores, other)
			}
		}
	}
	return slices.DeleteFunc(append(borrowed, stores[1:]...), func(name string) bool { return isBelow(name, dir) })
}

// from returns the path that a name has for a reader in a directory.
func from(dir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}

// UsesLFS reports whether Git LFS has stored files of the repository in dir.
func UsesLFS(dir string) bool { return isPresent(path.Join(dir, GitDir, "lfs", "objects")) }

// smallText returns the start of one of Git's text files, or "" if it is missing.
func smallText(local string) string {
	const limit = 64 << 10
	head, _ := disk.ReadHead(local, limit)
	return strings.TrimSpace(string(head))
}
