package storage

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// usedUp is a disk whose user quota can be exhausted. Each removed file then makes space for one
// new file.
type usedUp struct {
	vfs.FS
	mu   sync.Mutex
	full bool
	room int
}

func (u *usedUp) set(full bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.full, u.room = full, 0
}

func (u *usedUp) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.full && u.room == 0 {
		return nil, &vfsError{name}
	}
	u.room = max(u.room-1, 0)
	return u.FS.Create(name, category)
}

func (u *usedUp) Remove(name string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	err := u.FS.Remove(name)
	if err == nil && u.full {
		u.room++
	}
	return err
}

type vfsError struct{ name string }

func (e *vfsError) Error() string { return "creating " + e.name + ": " + e.Unwrap().Error() }
func (e *vfsError) Unwrap() error { return syscall.EDQUOT }

// TestDiskQuota uses a disk that reports a lack of space only on write, as with a user quota. The
// store must survive, and accept data again once there is space.
func TestDiskQuota(t *testing.T) {
	disk := &usedUp{FS: vfs.Default}
	dir := t.TempDir()
	s, err := openOn(disk, Config{Dir: dir})
	ok(t, err)
	t.Cleanup(func() { ok(t, s.Close()) })
	ok(t, s.PutMeta("first", []byte("1")))
	disk.set(true)
	kept := 0
	for ; err == nil && kept < 1000; kept++ {
		err = s.PutMeta(fmt.Sprint(kept), dagtest.Noise(uint64(kept), 50_000))
	}
	if !errors.Is(err, ErrFull) {
		t.Fatalf("after %d facts of 50 kB on a full disk: %v", kept, err)
	}
	if err := s.Room(); !errors.Is(err, ErrFull) {
		t.Errorf("the store has room: %v", err)
	}
	equal(t, "free", s.FreeDisk(), 0)
	ok(t, s.DeleteMeta("first")) // freeing space must be possible on a full disk
	names := fillWithNames(t, s)
	disk.set(false)
	for end := time.Now().Add(30 * time.Second); s.PutMeta("later", nil) != nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("there is room again, and nothing is kept")
		}
	}
	for i := range kept - 1 {
		_, err := s.GetMeta(fmt.Sprint(i))
		ok(t, err)
	}
	for i := range names {
		_, _, err := s.Entries().Get(protocol.EntryName{Space: protocol.SpacePins, Key: fmt.Sprint(i)})
		ok(t, err)
	}
}

// fillWithNames writes pins to a full store until it refuses them too, and returns how many it
// accepted.
func fillWithNames(t *testing.T, s *Store) (taken int) {
	t.Helper()
	w := newWriter(t, 1)
	try := func(key, value string) error {
		signed, entry := w.entry(t, protocol.SpacePins, key, value, 1)
		_, err := s.Entries().Merge(signed, entry)
		return err
	}
	if err := try("large", string(make([]byte, 2*maxSmallEntry))); !errors.Is(err, ErrFull) {
		t.Errorf("a full disk takes a large value: %v", err)
	}
	err := error(nil)
	for err == nil && taken < 10_000 {
		if err = try(fmt.Sprint(taken), "pinned"); err == nil {
			taken++
		}
	}
	if !errors.Is(err, ErrFull) || taken < 1000 {
		t.Errorf("a full disk takes %d names: %v", taken, err)
	}
	return taken
}
