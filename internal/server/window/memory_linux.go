package window

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// seals leave the mapping of newMemory as the only way to change the memory. They belong to the file, so they
// also hold for a descriptor that was reopened through /proc, whatever the file's mode is.
const seals = unix.F_SEAL_FUTURE_WRITE | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_SEAL

// memory is a sealed file that no disk backs, and this process's writable mapping of it.
type memory struct {
	file      *os.File
	bytes     []byte
	allocated bool
}

func newMemory() (*memory, error) {
	const name = "meshnode-window"
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, err
	}
	m := &memory{file: os.NewFile(uintptr(fd), name)}
	err = m.file.Truncate(memorySize)
	if err == nil {
		m.bytes, err = unix.Mmap(fd, 0, memorySize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, seals)
	}
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// checkAllocated fails until the reader has allocated all pages. A page is charged to the process that
// allocates it. A task could otherwise pile up windows beyond its memory limit, at the node's expense.
func (m *memory) checkAllocated() error {
	if m.allocated {
		return nil
	}
	const blockSize = 512 // the unit of Stat_t.Blocks
	var st unix.Stat_t
	if err := unix.Fstat(int(m.file.Fd()), &st); err != nil {
		return err
	}
	if m.allocated = st.Blocks*blockSize >= memorySize; !m.allocated {
		return errors.New("the shared memory is not allocated; call fallocate on all of it first")
	}
	return nil
}

// close may be called twice.
func (m *memory) close() {
	if m.bytes != nil {
		_ = unix.Munmap(m.bytes) // fails only for memory that is not mapped
		m.bytes = nil
	}
	_ = m.file.Close() // nothing is flushed
}
