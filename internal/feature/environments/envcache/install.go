package envcache

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// filesName is the directory of an entry that has its files. Python recognizes packages by this name.
	filesName = "site-packages"
	// maxLabel limits the name and the version of a tree.
	maxLabel = 1 << 10
)

// description is the content of an entry's package.json.
type description struct {
	Name    string   `json:"name"`
	Version string   `json:"version"`
	Bytes   int64    `json:"bytes"`
	Files   []string `json:"files"` // released Python packages count only the entries that have this key
	Layers  []string `json:"layers,omitempty"`
	Boot    string   `json:"boot,omitempty"` // see isDurable

	// Only trees have the rest.
	Pooled  int64          `json:"pooled,omitempty"`  // the part of Bytes that is in a pool
	Content string         `json:"content,omitempty"` // see survey.content
	Sets    []protocol.CID `json:"sets,omitempty"`    // see Cache.Roots
	Foreign []string       `json:"-"`                 // see Tree
}

// obtain locks an entry. If the cache lacks it, create makes it in the directory that it is given.
func obtain(path string, create func(entry string) error) (lock *os.File, err error) {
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

// isIntact reports whether an entry is described, and is no image that a power failure may have damaged.
func isIntact(path string) bool {
	var d description
	data, err := os.ReadFile(filepath.Join(path, "package.json"))
	return err == nil && json.Unmarshal(data, &d) == nil && isDurable(path, d)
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

func (d description) write(entry string) error {
	data, _ := json.Marshal(d) // it has only strings and numbers
	return os.WriteFile(filepath.Join(entry, "package.json"), data, 0o644)
}
