package proc

import (
	"errors"
	"sync"

	"github.com/prometheus/procfs"
)

// mounted returns /proc. It checks only once that there is such a directory.
var mounted = sync.OnceValues(procfs.NewDefaultFS)

// Memory is the memory of the machine in bytes; see proc_meminfo(5).
type Memory struct {
	Total     int64
	Available int64 // without swapping; -1 if unknown
}

// MachineMemory returns the memory of the machine.
func MachineMemory() (Memory, error) {
	fs, err := mounted()
	if err != nil {
		return Memory{}, err
	}
	info, err := fs.Meminfo()
	if err != nil {
		return Memory{}, err
	}
	if info.MemTotalBytes == nil {
		return Memory{}, errors.New("/proc/meminfo has no MemTotal")
	}
	m := Memory{Total: int64(*info.MemTotalBytes), Available: -1}
	if info.MemAvailableBytes != nil {
		m.Available = int64(*info.MemAvailableBytes)
	}
	return m, nil
}

// read returns one of the files of a process.
func read[T any](pid int, file func(procfs.Proc) (T, error)) (content T, err error) {
	fs, err := mounted()
	if err != nil {
		return content, err
	}
	p, err := fs.Proc(pid)
	if err != nil {
		return content, err
	}
	return file(p)
}

// PSS returns the proportional set size of a process in bytes, or 0 if that is unknown; see
// proc_pid_smaps(5).
func PSS(pid int) int64 {
	maps, _ := read(pid, procfs.Proc.ProcSMapsRollup)
	return int64(maps.Pss)
}

// RSS returns the current and the peak resident size of a process in bytes, or 0 if they are unknown.
func RSS(pid int) (current, peak int64) {
	status, _ := read(pid, procfs.Proc.NewStatus)
	return int64(status.VmRSS), int64(status.VmHWM)
}

// IO returns the bytes that a process has read with system calls, and those that it has written to
// disk; see proc_pid_io(5).
func IO(pid int) (reads, diskWrites int64, err error) {
	counts, err := read(pid, procfs.Proc.IO)
	return int64(counts.RChar), int64(counts.WriteBytes), err
}
