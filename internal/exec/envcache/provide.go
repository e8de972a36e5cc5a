package envcache

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/sys/disk"
	"github.com/meshnode/meshnode/internal/sys/filetree"
)

// filesName is the directory of an entry that has its files.
const filesName = "site-packages"

// description is the content of an entry's package.json.
type description struct {
	Name    string   `json:"name"`
	Version string   `json:"version"`
	Bytes   int64    `json:"bytes"`
	Files   []string `json:"files"` // those that are not empty
	Layers  []string `json:"layers,omitempty"`
	Boot    string   `json:"boot,omitempty"` // see isDurable
}

// FillFunc writes the files of an entry into dir, which then moves to final.
type FillFunc func(dir *os.Root, final string) error

// Provide returns the directory with the files of a package, and calls fill if the cache lacks them. The
// entry stays until the caller closes the lock. Only a task may call it, because it trusts the cache.
func (c Cache) Provide(p Package, fill FillFunc) (dir string, lock *os.File, err error) {
	dir = filepath.Join(c.path("", p.Digest), filesName)
	lock, err = c.obtain(p.Digest, func(entry string) error {
		if err := c.makeRoom(p.Bytes); err != nil {
			return err
		}
		return build(p, entry, dir, fill)
	})
	return dir, lock, err
}

// obtain locks an entry. If the cache lacks it, create makes it in the directory that it is given.
func (c Cache) obtain(digest string, create func(entry string) error) (lock *os.File, err error) {
	if !digestPattern.MatchString(digest) {
		return nil, fmt.Errorf("%q is not a digest", digest)
	}
	path := c.path("", digest)
	for lock == nil && err == nil {
		if lock = use(path); lock == nil {
			lock, err = install(path, create)
		}
	}
	return lock, err
}

// use locks an entry and marks it as used. It returns nil if the entry is missing or damaged.
func use(path string) *os.File {
	held, err := disk.Lock(path, dirFlags, syscall.LOCK_SH)
	if err != nil {
		return nil
	}
	if !disk.IsAt(held, path) || !isIntact(path) {
		_ = held.Close()
		return nil
	}
	touch(path)
	return held
}

// touch marks an entry as used.
func touch(path string) {
	_ = os.Chtimes(path, time.Time{}, time.Now()) // a read-only cache is still usable
}

// isIntact detects the missing and empty files that a power failure leaves.
func isIntact(path string) bool {
	var d description
	data, err := os.ReadFile(filepath.Join(path, "package.json"))
	if err != nil || json.Unmarshal(data, &d) != nil || !isDurable(path, d) {
		return false
	}
	return !slices.ContainsFunc(d.Files, func(name string) bool {
		info, err := os.Stat(filepath.Join(path, filesName, name))
		return err != nil || info.Size() == 0
	})
}

// install creates an entry and locks it. It returns no lock if another task has finished or given up meanwhile.
func install(path string, create func(entry string) error) (*os.File, error) {
	partial := path + partialSuffix
	if err := os.MkdirAll(partial, 0o700); err != nil {
		return nil, err
	}
	working, err := disk.Lock(partial, dirFlags, syscall.LOCK_EX)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer working.Close()
	if !disk.IsAt(working, partial) {
		return nil, nil
	}
	defer func() { _ = filetree.RemoveAll(partial) }() // otherwise the next installation removes it
	if held := use(path); held != nil {
		return held, nil
	}
	fresh, damaged := filepath.Join(partial, "new"), filepath.Join(partial, "old")
	if err := cmp.Or(filetree.RemoveAll(fresh), filetree.RemoveAll(damaged)); err != nil {
		return nil, err
	}
	if err := create(fresh); err != nil {
		return nil, err
	}
	held, err := disk.Lock(fresh, dirFlags, syscall.LOCK_SH) // prevents eviction once the entry is visible
	if err != nil {
		return nil, err
	}
	_ = os.Rename(path, damaged) // it usually does not exist
	if err := os.Rename(fresh, path); err != nil {
		_ = held.Close()
		return nil, err
	}
	return held, nil
}

// build fills and describes an entry.
func build(p Package, entry, final string, fill FillFunc) error {
	files := filepath.Join(entry, filesName)
	if err := os.MkdirAll(files, 0o755); err != nil {
		return err
	}
	dir, err := os.OpenRoot(files)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := fill(dir, final); err != nil {
		return err
	}
	d := description{Name: p.Name, Version: p.Version, Files: []string{}}
	err = filepath.WalkDir(files, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		d.Bytes += info.Size()
		if info.Size() > 0 && utf8.ValidString(path) { // JSON would change any other name
			d.Files = append(d.Files, path[len(files)+1:])
		}
		return nil
	})
	return cmp.Or(err, d.write(entry))
}

func (d description) write(entry string) error {
	data, _ := json.Marshal(d) // it has only strings and numbers
	return os.WriteFile(filepath.Join(entry, "package.json"), data, 0o644)
}
