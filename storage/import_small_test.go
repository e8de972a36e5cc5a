package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestImportSmall checks that ImportSmall agrees with Import, holds what it stores, and leaves every
// other kind of path to Import.
func TestImportSmall(t *testing.T) {
	dir := t.TempDir()
	write := func(i, size int) string {
		path := filepath.Join(dir, strconv.Itoa(i))
		ok(t, os.WriteFile(path, dagtest.Noise(1, size), 0o600))
		return path
	}
	var small []string
	for i, size := range []int{smallFile, 0, 1, 1, smallBlock, smallBlock + 1} {
		small = append(small, write(i, size))
	}
	pipe := filepath.Join(dir, "pipe")
	ok(t, syscall.Mkfifo(pipe, 0o600))
	others := []string{write(100, smallFile+1), dir, pipe, filepath.Join(dir, "absent")}

	s := open(t, t.TempDir())
	hold := s.Hold()
	defer hold.Release()
	all, err := hold.ImportSmall(t.Context(), append(others, small...))
	ok(t, err)
	for i, path := range others {
		equal(t, path, all[i], Imported{})
	}
	var roots []protocol.CID
	for i, path := range small {
		want, err := Import(t.Context(), newMemory(), path, nil)
		ok(t, err)
		equal(t, path, all[len(others)+i], want)
		if i != 3 { // it repeats the previous file
			roots = append(roots, want.Root)
		}
	}
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s, roots...)
	checkStore(t, s)

	s.SetQuota(1)
	for _, size := range []int{100, smallBlock + 100} {
		if _, err := hold.ImportSmall(t.Context(), []string{write(size, size)}); !errors.Is(err, ErrFull) {
			t.Errorf("importing %d bytes into a full store: got %v, want ErrFull", size, err)
		}
	}
}
