//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// maxAncestors limits the depth of a command's process tree that the supervisor follows.
const maxAncestors = 1024

// exitWait is how long kill waits for a child to exit.
const exitWait = 200 * time.Millisecond

var terminating = []unix.Signal{unix.SIGKILL, unix.SIGTERM, unix.SIGINT, unix.SIGHUP}

// kill answers kill(2). A signal interrupts a call that the supervisor has not received yet, and
// dash does not restart it. In "kill $a $b", the SIGCHLD for one child would often save the next, so
// the supervisor terminates a child itself and answers once it has exited.
func (s *supervisor) kill(c *call) error {
	pid := c.int(0)
	parent, err := proc.StatusField(pid, "PPid")
	if err != nil || parent != int(c.thread) || !slices.Contains(terminating, unix.Signal(c.int(1))) {
		return checkTarget(pid)
	}
	return s.later(c, terminateChild)
}

func terminateChild(c *call) error {
	pidfd, err := unix.PidfdOpen(c.int(0), 0)
	if err != nil {
		return checkProcess(c.int(0))
	}
	defer unix.Close(pidfd)
	if err := checkProcess(c.int(0)); err != errContinue { // the ID may have been reused
		return err
	}
	if err := unix.PidfdSendSignal(pidfd, unix.Signal(c.int(1)), nil, 0); err != nil {
		return err
	}
	exited := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
	for timeout := unix.NsecToTimespec(exitWait.Nanoseconds()); ; { // the kernel counts it down
		if _, err := unix.Ppoll(exited, &timeout, nil); err != unix.EINTR {
			return nil
		}
	}
}

// checkTarget permits a signal to the command's own processes. The target is given as to kill(2).
func checkTarget(pid int) error {
	switch {
	case pid == -1: // every process of the user
		return unix.EPERM
	case pid < 0:
		return checkGroup(-pid)
	}
	return checkProcess(pid)
}

// checkProcess permits a call if a process or thread belongs to the command. The ID 0 means the
// caller or its group.
func checkProcess(pid int) error {
	if pid == 0 {
		return errContinue
	}
	// An ancestor that exits breaks the chain, and its children move to the helper.
	for range 3 {
		if _, err := proc.StatusField(pid, "PPid"); err != nil {
			return unix.ESRCH
		}
		if own, err := descendsFromHelper(pid); err == nil && own {
			return errContinue
		} else if err == nil {
			break
		}
	}
	return unix.EPERM
}

func descendsFromHelper(pid int) (own bool, err error) {
	for range maxAncestors {
		if pid, err = proc.StatusField(pid, "PPid"); err != nil || pid == 0 {
			return false, err
		}
		if pid == os.Getpid() {
			return true, nil
		}
	}
	return false, nil
}

// checkGroup permits a call if a process group belongs to the command. The command cannot join
// other groups, so one member decides.
func checkGroup(group int) error {
	if group <= 0 {
		return unix.EINVAL
	}
	if err := checkProcess(group); err != unix.ESRCH {
		return err
	}
	for _, pid := range proc.PIDs() { // the group may have outlived its leader
		if g, err := unix.Getpgid(pid); err == nil && g == group {
			if err := checkProcess(pid); err != unix.ESRCH {
				return err
			}
		}
	}
	return unix.ESRCH
}

// processOf returns the process that a thread belongs to.
func processOf(thread int) (int, error) { return proc.StatusField(thread, "Tgid") }
