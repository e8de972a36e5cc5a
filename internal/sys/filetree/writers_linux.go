package filetree

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// OpenForWriting reports whether any process has f open for writing. The kernel refuses a read lease
// on such a file. Known is false if the file system has no leases.
func OpenForWriting(f *os.File) (writing, known bool) {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing f ends the lease too
	}
	writing = errors.Is(err, unix.EAGAIN)
	return writing, err == nil || writing
}
