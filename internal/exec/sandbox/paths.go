package sandbox

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// maxLinks is the kernel's limit on the symbolic links in a path.
const maxLinks = 40

// Resolve returns an absolute path without symbolic links, as a Policy needs.
func Resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// trace resolves an absolute path, and also returns the symbolic links that lead to the result. A command
// with namespaces can use the original path only if those links are visible too.
func trace(path string) (resolved string, links []string, err error) {
	resolved = "/"
	for todo := strings.Split(path, "/"); len(todo) > 0; {
		next := filepath.Join(resolved, todo[0])
		todo = todo[1:]
		switch target, err := os.Readlink(next); {
		case errors.Is(err, syscall.EINVAL): // it is not a link
			resolved = next
		case err != nil:
			return "", nil, &os.PathError{Op: "resolve", Path: path, Err: errors.Unwrap(err)}
		case len(links) == maxLinks:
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

// traceAll returns the resolved form and the links of each path that exists.
func traceAll(paths ...string) (found []string) {
	for _, path := range paths {
		if resolved, links, err := trace(path); err == nil {
			found = append(append(found, links...), resolved)
		}
	}
	return found
}

// within reports whether path is dir or is below it. Both must be clean.
func within(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	if !ok {
		return false
	}
	return rest == "" || rest[0] == '/' || dir == "/"
}

func withinAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(path, dir) })
}

// outermost returns the paths that are not below another, sorted.
func outermost(paths []string) (kept []string) {
	for _, path := range slices.Sorted(slices.Values(paths)) {
		if !withinAny(path, kept) {
			kept = append(kept, path)
		}
	}
	return kept
}

// without returns paths that cover everything below path except the hidden entries: a directory with a
// hidden descendant is replaced by its other entries. Landlock has no rule that denies, and a mount that
// covered a hidden file would vanish when that file is replaced.
func without(path string, hidden []string) []string {
	if withinAny(path, hidden) {
		return nil
	}
	if !slices.ContainsFunc(hidden, func(h string) bool { return within(h, path) }) {
		return []string{path}
	}
	var paths []string
	entries, _ := os.ReadDir(path) // an unreadable directory grants nothing
	for _, e := range entries {
		paths = append(paths, without(filepath.Join(path, e.Name()), hidden)...)
	}
	return paths
}

func below(dir string, names ...string) []string {
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}

// matching returns the paths below dir that match patterns. The name of dir is not a pattern.
func matching(dir string, patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		paths = append(paths, below(dir, names...)...)
	}
	return paths
}
