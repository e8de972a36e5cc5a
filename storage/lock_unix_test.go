//go:build unix

package storage

import (
	"path/filepath"
	"syscall"
	"testing"
)

// TestLockEndsDespiteAForkedChild keeps a duplicate of the descriptor, as a child does until its exec.
func TestLockEndsDespiteAForkedChild(t *testing.T) {
	dir := t.TempDir()
	lock, err := lockFile(filepath.Join(dir, lockName))
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(inherited)
	if err := unlockFile(lock); err != nil {
		t.Fatal(err)
	}
	if used, err := InUse(dir); used || err != nil {
		t.Errorf("InUse = %v, %v after the lock was released", used, err)
	}
}
