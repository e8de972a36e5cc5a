package project

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// MaxLinks bounds the links in one path, as the kernel does.
const MaxLinks = 40

// Locate follows a path from a directory without links, and returns the name in the project that it leads to.
// It stops at an omitted entry, even if that is a link to somewhere else.
func (s *Selection) Locate(at, local string) (name string, inside bool) {
	if filepath.IsAbs(local) {
		at = "/"
	}
	todo := strings.Split(local, "/")
	for links := 0; len(todo) > 0 && links <= MaxLinks; {
		next := filepath.Join(at, todo[0])
		todo = todo[1:]
		name, _ = filepath.Rel(s.Dir, next) // both are absolute
		if s.omitted[name] && !slices.Contains(todo, "..") {
			return path.Join(name, path.Join(todo...)), true
		}
		target, err := os.Readlink(next)
		if err != nil {
			at = next
			continue
		}
		links++
		if filepath.IsAbs(target) {
			at = "/"
		}
		todo = append(strings.Split(target, "/"), todo...)
	}
	return name, !Leaves(name)
}

// Omission returns the omitted entry that is or contains a name, or "".
func (s *Selection) Omission(name string) string {
	for ; name != "."; name = path.Dir(name) {
		if s.omitted[name] {
			return name
		}
	}
	return ""
}
