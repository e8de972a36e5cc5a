package attach

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

// maxPendingDials limits the descriptors that a burst of connections takes in the child. Further dials wait.
const maxPendingDials = 32

// Task is the node's handle on a running command.
type Task struct {
	connect func(*os.File) error
	done    <-chan struct{}
	dials   chan struct{} // one token for each pending dial

	simulated bool // see Config.AnnounceSimulated
}

// Connect is like Dial, for callers that need no TCP connection. The port of a simulated command accepts every
// connection, and closes it at once.
func (t *Task) Connect(ctx context.Context, port int) (net.Conn, error) {
	if t.simulated {
		ours, theirs := net.Pipe()
		return ours, theirs.Close()
	}
	conn, err := t.Dial(ctx, port)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// Done returns a channel that is closed when the command's run is over.
func (t *Task) Done() <-chan struct{} { return t.done }

// Dial connects to a port on a loopback address, if one of the command's processes listens there.
func (t *Task) Dial(ctx context.Context, port int) (*net.TCPConn, error) {
	if port < 1 || port > math.MaxUint16 {
		return nil, fmt.Errorf("the port must be from 1 to %d, but is %d", math.MaxUint16, port)
	}
	select {
	case t.dials <- struct{}{}:
		defer func() { <-t.dials }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var files [1]*os.File
	socket, _, err := t.ask(ctx, request{Port: port}, files[:])
	if err != nil {
		return nil, err
	}
	socket.Close()
	defer files[0].Close() // the connection has a copy
	conn, err := net.FileConn(files[0])
	if err != nil {
		return nil, err
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil, errors.Join(errors.New("the subprocess sent no TCP connection"), conn.Close())
	}
	return tcp, nil
}

// Start starts a session, which outlives ctx. The caller must close it.
func (t *Task) Start(ctx context.Context, r Request) (*Session, error) {
	s := &Session{}
	var err error
	if s.socket, _, err = t.ask(ctx, request{Session: r}, s.streams[:]); err != nil {
		return nil, err
	}
	s.Stdin, s.Stdout, s.Stderr = s.streams[0], s.streams[1], s.streams[2]
	return s, nil
}

// ask sends a request, and fills files with the answer. Unless it fails, the caller must close them and the socket.
func (t *Task) ask(ctx context.Context, r request, files []*os.File) (fdsocket.Socket, reply, error) {
	socket, theirs, err := fdsocket.Pair()
	if err != nil {
		return socket, reply{}, err
	}
	err = t.connect(theirs)
	theirs.Close()
	if err != nil {
		socket.Close()
		return socket, reply{}, t.explain(err)
	}
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	answer, err := t.exchange(socket, r, files)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		socket.Close()
		for _, f := range files {
			f.Close() // fails for those that are missing
		}
	}
	return socket, answer, err
}

func (t *Task) exchange(socket fdsocket.Socket, r request, files []*os.File) (answer reply, err error) {
	err = send(socket, r)
	if err == nil {
		err = receive(socket, &answer)
	}
	if err == nil && answer.Failure != "" {
		return answer, answer.err()
	}
	for i := 0; i < len(files) && err == nil; i++ {
		files[i], err = socket.Receive()
	}
	return answer, t.explain(err)
}

// explain returns ErrEnded if a request has failed because the child is gone.
func (t *Task) explain(err error) error {
	if err == nil {
		return nil
	}
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
	if hungUp || lifetime.IsClosed(t.done) {
		return ErrEnded
	}
	return fmt.Errorf("asking the task's subprocess: %w", err)
}

// Session is a process that runs beside a command, or a visit to the command's terminal.
type Session struct {
	// Closing Stdin ends the input of a session with pipes. With a terminal, Stderr is empty.
	Stdin          io.WriteCloser
	Stdout, Stderr io.Reader

	socket  fdsocket.Socket
	streams streams
}

// Resize changes the size of the session's terminal, if it has one.
func (s *Session) Resize(size Size) error { return send(s.socket, control{Size: size}) }

// Signal signals the process group of the session's first process.
func (s *Session) Signal(signal syscall.Signal) error { return send(s.socket, control{Signal: signal}) }

// CloseStdout closes the reading end of the session's standard output.
func (s *Session) CloseStdout() error { return s.streams[1].Close() }

// Wait waits until the session's first process has exited, and may be called once. Its output may not have been
// read by then. The error is ErrEnded or ErrReplaced, or net.ErrClosed after Close.
func (s *Session) Wait() (Exit, error) {
	var end reply
	if err := receive(s.socket, &end); errors.Is(err, net.ErrClosed) {
		return Exit{}, err
	} else if err != nil {
		return Exit{}, ErrEnded
	}
	return end.Exit, end.err()
}

// Close releases the session. If its first process still runs, its processes get SIGHUP. A kept shell keeps running.
func (s *Session) Close() error {
	s.socket.Close() // fails only if it is closed
	s.streams.close()
	return nil
}
