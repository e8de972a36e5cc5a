package subprocess

import (
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
)

// feed sends the program as much input as it consumes, and then the end of input. It reports
// whether the end was sent.
func (t *running) feed() bool {
	select {
	case <-t.started:
	case <-t.done:
	}
	switch {
	case t.begun.IsZero():
	case t.plan.Input == InputPipe:
		t.fillPipe()
	case t.run.In != nil:
		t.sendFrames(t.child.unsent)
	}
	return t.child.Send(frameInputEnd, nil) == nil
}

// fillPipe writes the input to a command. It receives the pipe even if the command has exited,
// because the next command's pipe is queued after it.
func (t *running) fillPipe() {
	pipe, err := t.child.fds.Receive()
	if err != nil {
		t.stop(Errorf(protocol.FailHost, "opening the command's standard input: %v", err))
		return
	}
	defer pipe.Close()
	if t.run.In == nil {
		return
	}
	go func() { // a process that could not be killed may hold the other end
		select {
		case <-t.done:
		case <-t.stopped:
		}
		pipe.Close()
	}()
	stdin := stream.Func(func(p []byte) (int, error) {
		n, err := pipe.Write(p)
		if errors.Is(err, syscall.EPIPE) || errors.Is(err, os.ErrClosed) {
			err = errInputClosed
		}
		return n, err
	})
	if _, err := io.Copy(stdin, t.run.In); err != nil && !errors.Is(err, errInputClosed) {
		t.stop(err)
	}
}

// errInputClosed means that a command has exited or closed its standard input, which is not a failure.
var errInputClosed = errors.New("the command has closed its input")

// sendFrames sends the input in frames, for tasks whose input the child reads itself.
func (t *running) sendFrames(buf []byte) {
	for {
		select {
		case <-t.credits:
		case <-t.done:
			return
		case <-t.stopped:
			return
		}
		n, err := t.run.In.Read(buf)
		if n > 0 && t.child.Send(frameInput, buf[:n]) != nil {
			return // listen reports the reason
		}
		if n == 0 && err == nil {
			t.credit()
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				t.stop(err)
			}
			return
		}
	}
}

// credit allows one more input frame. It ignores credits beyond the window.
func (t *running) credit() { lifetime.Signal(t.credits) }
