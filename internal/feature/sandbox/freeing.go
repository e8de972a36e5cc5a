//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
)

// dirFreer keeps the removal of a command's directories from waiting for the disk. A file system frees a
// directory's block when its last descriptor closes, and one that is mounted with discard may wait for the device
// then. Names and files still vanish at once. The zero value is ready to use, by one goroutine at a time.
type dirFreer struct{ closing sync.WaitGroup }

// maxHeldDirs exceeds the directories of a sandbox with an image, and bounds those that a command adds.
const maxHeldDirs = 16

// hold opens some directories, which the caller then removes. The function that it returns closes them in the
// background. At most one call's directories are open at any time.
func (f *dirFreer) hold(dirs []string) (release func()) {
	f.closing.Wait()
	var fds []int
	for _, dir := range dirs[:min(len(dirs), maxHeldDirs)] {
		if fd, err := syscall.Open(dir, syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW|syscall.O_CLOEXEC, 0); err == nil {
			fds = append(fds, fd)
		}
	}
	return func() {
		f.closing.Go(func() {
			for _, fd := range fds {
				_ = syscall.Close(fd) // it was never written
			}
		})
	}
}

// removeSiblings removes everything beside a command's directory. The node tries again when the helper exits.
func (f *dirFreer) removeSiblings(workDir string) {
	parent := filepath.Dir(workDir)
	_ = os.Chmod(parent, 0o700) // the command may have changed that
	entries, _ := os.ReadDir(parent)
	var paths []string
	for _, e := range entries {
		if e.Name() != filepath.Base(workDir) {
			paths = append(paths, filepath.Join(parent, e.Name()))
		}
	}
	release := f.hold(append(overlay.InnerWorkDirs(parent), paths...))
	defer release()
	for _, path := range paths {
		_ = filetree.RemoveAll(path)
	}
}
