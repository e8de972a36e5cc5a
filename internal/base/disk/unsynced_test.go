package disk

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
)

// recording returns an Unsynced for /top that only records what it flushes.
func recording() (*Unsynced, *[]string) {
	var mu sync.Mutex
	var flushed []string
	u := NewUnsynced("/top")
	u.Flush = func(path string) error {
		mu.Lock()
		defer mu.Unlock()
		flushed = append(flushed, path)
		return nil
	}
	return u, &flushed
}

func TestSyncFlushesFilesAndTheirDirectoriesOnce(t *testing.T) {
	u, flushed := recording()
	u.Add("/top/a/1")
	u.Add("/top/a/2")
	if err := errors.Join(u.Sync(), u.Sync()); err != nil {
		t.Fatal(err)
	}
	if slices.Sort(*flushed); !slices.Equal(*flushed, []string{"/top", "/top/a", "/top/a/1", "/top/a/2"}) {
		t.Errorf("flushed %q", *flushed)
	}
}

func TestWritersFlushBeyondTheLimit(t *testing.T) {
	u, flushed := recording()
	for i := range maxUnsynced {
		u.Add(fmt.Sprint("/top/", i))
	}
	if want := fmt.Sprint("/top/", maxUnsynced-1); !slices.Equal(*flushed, []string{want}) {
		t.Errorf("flushed %q, want %s", *flushed, want)
	}
}

func TestFailedFlushIsNotForgotten(t *testing.T) {
	u, lost := NewUnsynced("/top"), errors.New("lost")
	u.Flush = func(string) error { return lost }
	u.Add("/top/1")
	if first, second := u.Sync(), u.Sync(); !errors.Is(first, lost) || !errors.Is(second, lost) {
		t.Errorf("Sync returned %v and then %v", first, second)
	}
}
