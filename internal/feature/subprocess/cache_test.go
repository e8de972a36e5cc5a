package subprocess

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCacheIsPerUser(t *testing.T) {
	home, dir := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home) // macOS derives the cache directory from it
	t.Setenv("XDG_CACHE_HOME", filepath.Join(home, "cache"))
	user, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := openCache(dir); err != nil || got != filepath.Join(user, "meshnode", "modules") {
		t.Errorf("compiled modules are in %s, %v; want the user's cache directory", got, err)
	}
	file := filepath.Join(home, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", file)
	t.Setenv("XDG_CACHE_HOME", file)
	if got, err := openCache(dir); err != nil || got != filepath.Join(dir, "cache") {
		t.Errorf("compiled modules are in %s, %v; want a directory of the pool's", got, err)
	}
}
