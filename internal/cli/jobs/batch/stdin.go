package batch

import (
	"context"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// Without --stdin, submit never reads its standard input, because scripts call it in loops over that input.

// inputPoll is how often a read of standard input checks for an interrupt, in milliseconds.
const inputPoll = 100

// inputReader reads a file until its context is done. It prompts on a terminal.
type inputReader struct {
	ctx      context.Context // Read cannot take one
	in       *os.File
	stderr   io.Writer
	hasBegun bool
}

func (r *inputReader) Read(p []byte) (int, error) {
	if !r.hasBegun && term.IsTerminal(int(r.in.Fd())) {
		fmt.Fprintln(r.stderr, "meshnode: reading the job's standard input; end it with Ctrl-D")
	}
	r.hasBegun = true
	for r.ctx.Err() == nil {
		if poll(r.in, inputPoll) != 0 {
			return r.in.Read(p)
		}
	}
	return 0, context.Cause(r.ctx)
}

// poll returns the events of a file that is to be read, or 0 after a timeout in milliseconds.
func poll(f *os.File, timeout int) int16 {
	waited := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
	_, _ = unix.Poll(waited, timeout) // an interrupted call has no events
	return waited[0].Revents
}

// warnUnread warns if standard input is a file or a pipe that has data, and reports whether it did. It reads nothing.
func warnUnread(in *os.File, stderr io.Writer) bool {
	if !hasData(in) {
		return false
	}
	fmt.Fprintln(stderr, "meshnode: warning: the job does not get standard input; add --stdin to send it, or </dev/null if the job needs none")
	return true
}

func hasData(in *os.File) bool {
	info, err := in.Stat()
	switch {
	case err != nil:
		return false
	case info.Mode().IsRegular():
		offset, err := in.Seek(0, io.SeekCurrent)
		return err == nil && offset < info.Size()
	case info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0:
		waiting, err := unix.IoctlGetInt(int(in.Fd()), countUnread)
		return err == nil && waiting > 0
	}
	return false
}
