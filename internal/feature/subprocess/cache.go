package subprocess

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// maxCached is the number of compiled modules that are kept on disk. A Go program takes 5 to 10 MB.
const maxCached = 128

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
