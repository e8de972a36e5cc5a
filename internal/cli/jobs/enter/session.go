package enter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// signalGrace is how long a command may take to exit after a signal was passed on to it.
const signalGrace = shellcmd.ScriptGrace

// redrawPause is how long a remote terminal keeps a wrong size, so that its program notices the change.
const redrawPause = 100 * time.Millisecond

// Ways in which a session ends without an exit status.
var (
	ErrLost = errors.New("the session was cut off: its task has ended, or the connection to it was lost")
	ErrLeft = errors.New("left the session")
)

// Request describes a session.
type Request struct {
	Command  string // shell code; the default is a shell
	Terminal bool   // run it on a terminal
	Opens    bool   // start the shell of a new job; see sshclient.OpenShell
	// Env has variables in addition to the task's.
	Env map[string]string

	Stdin          *os.File
	Stdout, Stderr io.Writer
}

// Session is a command or a shell in a running task.
type Session struct {
	Request
	remote         *ssh.Session
	stdin          io.WriteCloser
	stdout, stderr io.Reader
	closed         <-chan struct{}
	hangUp         func() // ends the connection without waiting for the other side
	outage         outage
	resumed        chan struct{} // signaled after an outage
}

// Open starts a session. The context bounds only the start. The caller must call Run.
func Open(ctx context.Context, c *localapi.Client, task api.RunningTask, r Request) (*Session, error) {
	if task.PortOnly {
		return nil, cause.WithHint(fmt.Errorf("%w: job %s shares only its port with this member", api.ErrNoAccess, task.Job),
			"a job shares its shell only if it is submitted with --share-shell; reach the port with: meshnode forward "+task.Job.String())
	}
	connected, hangUp := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, hangUp)()
	s := &Session{Request: r, closed: connected.Done(), hangUp: hangUp, resumed: make(chan struct{}, 1)}
	s.outage.note = sessionNotes(r)
	stream, err := c.OpenSSH(connected, task.Ref())
	if err == nil {
		err = s.start(stream)
	}
	if err != nil {
		hangUp()
		return nil, explain(ctx, err)
	}
	return s, nil
}

// OpenOn is like Open for a connection that the caller has made. Run closes it.
func OpenOn(client *ssh.Client, r Request) (*Session, error) {
	closed := make(chan struct{})
	hangUp := func() {
		close(closed)
		client.Close()
	}
	s := &Session{Request: r, closed: closed, hangUp: sync.OnceFunc(hangUp)}
	return s, s.startOn(client)
}

func (s *Session) start(stream io.ReadWriteCloser) error {
	client, err := sshclient.NewWatched(stream, s.observe)
	if err != nil {
		return err
	}
	return s.startOn(client)
}

func (s *Session) startOn(client *ssh.Client) (err error) {
	if s.remote, err = client.NewSession(); err != nil {
		return fmt.Errorf("opening a session: %w", err)
	}
	for name, value := range s.Env {
		if err := s.remote.Setenv(name, value); err != nil {
			return fmt.Errorf("setting %s: %w", name, err)
		}
	}
	// These fail only after the start.
	s.stdin, _ = s.remote.StdinPipe()
	s.stdout, _ = s.remote.StdoutPipe()
	s.stderr, _ = s.remote.StderrPipe()
	if s.Terminal {
		rows, columns := windowSize(s.Stdin)
		if err := s.remote.RequestPty(TerminalType(), rows, columns, nil); err != nil {
			return fmt.Errorf("requesting a terminal: %w", err)
		}
	}
	if s.Opens {
		if _, err := s.remote.SendRequest(sshclient.OpenShell, false, nil); err != nil {
			return fmt.Errorf("opening the shell: %w", err)
		}
	}
	if s.Command == "" {
		err = s.remote.Shell()
	} else {
		err = s.remote.Start(s.Command)
	}
	if err != nil {
		return fmt.Errorf("starting the session: %w", err)
	}
	return nil
}

func (s *Session) observe(interrupted bool) {
	if s.outage.observe(interrupted) && !interrupted {
		lifetime.Signal(s.resumed)
	}
}

// ending is how a session ended.
type ending struct {
	status int
	err    error
}

