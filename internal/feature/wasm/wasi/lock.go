package wasi

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// maxCompileWait limits how long a child waits for another that is compiling the same module, in case that
// one hangs.
const maxCompileWait = time.Minute

// lockModule waits until no other process is compiling the module, by which time it may be cached. It
// returns a function that releases the lock.
func lockModule(cache string, key moduleKey) (done func()) {
	path := filepath.Join(cache, hex.EncodeToString(key[:])+".lock")
	for deadline := time.Now().Add(maxCompileWait); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		lock, err := disk.Lock(path, os.O_CREATE|os.O_RDWR, syscall.LOCK_EX|syscall.LOCK_NB)
		switch {
		case errors.Is(err, syscall.EWOULDBLOCK):
		case err != nil: // for example, the disk is full; the cache is optional
			return func() {}
		case disk.IsAt(lock, path):
			return func() {
				_ = os.Remove(path) // waiters will find the module in the cache
				_ = lock.Close()
			}
		default: // the previous holder has removed the file
			_ = lock.Close()
		}
	}
	return func() {}
}
