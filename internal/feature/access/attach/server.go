package attach

import (
	"context"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

// Host starts processes beside a command.
type Host interface {
	// Command returns a process with the command's directory and variables, and with a SysProcAttr. Unless it is
	// bare, the job's launcher prepares its environment.
	Command(args []string, bare bool) *exec.Cmd
	// Shell returns the path of bash where the command runs, or else that of sh. It is never started as a login
	// shell, whose profile would replace the PATH of the task's environment.
	Shell() string
	// Start starts cmd with the command's confinement. The calling thread must live until wait has returned,
	// which sets cmd.ProcessState.
	Start(cmd *exec.Cmd) (wait func(), err error)
	// AmongTerminals calls f where a new terminal is one of the command's.
	AmongTerminals(f func() error) error
}

// Server answers the node's requests in the child that runs a command. All descendants of that child must belong
// to the command. Close and Settle do nothing on a nil Server.
type Server struct {
	host   Host
	dialer dialer
	shell  *KeptShell // may be nil

	ctx    context.Context // ends with Close, which interrupts dials
	cancel context.CancelFunc
	starts sync.WaitGroup // the sessions that may still use the host

	mu       sync.Mutex // orders the cancellation of ctx with the changes to starts and sessions
	sessions map[*process]bool
	used     bool // a session has been admitted
}

// NewServer returns a server for a command. The shell is nil unless the command has a terminal.
func NewServer(host Host, network Network, shell *KeptShell) *Server {
	ctx, cancel := context.WithCancel(context.Background())
	return &Server{host: host, dialer: dialer{Network: network}, shell: shell, ctx: ctx, cancel: cancel, sessions: map[*process]bool{}}
}

// Accept takes ownership of a request's socket. The goroutine that serves it ends once the node has closed its end.
func (s *Server) Accept(f *os.File) {
	go func() {
		socket, err := fdsocket.Open(f)
		if err != nil {
			return
		}
		defer socket.Close()
		if err := s.serve(socket); err != nil {
			_ = send(socket, failure(err)) // the node may have given up
		}
	}()
}

// serve returns an error only if it has sent no reply.
func (s *Server) serve(socket fdsocket.Socket) error {
	var r request
	if err := receive(socket, &r); err != nil {
		return err
	}
	switch {
	case s.ctx.Err() != nil:
		return ErrEnded
	case r.ListPorts:
		return s.servePorts(socket)
	case r.Port != 0:
		return s.serveDial(socket, r.Port)
	case r.Session.Kind != Shell:
		return s.serveSession(socket, r.Session)
	case s.shell == nil:
		return ErrNoShell
	}
	return s.shell.serve(socket, r.Session)
}

func (s *Server) serveDial(socket fdsocket.Socket, port int) error {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	go func() {
		defer cancel()
		_, _ = socket.Read(make([]byte, 1)) // returns when either end is closed
	}()
	conn, err := s.dialer.dial(ctx, port)
	if err != nil && s.ctx.Err() != nil {
		return ErrEnded
	} else if err != nil {
		return err
	}
	defer conn.Close()
	grant(socket, conn)
	return nil
}

// grant answers a request with descriptors. If that fails, it closes the socket, as if the node had hung up.
func grant[File syscall.Conn](socket fdsocket.Socket, files ...File) {
	err := send(socket, reply{})
	for i := 0; i < len(files) && err == nil; i++ {
		err = socket.Send(files[i])
	}
	if err != nil {
		socket.Close()
	}
}

// admit counts a session. Unless it fails, the caller must call s.starts.Done and later dismiss.
func (s *Server) admit(p *process) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return ErrEnded
	}
	if len(s.sessions) >= MaxSessions {
		return ErrTooMany
	}
	s.sessions[p] = true
	s.used = true
	s.starts.Add(1)
	return nil
}

func (s *Server) dismiss(p *process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, p)
}

// Close refuses further requests and kills the sessions, without waiting for them.
func (s *Server) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel()
	for p := range s.sessions {
		p.signalAll(syscall.SIGKILL)
	}
}

// Settle follows Close, and waits until no session uses the host any more. It reports whether there was any session,
// because one that was just starting may have left processes since.
func (s *Server) Settle() (used bool) {
	if s == nil {
		return false
	}
	s.starts.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}
