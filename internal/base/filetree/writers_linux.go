package filetree

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// OpenForWriting reports whether any process has f open for writing. The kernel refuses a read lease
// on such a file. Known is false if the file system has no leases, or refuses them for other reasons too.
func OpenForWriting(f *os.File) (writing, known bool) { return kernelLeases.openForWriting(f) }

var kernelLeases = leases{try: tryLease}

// leases finds writers through read leases. It is safe for concurrent use.
type leases struct {
	try      func(*os.File) error
	reliable sync.Map // the devices that have passed refusesIdleFile
}

func tryLease(f *os.File) error {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing f ends the lease too
	}
	return err
}

func (l *leases) openForWriting(f *os.File) (writing, known bool) {
	err := l.try(f)
	writing = errors.Is(err, unix.EAGAIN) && l.refusesOnlyWritten(f)
	return writing, err == nil || writing
}

// refusesOnlyWritten reports whether the file system of f refuses a lease only because of a writer.
func (l *leases) refusesOnlyWritten(f *os.File) bool {
	var system unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &system) != nil || needsDelegation(uint32(system.Type)) {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}

	device := StampOf(info).Device
	if _, passed := l.reliable.Load(device); passed {
		return true
	}
	if l.refusesIdleFile(filepath.Dir(f.Name())) {
		return false
	}
	l.reliable.Store(device, true)
	return true
}

// needsDelegation reports whether a type of file system refuses a lease unless its server has delegated the file.
// A server decides that for each file, so no other file can show it.
func needsDelegation(systemType uint32) bool {
	switch systemType {
	case unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return true
	}
	return false
}

// refusesIdleFile reports whether a file in dir gets no lease although it certainly has no writer. It reports false
// if it cannot create one. That file has no name, so the directory does not change.
func (l *leases) refusesIdleFile(dir string) bool {
	idle, err := openUnnamed(dir)
	if err != nil {
		return false
	}
	defer idle.Close()
	return errors.Is(l.try(idle), unix.EAGAIN)
}

// openUnnamed returns a new file that is open only for reading.
func openUnnamed(dir string) (*os.File, error) {
	syscall.ForkLock.RLock() // a child would be a writer until its exec
	defer syscall.ForkLock.RUnlock()
	writer, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	defer unix.Close(writer)
	return os.Open("/proc/self/fd/" + strconv.Itoa(writer))
}
