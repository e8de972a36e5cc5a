//go:build linux && (amd64 || arm64)

package sandbox

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// POSIX shared memory and semaphores, on which Python's multiprocessing depends, are files in
// /dev/shm. All of a user's processes share that directory, so without namespaces Landlock
// closes it, and the supervisor redirects the C library's calls to a directory of the command's own.
// The command cannot reach that directory in any other way, so it contains only regular files.
//
// All other paths continue to the kernel, where Landlock checks them.

// sharedPath returns the private path for an argument that names a file in /dev/shm, or "".
func (s *supervisor) sharedPath(c *call, i int) string {
	path, _ := c.path(i)
	name, ok := strings.CutPrefix(path, "/dev/shm/")
	isSpecial := name == "" || name == "." || name == ".."
	if !ok || isSpecial || strings.Contains(name, "/") {
		return ""
	}
	return filepath.Join(s.box.shm, name)
}

func (s *supervisor) openShared(c *call) error {
	path := s.sharedPath(c, 1)
	if path == "" {
		return errContinue
	}
	if err := os.Mkdir(s.box.shm, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	const passed = unix.O_ACCMODE | unix.O_CREAT | unix.O_EXCL | unix.O_TRUNC
	fd, err := unix.Open(path, c.int(2)&passed|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return c.returnCopy(fd, c.int(2))
}

func (s *supervisor) linkShared(c *call) error {
	from, to := s.sharedPath(c, 1), s.sharedPath(c, 3)
	if from == "" || to == "" {
		return errContinue
	}
	return unix.Link(from, to)
}

func (s *supervisor) unlinkShared(c *call) error {
	path := s.sharedPath(c, 1)
	if path == "" {
		return errContinue
	}
	return unix.Unlink(path)
}
