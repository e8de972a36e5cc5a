package subprocess

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLiveDirsAreKept(t *testing.T) {
	dir := t.TempDir()
	first, err := openPoolDirs(dir)
	if err != nil {
		t.Fatal(err)
	}
	second, err := openPoolDirs(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(first.own); err != nil {
		t.Errorf("the second pool removed the first one's directory: %v", err)
	}
	for _, f := range []*poolDirs{first, second} {
		if err := f.close(); err != nil {
			t.Error(err)
		}
	}
	if left, _ := os.ReadDir(filepath.Join(dir, "tasks")); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

func TestStaleDirsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	stale := filepath.Join(dir, "tasks", "old", "7", "read-only")
	if err := os.MkdirAll(stale, 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := openPoolDirs(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.close()
	if _, err := os.Stat(filepath.Join(dir, "tasks", "old")); !os.IsNotExist(err) {
		t.Errorf("the directory of a pool that is gone is still there: %v", err)
	}
}

func TestCacheIsTrimmed(t *testing.T) {
	cache := t.TempDir()
	for i := range maxCached + 5 {
		path := filepath.Join(cache, fmt.Sprint(i))
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		at := time.Unix(int64(1000+i), 0)
		if err := os.Chtimes(path, at, at); err != nil {
			t.Fatal(err)
		}
	}
	trimCache(cache)
	left, _ := os.ReadDir(cache)
	if _, err := os.Stat(filepath.Join(cache, "4")); len(left) != maxCached || err == nil {
		t.Errorf("%d files left, want the %d newest", len(left), maxCached)
	}
}
