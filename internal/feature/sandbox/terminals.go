//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A command never opens a terminal of the machine. It has no controlling terminal unless it is given a new one,
// and with namespaces it creates terminals in a file system of its helper.

const (
	ownTerminal   = "/dev/tty" // leads to the controlling terminal of the process that opens it
	terminalsPath = "/dev/pts"
	// terminalOptions limits the terminals of a command, because the whole machine has about 4,000.
	terminalOptions = "newinstance,ptmxmode=0666,mode=0600,max=256"
)

// leaveTerminal gives up the controlling terminal that this process has inherited from the node. A new session
// would do that too, but may get a share of the processors that ignores its low priority; see sched(7).
func leaveTerminal() error {
	fd, err := unix.Open(ownTerminal, unix.O_RDONLY|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	switch err {
	case nil:
	case unix.ENXIO, unix.ENOENT, unix.EACCES, unix.EPERM, unix.EIO: // commands cannot open it either
		return nil
	default:
		return err
	}
	defer unix.Close(fd)
	return unix.IoctlSetInt(fd, unix.TIOCNOTTY, 0)
}

// mountTerminals mounts a new file system for terminals below dir. It returns the path, or "" if the system
// does not allow that.
func mountTerminals(dir string) string {
	path := filepath.Join(dir, "pts")
	if os.Mkdir(path, 0o700) != nil {
		return ""
	}
	if unix.Mount("devpts", path, "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, terminalOptions) != nil {
		return ""
	}
	return path
}

// terminalPaths returns the paths at or below which commands may open terminals.
func (h *Helper) terminalPaths() []string {
	if h.terminals == "" {
		return []string{ownTerminal}
	}
	return []string{ownTerminal, h.terminals}
}

// AmongTerminals calls f where /dev/ptmx creates a terminal for the command. Without namespaces, that is one of
// the machine's, which the command can use only through the descriptors that it inherits and as /dev/tty.
func (b *Box) AmongTerminals(f func() error) error {
	if b.view == nil {
		return f()
	}
	return afterSetUp(b.restrict, f)
}
