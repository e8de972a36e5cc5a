package command

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// The node saves a script's output with each checkpoint, and first has the child empty the script's pipes; see
// subprocess.Flush. A chunk of a script's output is therefore read and written under process.copying, and no
// read blocks under that lock.

// maxPipe is the capacity that a process without privileges can give a pipe; see pipe-max-size in pipe(7). A flush
// reads no more, so that it ends even if the script never stops printing.
const maxPipe = 1 << 20

// copyScriptOutput copies c.outs[i] to its end, in turn with flushes.
func (h *handler) copyScriptOutput(c *process, i int) {
	for more := true; more; {
		awaitReadable(c.outs[i], forever)
		_, more = h.copyWaiting(c, i)
	}
}

// copyWaiting is like copyChunk, but copies nothing if the pipe is empty.
func (h *handler) copyWaiting(c *process, i int) (n int, more bool) {
	c.copying[i].Lock()
	defer c.copying[i].Unlock()
	if !awaitReadable(c.outs[i], 0) {
		return 0, true
	}
	return h.copyChunk(c, i)
}

// serveFlushes answers the node's flushes until the command is over.
func (h *handler) serveFlushes(c *process) {
	for {
		select {
		case <-c.over:
			return
		case <-c.t.Flushes():
		}
		for i := range c.outs {
			h.emptyPipe(c, i)
		}
		c.t.Flushed(c.withholds == nil || !c.withholds())
	}
}

// emptyPipe copies at least what c.outs[i] holds now.
func (h *handler) emptyPipe(c *process, i int) {
	for copied := 0; copied < maxPipe; {
		n, _ := h.copyWaiting(c, i)
		if n == 0 {
			return
		}
		copied += n
	}
}

// forever is the timeout with which poll(2) waits without a limit.
const forever = -time.Millisecond

// awaitReadable reports whether a read of a pipe returns at once, with data, at its end or with an error.
func awaitReadable(pipe *os.File, timeout time.Duration) (readable bool) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return true
	}
	err = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := 0, error(unix.EINTR)
		for err == unix.EINTR {
			n, err = unix.Poll(fds, int(timeout.Milliseconds()))
		}
		readable = n != 0
	})
	return readable || err != nil
}
