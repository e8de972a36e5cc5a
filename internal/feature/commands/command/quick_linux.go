package command

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// newPipe returns a pipe in blocking mode. It takes a third of the system calls of os.Pipe, which
// registers both ends with the runtime's poller.
func newPipe() (r, w *os.File, err error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
		return nil, nil, os.NewSyscallError("pipe2", err)
	}
	return os.NewFile(uintptr(fds[0]), "|0"), os.NewFile(uintptr(fds[1]), "|1"), nil
}

// finishQuickly copies a command's output on the calling goroutine, and reports whether the command
// exited and closed its output by the deadline. Most short commands end here, before they need any
// goroutine or timer. Otherwise the caller continues to copy.
func (h *handler) finishQuickly(c *process, deadline time.Time) (ended bool) {
	// Without a pidfd, which Linux 5.4 can wait for, the function is not called.
	_ = c.cmd.Process.WithHandle(func(pidfd uintptr) {
		const exit, closed = 2, -1 // the index of the pidfd, and a descriptor that poll ignores
		fds := []unix.PollFd{
			{Fd: int32(c.outs[0].Fd()), Events: unix.POLLIN},
			{Fd: int32(c.outs[1].Fd()), Events: unix.POLLIN},
			exit: {Fd: int32(pidfd), Events: unix.POLLIN},
		}
		for slices.ContainsFunc(fds, func(fd unix.PollFd) bool { return fd.Fd != closed }) {
			wait := time.Until(deadline).Milliseconds()
			if wait <= 0 || lifetime.IsClosed(c.full) {
				return
			}
			if fds[exit].Fd == closed {
				wait = 0 // any further output comes from background processes
			}
			switch n, err := unix.Poll(fds, int(wait)); {
			case err == unix.EINTR:
				continue
			case err != nil || n == 0:
				return
			}
			for i, fd := range fds {
				if fd.Revents == 0 {
					continue
				}
				more := false
				if i != exit && fd.Revents&unix.POLLIN != 0 {
					_, more = h.copyChunk(c, i)
				}
				if !more {
					fds[i].Fd = closed
				}
			}
		}
		ended = !lifetime.IsClosed(c.full)
	})
	return ended
}
