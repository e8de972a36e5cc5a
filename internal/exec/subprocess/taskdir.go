package subprocess

import (
	"io"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Creating and removing a directory costs a journaling file system a fifth as much as running a
// short command. A directory that a command has left untouched is therefore renamed for the next.

// dirState holds the attributes of a directory that a later command could notice.
type dirState struct {
	inode          uint64
	mode           fs.FileMode
	uid, gid       uint32
	size, modified int64
	xattrs         int // the size of their names, which include access control lists
}

// stateOf returns the state of a directory, and whether it is an empty directory.
func stateOf(path string) (_ dirState, empty bool) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return dirState{}, false
	}
	dir := os.NewFile(uintptr(fd), path)
	defer dir.Close()
	info, err := dir.Stat()
	if err != nil {
		return dirState{}, false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if _, err := dir.Readdirnames(1); !ok || err != io.EOF { // Readdirnames does not wrap it
		return dirState{}, false
	}
	xattrs, _ := unix.Flistxattr(fd, nil) // the file system may have none
	return dirState{st.Ino, info.Mode(), st.Uid, st.Gid, info.Size(), info.ModTime().UnixNano(), xattrs}, true
}

// createTaskDir provides an empty directory for a task. It blocks forever if the child is exiting.
func (s *server) createTaskDir(folder string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if kept := s.folder; kept != "" {
		// Unlike os.Rename, this accepts the same name twice, as the commands of one batch have.
		if syscall.Rename(kept, folder) == nil {
			s.folder = folder
			return nil
		}
		removeTaskDirs(kept)
		s.folder = ""
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		return err
	}
	s.folder = folder
	s.pristine, _ = stateOf(folder)
	return nil
}

// isPristine reports whether the task's directory is as it was created.
func (s *server) isPristine(folder string) bool {
	state, empty := stateOf(folder)
	return empty && state == s.pristine
}

// releaseTaskDir removes the task's directory, or keeps it for the next call of createTaskDir.
func (s *server) releaseTaskDir(keep bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeBox()
	if s.group = 0; !keep {
		removeTaskDirs(s.folder)
		s.folder = ""
	}
}
