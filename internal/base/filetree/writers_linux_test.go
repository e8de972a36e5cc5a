package filetree

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestOnlyAReliableRefusalShowsAWriter(t *testing.T) {
	dir := t.TempDir()
	idle, err := openUnnamed(dir)
	if err != nil {
		needs.NotRun(t, "this file system has no unnamed files: %v", err)
	}
	defer idle.Close()
	if err := tryLease(idle); err != nil {
		needs.NotRun(t, "this file system has no leases: %v", err)
	}
	written, err := os.Create(filepath.Join(dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer written.Close()

	for name, c := range map[string]struct {
		try  func(*os.File) error
		want bool
	}{
		"local":          {tryLease, true},
		"always refuses": {func(*os.File) error { return unix.EAGAIN }, false},
		"no leases":      {func(*os.File) error { return unix.EINVAL }, false},
	} {
		l := &leases{try: c.try}
		for range 2 { // the second call may remember the device
			if writing, known := l.openForWriting(written); writing != c.want || known != c.want {
				t.Errorf("%s: writing is %t and known is %t, want %t", name, writing, known, c.want)
			}
		}
	}
}

func TestNetworkFileSystemsNeedADelegation(t *testing.T) {
	for systemType, want := range map[uint32]bool{unix.NFS_SUPER_MAGIC: true, unix.SMB2_SUPER_MAGIC: true, unix.EXT4_SUPER_MAGIC: false} {
		if got := needsDelegation(systemType); got != want {
			t.Errorf("type %#x: got %t", systemType, got)
		}
	}
}
