// Package pathset compares, resolves and lists the paths of which a sandbox is made.
//
// It has no state, and is safe for concurrent use.
package pathset

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// MaxLinks is the kernel's limit on the symbolic links in a path.
const MaxLinks = 40

// Trace resolves an absolute path, and also returns the symbolic links that lead to the result. A command
// with namespaces can use the original path only if those links are visible too.
func Trace(path string) (resolved string, links []string, err error) {
	resolved = "/"
	for todo := strings.Split(path, "/"); len(todo) > 0; {
		next := filepath.Join(resolved, todo[0])
		todo = todo[1:]
		switch target, err := os.Readlink(next); {
		case errors.Is(err, syscall.EINVAL): // it is not a link
			resolved = next
		case err != nil:
			return "", nil, &os.PathError{Op: "resolve", Path: path, Err: errors.Unwrap(err)}
		case len(links) == MaxLinks:
			return "", nil, &os.PathError{Op: "resolve", Path: path, Err: syscall.ELOOP}
		default:
			if filepath.IsAbs(target) {
				resolved = "/"
			}
			links, todo = append(links, next), append(strings.Split(target, "/"), todo...)
		}
	}
	return resolved, links, nil
}

// TraceAll returns the resolved form and the links of each path that exists.
func TraceAll(paths ...string) (found []string) {
	for _, path := range paths {
		if resolved, links, err := Trace(path); err == nil {
			found = append(append(found, links...), resolved)
		}
	}
	return found
}

// Within reports whether path is dir or is below it. Both must be clean.
func Within(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	if !ok {
		return false
	}
	return rest == "" || rest[0] == '/' || dir == "/"
}

// WithinAny reports whether path is within one of dirs.
func WithinAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return Within(path, dir) })
}

// Outermost returns the paths that are not below another, sorted.
func Outermost(paths []string) (kept []string) {
	for _, path := range slices.Sorted(slices.Values(paths)) {
		if !WithinAny(path, kept) {
			kept = append(kept, path)
		}
	}
	return kept
}

// Without returns paths that cover everything below path except the hidden entries: a directory with a
// hidden descendant is replaced by its other entries. Landlock has no rule that denies, and a mount that
// covered a hidden file would vanish when that file is replaced.
func Without(path string, hidden []string) []string {
	if WithinAny(path, hidden) {
		return nil
	}
	if !slices.ContainsFunc(hidden, func(h string) bool { return Within(h, path) }) {
		return []string{path}
	}
	var paths []string
	entries, _ := os.ReadDir(path) // an unreadable directory grants nothing
	for _, e := range entries {
		paths = append(paths, Without(filepath.Join(path, e.Name()), hidden)...)
	}
	return paths
}

// Below returns the paths of names in dir.
func Below(dir string, names ...string) []string {
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}

// Matching returns the paths below dir that match patterns. The name of dir is not a pattern.
func Matching(dir string, patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		paths = append(paths, Below(dir, names...)...)
	}
	return paths
}

// ResolveIn follows the links in an absolute path as a process would whose root directory is root. It returns
// the result, and the longest part of that which exists. An error is an *fs.PathError with a path below that root.
func ResolveIn(root, path string) (existing, target string, err error) {
	return ResolveWith(func(path string) (string, error) { return os.Readlink(filepath.Join(root, path)) }, path)
}

// ResolveWith is like ResolveIn for a tree whose links a function reads. That fails as os.Readlink does.
func ResolveWith(readlink func(path string) (string, error), path string) (existing, target string, err error) {
	existing, links := "/", 0
	for todo := strings.Split(path, "/"); len(todo) > 0; {
		next := filepath.Join(existing, todo[0])
		switch link, err := readlink(next); {
		case next == "/" || errors.Is(err, syscall.EINVAL): // it is not a link
			existing, todo = next, todo[1:]
		case errors.Is(err, syscall.ENOENT) && !slices.Contains(todo, ".."):
			return existing, filepath.Join(existing, filepath.Join(todo...)), nil
		case err != nil:
			return "", "", &fs.PathError{Op: "resolve", Path: next, Err: cmp.Or(errors.Unwrap(err), err)}
		case links == MaxLinks:
			return "", "", &fs.PathError{Op: "resolve", Path: next, Err: syscall.ELOOP}
		default:
			links++
			if filepath.IsAbs(link) {
				existing = "/"
			}
			todo = append(strings.Split(link, "/"), todo[1:]...)
		}
	}
	return existing, existing, nil
}
