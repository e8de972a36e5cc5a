//go:build unix

package unixfs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
)

const stagingPrefix = ".meshnode-get-"

// stagingDir creates a hidden directory next to path, in which an export is written before it is
// renamed into place. It first removes staging directories left by dead processes. The directory
// stays locked while its process lives, and done removes it.
func stagingDir(path string) (dir string, done func(), err error) {
	RemoveAbandoned(path)
	for {
		if dir, err = os.MkdirTemp(filepath.Dir(path), stagingPrefix); err != nil {
			return "", nil, fmt.Errorf("writing %s: %w", path, err)
		}
		lock, err := os.Open(dir)
		if err == nil {
			_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX) // where locks are unsupported, as on some shares, no other process removes it
			if _, err = os.Stat(dir); err == nil {
				return dir, func() { _, _ = os.RemoveAll(dir), lock.Close() }, nil
			}
			_ = lock.Close()
		}
		if !os.IsNotExist(err) { // otherwise another process removed it as abandoned before it was locked
			return "", nil, fmt.Errorf("writing %s: %w", path, err)
		}
	}
}

// RemoveAbandoned removes the temporary directories that interrupted exports left in the directory
// that contains path.
func RemoveAbandoned(path string) {
	in, _ := os.ReadDir(filepath.Dir(path))
	for _, e := range in {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), stagingPrefix) {
			continue
		}
		dir := filepath.Join(filepath.Dir(path), e.Name())
		if lock, err := disk.Lock(dir, os.O_RDONLY, syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
			_, _ = os.RemoveAll(dir), lock.Close()
		}
	}
}
