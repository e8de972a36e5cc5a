package dirsync

import "golang.org/x/sys/unix"

// isBeingWritten reports whether a process is known to have a file open for writing. Such a file refuses a lease.
func (d *Dir) isBeingWritten(name string) bool {
	f, err := d.root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close() // which ends the lease
	_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	return err == unix.EAGAIN
}