// Run connects the session to the local streams, and returns its exit status. The local terminal has its
// former mode when Run returns.
//
// If the local terminal is in raw mode, keys such as Ctrl-C go to the remote one, and the end of ctx leaves the
// session. Otherwise the signal that ended ctx is passed on to the command. A read of Stdin may outlast Run.
func (s *Session) Run(ctx context.Context) (status int, err error) {
	defer s.hangUp()
	fatal := make(chan os.Signal, 1) // by default, these would kill the process in raw mode
	signal.Notify(fatal, syscall.SIGQUIT)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the write fails instead
	defer signal.Reset(syscall.SIGQUIT, syscall.SIGPIPE)

	ended := make(chan ending, 4) // one for each sender: the input, two outputs and the exit status
	raw := s.Terminal && render.IsTerminal(s.Stdin)
	if raw {
		restore, err := makeRaw(s.Stdin)
		if err != nil {
			return 0, err
		}
		defer restore()
		go func() { ended <- ending{err: sendKeys(s.stdin, s.Stdin)} }()
		go s.followWindow()
	} else {
		go s.sendInput(ended)
	}
	go s.receive(ended)

	interrupted := ctx.Done()
	var gaveUp <-chan time.Time
	for {
		select {
		case end := <-ended:
			return end.status, end.err
		case sig := <-fatal:
			return 0, &clierr.SignalError{Signal: sig.(syscall.Signal)}
		case <-gaveUp:
			return 0, context.Cause(ctx)
		case <-interrupted:
			var cause *clierr.SignalError
			if raw || !errors.As(context.Cause(ctx), &cause) {
				return 0, context.Cause(ctx)
			}
			go s.pass(cause.Signal)
			interrupted = nil
			gaveUp = time.After(signalGrace)
		}
	}
}

// pass sends SIGINT or SIGTERM to the command.
func (s *Session) pass(sig syscall.Signal) {
	name := ssh.SIGTERM
	if sig == syscall.SIGINT {
		name = ssh.SIGINT
	}
	_ = s.remote.Signal(name) // receive reports a lost connection
}

// sendInput copies the input to the command, and then half-closes it. A command need not read it all.
func (s *Session) sendInput(ended chan<- ending) {
	_, err := io.Copy(s.stdin, s.Stdin)
	var unreadable *os.PathError
	if errors.As(err, &unreadable) && unreadable.Op == "read" { // the command must not take a part for the whole
		ended <- ending{err: err}
		return
	}
	_ = s.stdin.Close() // receive reports a lost connection
}

// receive copies the command's output, and then sends its exit status.
func (s *Session) receive(ended chan<- ending) {
	var copying sync.WaitGroup
	copyOutput := func(to io.Writer, from io.Reader) {
		_, err := io.Copy(to, from)
		if errors.Is(err, syscall.EPIPE) {
			err = clierr.Printed(&clierr.SignalError{Signal: syscall.SIGPIPE})
		}
		if err != nil {
			ended <- ending{err: err}
		}
	}
	copying.Go(func() { copyOutput(s.Stdout, s.stdout) })
	copying.Go(func() { copyOutput(s.Stderr, s.stderr) })
	copying.Wait()
	var exit *ssh.ExitError
	switch err := s.remote.Wait(); {
	case err == nil:
		ended <- ending{}
	case errors.As(err, &exit):
		ended <- ending{status: exit.ExitStatus()}
	default:
		ended <- ending{err: ErrLost}
	}
}

// followWindow passes on the size of the local terminal until the connection ends.
func (s *Session) followWindow() {
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)
	for {
		if err := s.remote.WindowChange(windowSize(s.Stdin)); err != nil {
			return
		}
		select {
		case <-resized:
		case <-s.resumed:
			s.provokeRedraw()
		case <-s.closed:
			return
		}
	}
}

// provokeRedraw narrows the remote terminal for a moment, which makes an editor paint over the notes of an
// outage. The caller must restore the size.
func (s *Session) provokeRedraw() {
	rows, columns := windowSize(s.Stdin)
	_ = s.remote.WindowChange(rows, max(1, columns-1)) // receive reports a lost connection
	time.Sleep(redrawPause)
}
