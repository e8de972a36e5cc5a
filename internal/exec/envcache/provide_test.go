package envcache

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestProvideFillsOnceAndRepairs(t *testing.T) {
	cache, p := In(t.TempDir()), Package{Name: "tools", Digest: strings.Repeat("a", 64)}
	var fills atomic.Int32
	fill := func(dir *os.Root, final string) error {
		fills.Add(1)
		return dir.WriteFile("file", []byte(final), 0o644)
	}
	provide := func() {
		dir, lock, err := cache.Provide(p, fill)
		if err != nil {
			t.Error(err)
			return
		}
		defer lock.Close()
		if got, _ := os.ReadFile(filepath.Join(dir, "file")); string(got) != dir {
			t.Errorf("the entry has %q, want %q", got, dir)
		}
		if err := cache.Remove(p); !errors.Is(err, ErrInUse) {
			t.Errorf("removing an entry in use returned %v", err)
		}
	}
	if _, _, err := cache.Provide(p, func(*os.Root, string) error { return os.ErrClosed }); !errors.Is(err, os.ErrClosed) {
		t.Fatalf("a failed transfer returned %v", err)
	}
	var tasks sync.WaitGroup
	for range 4 {
		tasks.Go(provide)
	}
	tasks.Wait()
	if err := os.Truncate(filepath.Join(cache.path("", p.Digest), filesName, "file"), 0); err != nil {
		t.Fatal(err)
	}
	provide()
	if n := fills.Load(); n != 2 {
		t.Errorf("the entry was filled %d times, want once, and once after the damage", n)
	}
}
