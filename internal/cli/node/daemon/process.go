package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
)

// A node holds a POSIX lock on a file in its directory until its process exits. The kernel names the
// lock's holder, so the PID cannot be stale or reused, as the one in a PID file can.

const (
	processFile = "process.json"
	// maxProcessFile bounds that file, whose report lists a limited number of CIDs.
	maxProcessFile = 1 << 20
)

// Process describes the process that runs a node.
type Process struct {
	PID         int           `json:"pid"`
	Host        string        `json:"host"`
	StopTimeout time.Duration `json:"stop_timeout"`
	Supervisor  *Supervisor   `json:"supervisor,omitempty"`
	// Program is the path of the executable, with which Python programs receive files if none is installed.
	Program string `json:"program,omitempty"`
	// Started is when the process began to run that program.
	Started time.Time `json:"started,omitzero"`
	// Restart is set once the program has adopted the scripts of an earlier one.
	Restart *api.Restart `json:"restart,omitempty"`
	// RestartFailure is set with Restart if the restart has fallen back, and says why.
	RestartFailure string `json:"restart_failure,omitempty"`
	// Joining is set while the node waits for a member to admit it.
	Joining *Joining `json:"joining,omitempty"`
	// Forwards are those that the node keeps open.
	Forwards []Forward `json:"forwards,omitempty"`
	// Stopping means that the handover has begun. Another signal would abort it.
	Stopping bool   `json:"stopping,omitempty"`
	Report   string `json:"report,omitempty"` // what the node printed about its handover
	Error    string `json:"error,omitempty"`  // why it did not stop cleanly
}

// processLock is the node's side of the process file. It is safe for concurrent use.
type processLock struct {
	// fd is never closed, because Stop takes the lock's release as the end of the process.
	fd    int
	mu    sync.Mutex
	state Process
}

// lockProcess locks the process file in dir and describes this process in it. The caller must have
// opened the node, so only a process that is exiting can still hold the lock.
func lockProcess(dir string, stopTimeout time.Duration) (*processLock, error) {
	path := filepath.Join(dir, processFile)
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	for began := time.Now(); ; time.Sleep(lockWait / 40) {
		err = unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
		held := errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES)
		switch {
		case err == nil:
			l := &processLock{fd: fd}
			host, _ := os.Hostname()      // Stop only compares it
			program, _ := os.Executable() // it is optional
			l.update(func(p *Process) {
				*p = Process{PID: os.Getpid(), Host: host, StopTimeout: stopTimeout, Supervisor: ownSupervisor(), Program: program}
				p.Started = time.Now()
			})
			return l, nil
		case !held:
			return nil, errors.Join(&fs.PathError{Op: "lock", Path: path, Err: err}, unix.Close(fd))
		case time.Since(began) >= lockWait:
			return nil, errors.Join(fmt.Errorf("%w: %s", node.ErrInUse, dir), unix.Close(fd))
		}
	}
}

// update changes the description. It ignores errors, because a node must run and stop on a full
// disk, and Stop needs only the lock.
func (l *processLock) update(change func(*Process)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.state)
	text, _ := json.Marshal(l.state)
	if _, err := unix.Pwrite(l.fd, text, 0); err == nil {
		_ = unix.Ftruncate(l.fd, int64(len(text)))
	}
}

// forwards returns the current states of the node's forwards.
func (l *processLock) forwards() []Forward {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.state.Forwards)
}

// Write adds to the report.
func (l *processLock) Write(text []byte) (int, error) {
	l.update(func(p *Process) { p.Report += string(text) })
	return len(text), nil
}

// lockHolder reports whether the process file is locked, and by which process. The PID is not
// positive if the holder is on another machine or in another PID namespace.
func lockHolder(f *os.File) (pid int, held bool, err error) {
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock); err != nil {
		return 0, false, fmt.Errorf("testing the lock of %s: %w", f.Name(), err)
	}
	return int(lock.Pid), lock.Type != unix.F_UNLCK, nil
}

// readProcess returns the description in the process file, or the zero value if it is unreadable.
func readProcess(f *os.File) Process {
	var p Process
	if json.NewDecoder(io.NewSectionReader(f, 0, maxProcessFile)).Decode(&p) != nil {
		return Process{}
	}
	return p
}

// Running returns the process that runs the node in dir, or nil if there is none. The node's own
// process must not call it, because closing the file would release its lock.
func Running(dir string) (*Process, error) {
	f, err := os.Open(filepath.Join(dir, processFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("finding the node's process: %w", err)
	}
	defer f.Close()
	pid, held, err := lockHolder(f)
	if !held {
		return nil, err
	}
	p := readProcess(f)
	p.PID = pid
	return &p, nil
}
