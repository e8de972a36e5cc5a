package subprocess

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/sys/disk"
)

// maxCached is the number of compiled modules that are kept on disk. A Go program takes 5 to 10 MB.
const maxCached = 128

// maxCompileWait limits how long a child waits for another that is compiling the same module, in case that
// one hangs.
const maxCompileWait = time.Minute

// openCache creates the directory of compiled modules. Compiling takes seconds, so all of a user's
// nodes share one under the user's cache directory. If that is missing or read-only, dir is used.
func openCache(dir string) (string, error) {
	if user, err := os.UserCacheDir(); err == nil {
		cache := filepath.Join(user, "meshnode", "modules")
		if usable(cache) {
			return cache, nil
		}
	}
	cache := filepath.Join(dir, "cache")
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return "", fmt.Errorf("creating the directory for compiled modules: %w", err)
	}
	return cache, nil
}

// usable creates the directory and reports whether it is writable.
func usable(cache string) bool {
	if os.MkdirAll(cache, 0o700) != nil {
		return false
	}
	f, err := os.CreateTemp(cache, "*.tmp")
	if err != nil {
		return false
	}
	return os.Remove(f.Name()) == nil && f.Close() == nil
}

// lockModule waits until no other process is compiling the module, by which time it may be cached. It
// returns a function that releases the lock.
func lockModule(cache string, key moduleKey) (done func()) {
	path := filepath.Join(cache, hex.EncodeToString(key[:])+".lock")
	for deadline := time.Now().Add(maxCompileWait); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		lock, err := lockFile(path, false)
		switch {
		case errors.Is(err, syscall.EWOULDBLOCK):
		case err != nil: // for example, the disk is full; the cache is optional
			return func() {}
		case disk.IsAt(lock, path):
			return func() {
				_ = os.Remove(path) // waiters will find the module in the cache
				_ = lock.Close()
			}
		default: // the previous holder has removed the file
			_ = lock.Close()
		}
	}
	return func() {}
}

// trimCache removes the oldest compiled modules beyond maxCached.
func trimCache(cache string) {
	type entry struct {
		path string
		at   int64
	}
	var all []entry
	_ = filepath.WalkDir(cache, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			all = append(all, entry{path, info.ModTime().UnixNano()})
		}
		return nil
	})
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(b.at, a.at) })
	for _, e := range all[min(len(all), maxCached):] {
		_ = os.Remove(e.path)
	}
}
