package command

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/task/program"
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
		direct := c.printsDirectly() // first, so that the pipe has the output of a relay that has just exited
		for i := range c.outs {
			h.emptyPipe(c, i)
		}
		c.t.Flushed(program.Flushed{Whole: c.withholds == nil || !c.withholds(), Direct: direct})
	}
}

// printsDirectly reports whether every process has the script's own pipe as its standard output, or discards that. Any
// other pipe, terminal or file may lead to a process such as tee, which prints it later.
func (c *process) printsDirectly() bool {
	own, err := c.outs[0].Stat()
	if err != nil || c.terminal {
		return false
	}
	discard, _ := os.Stat(os.DevNull) // nil equals no file
	direct := false                   // without /proc, no process is found
	for _, p := range descendants() {
		out, err := os.Stat(proc.Path(p.PID, "fd/1"))
		switch {
		case errors.Is(err, fs.ErrNotExist), os.SameFile(out, discard): // it has exited, or prints nothing
		case os.SameFile(out, own):
			direct = true
		default:
			return false
		}
	}
	return direct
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
