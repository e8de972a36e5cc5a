// Package localfile lets one process name a file to another, for which the same path may mean something
// else. The other process has its own working directory and descriptors, and may have other mounts or
// another user.
//
// The sender makes a path independent of its process with [Abs] and [Public], and compares the
// [Identity] that both find there. If they differ, it sends a copy with [Pack].
//
// All functions are safe for concurrent use.
package localfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxLinks is the number of symbolic links that Linux follows in one path.
const maxLinks = 40

// Clean is like filepath.Clean, but the result names the same file. After a symbolic link, ".." is the
// parent of the link's target.
func Clean(name string) string {
	parts := strings.Split(name, "/")
	end := len(parts)
	for end > 0 && parts[end-1] != ".." {
		end--
	}
	head := strings.Join(parts[:end], "/")
	if end == 0 || isSame(head, filepath.Clean(head)) {
		return filepath.Clean(name)
	}
	resolved, err := filepath.EvalSymlinks(head)
	if err != nil { // it names no file, or is a pattern
		return filepath.Clean(name)
	}
	return filepath.Join(resolved, filepath.Join(parts[end:]...))
}

// Join is like filepath.Join, but cleans as Clean does. The directory must not be empty.
func Join(dir, name string) string { return Clean(dir + "/" + name) }

// Abs is like filepath.Abs, but cleans as Clean does.
func Abs(name string) (string, error) {
	if filepath.IsAbs(name) {
		return Clean(name), nil
	}
	dir, err := os.Getwd() // it may contain links
	if err != nil {
		return "", err
	}
	return Join(dir, name), nil
}

// Public returns a path that names the same file as an absolute one, but whose meaning does not depend
// on the process. That is the path itself, unless it leads through /proc or /dev/fd. Public reports
// false if no such path exists, as for a pipe or a removed file.
func Public(path string) (string, bool) {
	if !isPrivate(path) {
		return path, true
	}
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil || isPrivate(resolved) || !isSame(path, resolved) {
		return "", false
	}
	return resolved, true
}

// isPrivate follows an absolute path as the kernel does, and reports whether it enters /proc or /dev/fd.
func isPrivate(path string) bool {
	at, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0 && links <= maxLinks; {
		at = filepath.Join(at, rest[0])
		rest = rest[1:]
		if at == "/proc" || at == "/dev/fd" {
			return true
		}
		target, err := os.Readlink(at)
		if err != nil {
			continue
		}
		links++
		rest = append(strings.Split(target, "/"), rest...)
		at = filepath.Dir(at)
		if filepath.IsAbs(target) {
			at = "/"
		}
	}
	return false
}

// NamesOwnProcess reports whether the text of a path refers to the process that opens it.
func NamesOwnProcess(path string) bool {
	own := []string{"/dev/stdin/", "/dev/stdout/", "/dev/stderr/", "/dev/fd/", "/proc/self/", "/proc/thread-self/"}
	path = filepath.Clean(path) + "/"
	return slices.ContainsFunc(own, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

func isSame(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
