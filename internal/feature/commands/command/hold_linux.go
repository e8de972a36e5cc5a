package command

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// hasUnread reports whether a path leads to a pipe that holds data. It opens no other kind of file, which a script
// may have put there meanwhile.
func hasUnread(path string) bool {
	file, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(file)
	var st unix.Stat_t
	if unix.Fstat(file, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFIFO {
		return false
	}

	pipe, err := unix.Open(fmt.Sprint("/proc/self/fd/", file), unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(pipe)
	unread, err := unix.IoctlGetUint32(pipe, unix.TIOCINQ)
	return err == nil && unread > 0
}
