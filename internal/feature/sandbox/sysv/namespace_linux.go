package sysv

import (
	"io"
	"math"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// The columns of the tables in /proc/sysvipc.
const (
	attachesColumn   = 6
	residentColumn   = 14
	semaphoresColumn = 3
)

// semaphoreSize is the kernel's memory for one semaphore, which fills a cache line.
const semaphoreSize = 64

// Namespace is an IPC namespace. Its objects exist until it is closed and its last process has exited.
type Namespace struct {
	handle *os.File
	// These tables describe the namespace in which they were opened.
	segments, semaphores *os.File
}

// Unshare moves the calling thread, which must be locked, to a new namespace.
func Unshare() (*Namespace, error) {
	if err := unix.Unshare(unix.CLONE_NEWIPC); err != nil {
		return nil, os.NewSyscallError("unshare", err)
	}
	n := &Namespace{}
	var err error
	n.handle, err = os.Open("/proc/thread-self/ns/ipc")
	if err == nil {
		n.segments, err = os.Open("/proc/sysvipc/shm")
	}
	if err == nil {
		n.semaphores, err = os.Open("/proc/sysvipc/sem")
	}
	if err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// Enter moves the calling thread, which must be locked, to the namespace.
func (n *Namespace) Enter() error {
	return os.NewSyscallError("setns", unix.Setns(int(n.handle.Fd()), unix.CLONE_NEWIPC))
}

// IsEmpty reports whether the namespace is known to have no segment and no semaphore.
func (n *Namespace) IsEmpty() bool {
	for _, table := range []*os.File{n.segments, n.semaphores} {
		if rows, err := readRows(table); err != nil || len(rows) > 0 {
			return false
		}
	}
	return true
}

// Memory returns the resident bytes of the segments that a process has attached, and those of all other objects.
func (n *Namespace) Memory() (attached, apart int64) {
	segments, _ := readRows(n.segments) // it fails only after Close
	for _, segment := range segments {
		if segment.number(attachesColumn) > 0 {
			attached += segment.number(residentColumn)
		} else {
			apart += segment.number(residentColumn)
		}
	}
	sets, _ := readRows(n.semaphores)
	for _, set := range sets {
		apart += set.number(semaphoresColumn) * semaphoreSize
	}
	return attached, apart
}

// Close releases the namespace.
func (n *Namespace) Close() {
	for _, f := range []*os.File{n.handle, n.segments, n.semaphores} {
		_ = f.Close() // it fails for those that are missing
	}
}

type row []string

func (r row) number(column int) int64 {
	if column >= len(r) {
		return 0
	}
	value, _ := strconv.ParseInt(r[column], 10, 64)
	return value
}

// readRows returns the rows below a table's heading.
func readRows(table *os.File) (rows []row, err error) {
	text, err := io.ReadAll(io.NewSectionReader(table, 0, math.MaxInt64))
	_, body, _ := strings.Cut(string(text), "\n")
	for line := range strings.Lines(body) {
		rows = append(rows, strings.Fields(line))
	}
	return rows, err
}
