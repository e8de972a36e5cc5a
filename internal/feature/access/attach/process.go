package attach

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

// process is the first process of a session. It leads a session of the kernel too, which tells its processes from
// the command's.
type process struct {
	pid      atomic.Int64 // 0 unless it is running
	terminal *terminal    // nil with pipes
}

// serveSession runs a session until its first process has exited and the node has its output.
func (s *Server) serveSession(socket fdsocket.Socket, r Request) error {
	runtime.LockOSThread() // see Host.Start
	defer runtime.UnlockOSThread()
	p := &process{}
	if err := s.admit(p); err != nil {
		return err
	}
	cmd, node, wait, err := s.start(p, r)
	s.starts.Done()
	if err != nil {
		s.dismiss(p)
		return err
	}
	if s.ctx.Err() != nil { // Close has missed it
		p.signalAll(syscall.SIGKILL)
	}
	grant(socket, node[:]...)
	node.close()
	hungUp := make(chan struct{})
	go func() {
		defer close(hungUp)
		p.obey(socket)
		p.signalAll(syscall.SIGHUP, syscall.SIGCONT)
		p.terminal.close()
	}()
	wait()
	p.pid.Store(0)
	s.dismiss(p)
	p.terminal.finish()
	end := reply{Exit: exitOf(cmd.ProcessState)}
	if s.ctx.Err() != nil && end.Exit.Signal == syscall.SIGKILL {
		end = failure(ErrEnded)
	}
	_ = send(socket, end) // the node may have hung up
	<-hungUp
	return nil
}

// start starts the first process of a session, and returns the node's ends of its streams.
func (s *Server) start(p *process, r Request) (cmd *exec.Cmd, node streams, wait func(), err error) {
	if cmd, err = s.command(r); err != nil {
		return nil, node, nil, err
	}
	node, own, err := newStreams()
	if err != nil {
		return nil, node, nil, err
	}
	leadSession(cmd)
	if r.Terminal == nil || r.Kind == SFTP {
		defer own.close()
		cmd.Stdin, cmd.Stdout, cmd.Stderr = own[0], own[1], own[2]
		wait, err = s.host.Start(cmd)
	} else {
		wait, err = p.startOnTerminal(cmd, s.host, r.Terminal, own)
	}
	if err != nil {
		node.close()
		return nil, node, nil, fmt.Errorf("starting the session: %w", err)
	}
	p.pid.Store(int64(cmd.Process.Pid))
	return cmd, node, wait, nil
}

// command returns what a session runs.
func (s *Server) command(r Request) (cmd *exec.Cmd, err error) {
	switch {
	case r.Kind == SFTP:
		return sftpCommand(s.host)
	case r.Kind != Command:
		return nil, errors.New("unknown kind of session")
	case r.Command == "":
		cmd = s.host.Command([]string{s.host.Shell()}, false)
	default:
		cmd = s.host.Command([]string{s.host.Shell(), "-c", r.Command}, false)
	}
	cmd.Env = slices.Concat(cmd.Env, []string{"SHELL=" + s.host.Shell()}, r.Env)
	return cmd, nil
}

// leadSession makes cmd the leader of a new session, and so of a new process group.
func leadSession(cmd *exec.Cmd) {
	cmd.SysProcAttr.Setpgid = false
	cmd.SysProcAttr.Setsid = true
}

// startOnTerminal starts cmd on a new terminal, and connects that to the streams, of which it takes ownership.
func (p *process) startOnTerminal(cmd *exec.Cmd, host Host, want *Terminal, own streams) (wait func(), err error) {
	if want.Term != "" {
		cmd.Env = append(cmd.Env, "TERM="+want.Term)
	}
	p.terminal, err = startOnTerminal(cmd, host, want.Size, func() (err error) {
		cmd.Stderr = cmd.Stdout
		wait, err = host.Start(cmd)
		return err
	})
	if err != nil {
		own.close()
		return nil, err
	}
	go p.terminal.copyFrom(own[0])
	go func() {
		defer own.close()
		p.terminal.copyTo(own[1])
	}()
	return wait, nil
}

// obey applies the node's controls until it hangs up.
func (p *process) obey(socket io.Reader) {
	for {
		var c control
		if receive(socket, &c) != nil {
			return
		}
		if c.Signal == 0 {
			p.terminal.resize(c.Size)
		} else if pid := int(p.pid.Load()); pid != 0 {
			_ = unix.Kill(-pid, c.Signal) // it may have exited
		}
	}
}

// signalAll signals the processes of the session, unless the first has exited. The others then belong to the
// command, like those that have started a session of their own.
func (p *process) signalAll(signals ...syscall.Signal) {
	leader := int(p.pid.Load())
	if leader == 0 {
		return
	}
	groups := []int{leader} // a shell with job control starts more
	for _, other := range proc.Descendants(os.Getpid()) {
		session, _ := unix.Getsid(other.PID) // it may have exited
		if session == leader && other.Group > 1 && !slices.Contains(groups, other.Group) {
			groups = append(groups, other.Group)
		}
	}
	for _, signal := range signals {
		for _, group := range groups {
			_ = unix.Kill(-group, signal) // it may have exited
		}
	}
}
