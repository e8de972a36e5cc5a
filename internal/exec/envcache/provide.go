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

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/internal/sys/disk"
)

const (
	// maxBytes is the size above which the least recently used entries are removed.
	maxBytes = 10 << 30
	// filesName is the directory of an entry that has its files.
	filesName = "site-packages"
)

// description is the content of an entry's package.json.
type description struct {
	Name    string   `json:"name"`
	Version string   `json:"version"`
	Bytes   int64    `json:"bytes"`
	Files   []string `json:"files"` // those that are not empty
}

// FillFunc writes the files of an entry into dir, which then moves to final.
type FillFunc func(dir *os.Root, final string) error

// Provide returns the directory with the files of a package, and calls fill if the cache lacks them. The
// entry stays until the caller closes the lock. Only a task may call it, because it trusts the cache.
func (c Cache) Provide(p Package, fill FillFunc) (dir string, lock *os.File, err error) {
	if !digestPattern.MatchString(p.Digest) {
		return "", nil, fmt.Errorf("%q is not a digest", p.Digest)
	}
	path := c.path("", p.Digest)
	for lock == nil && err == nil {
		if lock = use(path); lock == nil {
			lock, err = c.install(p, fill)
		}
	}
	return filepath.Join(path, filesName), lock, err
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
	_ = os.Chtimes(path, time.Time{}, time.Now()) // a read-only cache is still usable
	return held
}

// isIntact detects the missing and empty files that a power failure leaves.
func isIntact(path string) bool {
	var d description
	data, err := os.ReadFile(filepath.Join(path, "package.json"))
	if err != nil || json.Unmarshal(data, &d) != nil {
		return false
	}
	return !slices.ContainsFunc(d.Files, func(name string) bool {
		info, err := os.Stat(filepath.Join(path, filesName, name))
		return err != nil || info.Size() == 0
	})
}

// install creates an entry and locks it. It returns no lock if another task has finished or given up meanwhile.
func (c Cache) install(p Package, fill FillFunc) (*os.File, error) {
	path := c.path("", p.Digest)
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
	defer func() { _ = workspace.RemoveAll(partial) }() // otherwise the next installation removes it
	if held := use(path); held != nil {
		return held, nil
	}
	fresh, damaged := filepath.Join(partial, "new"), filepath.Join(partial, "old")
	if err := cmp.Or(workspace.RemoveAll(fresh), workspace.RemoveAll(damaged), c.makeRoom(p.Bytes)); err != nil {
		return nil, err
	}
	if err := build(p, fresh, filepath.Join(path, filesName), fill); err != nil {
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
	data, _ := json.Marshal(d) // it has only strings and numbers
	return cmp.Or(err, os.WriteFile(filepath.Join(entry, "package.json"), data, 0o644))
}

// makeRoom removes garbage, and then unused entries until needed more bytes fit within the limit.
func (c Cache) makeRoom(needed int64) error {
	_ = c.Sweep() // garbage only costs space
	packages, err := c.List()
	if err != nil {
		return err
	}
	packages = slices.DeleteFunc(packages, func(p Package) bool { return p.Sandbox != "" })
	slices.SortFunc(packages, func(a, b Package) int { return a.LastUsed.Compare(b.LastUsed) })
	excess := needed - maxBytes
	for _, p := range packages {
		excess += p.Bytes
	}
	for _, p := range packages {
		if excess > 0 && c.Remove(p) == nil {
			excess -= p.Bytes
		}
	}
	if space, err := disk.SpaceOf(c.path("", "")); err == nil && space.Free < needed {
		return fmt.Errorf("it needs %s, and the disk has only %s free; free some, for example with meshnode env rm --all",
			quantity.FormatBytes(needed), quantity.FormatBytes(space.Free))
	}
	return nil
}
