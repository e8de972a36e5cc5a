// Package gitignore decides which entries of a directory Git ignores.
//
// Inside a repository it asks git, which also knows the tracked files. Without git or without a repository, it
// applies the ignore files itself. [Commit] asks git what is checked out. [Rules] do not change, and are safe for concurrent use.
package gitignore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Rules apply to the entries of one directory.
type Rules struct {
	dir   string // absolute
	below string // the path of dir from the top of its repository, or "."
	// listed holds what git ignores, by its path from that top. If it is nil, the patterns apply.
	listed   map[string]bool
	patterns []pattern // later ones win
	own      string    // if set, only the files of this name count
}

// Open returns the rules for an absolute directory without symbolic links. If the directory is itself ignored,
// only its own ignore files count.
func Open(dir string) (*Rules, error) {
	top, inRepository := FindTop(dir)
	if inRepository {
		r, err := openTop(top)
		rest, _ := filepath.Rel(top, dir) // both are absolute
		for name := range strings.SplitSeq(rest, string(filepath.Separator)) {
			if err != nil || name == "." {
				break
			}
			if r.Ignores(name, true) {
				return newRules(dir)
			}
			r, err = r.Enter(name)
		}
		return r, err
	}
	return newRules(dir)
}

// OpenNamed returns the rules of the files with a given name in and below dir. They have the syntax of .gitignore,
// but repositories do not affect them, and they may be in UTF-16 and have any line ends.
func OpenNamed(dir, name string) (*Rules, error) {
	r := &Rules{dir: dir, below: ".", own: name}
	return r, r.read(filepath.Join(dir, name))
}

// FindTop returns the nearest directory at or above dir that has a repository.
func FindTop(dir string) (string, bool) {
	for !isTop(dir) {
		if dir == filepath.Dir(dir) {
			return "", false
		}
		dir = filepath.Dir(dir)
	}
	return dir, true
}

func isTop(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".git"))
	return err == nil
}

// openTop returns the rules for the top of a repository.
func openTop(dir string) (*Rules, error) {
	out, err := gitStatus(dir, "--porcelain", "-z", "--ignored=matching", "--untracked-files=all")
	if err != nil { // git is missing, or does not trust the repository's owner
		return newRules(dir, filepath.Join(dir, ".git", "info", "exclude"))
	}
	r := &Rules{dir: dir, below: ".", listed: map[string]bool{}}
	for line := range strings.SplitSeq(string(out), "\x00") {
		if name, ignored := strings.CutPrefix(line, "!! "); ignored {
			r.listed[path.Clean(name)] = true
		}
	}
	return r, nil
}

// newRules returns rules with the patterns of the user, of some further files, and of dir itself.
func newRules(dir string, files ...string) (*Rules, error) {
	config := os.Getenv("XDG_CONFIG_HOME")
	if config == "" {
		config = filepath.Join(os.Getenv("HOME"), ".config")
	}
	r := &Rules{dir: dir, below: "."}
	for _, file := range append([]string{filepath.Join(config, "git", "ignore")}, files...) {
		_ = r.read(file) // like git, do without those that cannot be read
	}
	return r, r.read(filepath.Join(dir, ".gitignore"))
}

// read adds the patterns of a file, if it exists.
func (r *Rules) read(file string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && r.own != "" { // Git's files mean only what they mean to git
		if text, err = decode(text); err != nil {
			return fmt.Errorf("%q: %w", file, err)
		}
	}
	r.patterns = append(slices.Clip(r.patterns), parse(string(text), r.below)...)
	return err
}

// Enter returns the rules for a subdirectory. A submodule or another repository has its own.
func (r *Rules) Enter(name string) (*Rules, error) {
	inner := *r
	inner.dir = filepath.Join(r.dir, name)
	inner.below = path.Join(r.below, name)
	switch {
	case r.own != "":
		return &inner, inner.read(filepath.Join(inner.dir, r.own))
	case isTop(inner.dir):
		return openTop(inner.dir)
	case r.listed != nil:
		return &inner, nil
	}
	return &inner, inner.read(filepath.Join(inner.dir, ".gitignore"))
}

// Ignores reports whether an entry is ignored. A symbolic link is not a directory.
func (r *Rules) Ignores(name string, isDir bool) bool {
	name = path.Join(r.below, name)
	if r.listed != nil {
		return r.listed[name]
	}
	for _, p := range slices.Backward(r.patterns) {
		if p.matches(name, isDir) {
			return !p.negated
		}
	}
	return false
}

// MissesTracked reports whether the directory is in a repository that git could not read. The rules then
// also ignore the tracked files that match a pattern.
func (r *Rules) MissesTracked() bool {
	top := r.dir
	for below := r.below; below != "."; below = path.Dir(below) {
		top = filepath.Dir(top)
	}
	_, err := os.Stat(filepath.Join(top, ".git", "index"))
	return r.listed == nil && err == nil
}
