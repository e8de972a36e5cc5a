package command

import (
	"errors"
	"os/exec"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
)

// firstUserPort is the lowest port that a process without capabilities can bind.
const firstUserPort = 1024

// ProbePorts returns why the node cannot dial the ports of this system's commands, and what would allow it, or nil.
func ProbePorts(confined bool) error {
	if err := attach.ProbeListeners(); err != nil || !confined {
		return err
	}
	layers, err := sandbox.Probe()
	if err == nil && !layers.CanListen() {
		err = errors.New("a port needs Landlock version 4 (Linux 6.7) or namespaces, but " + layers.NoNamespaces)
	}
	return err
}

// prepareAccess chooses the port of a task that the node can enter, and extends its sandbox for that. The caller
// must call release after the task.
func (t *task) prepareAccess() (release func(), err error) {
	release = func() {}
	if t.Access == nil {
		return release, nil
	}
	port := t.Access.Port
	private := t.Network.Private
	t.network = attach.Network{Shared: private == nil && t.Sandbox.SharesNetwork(), Address: private.Address(), Port: port, Local: port}
	if port != 0 && t.network.Shared {
		if t.Sandbox.Confines() && port < firstUserPort {
			port = 0
		}
		if t.network.Local, release, err = attach.ClaimPort(port); err != nil {
			return nil, err
		}
	}
	if t.Sandbox != nil {
		t.Sandbox.Port = t.network.Local
		t.Sandbox.OwnProgram = attach.HasSFTP()
	}
	return release, nil
}

// launchOnTerminal is like launch, and gives the command a terminal that visitors attach to. The caller must hold
// h.mu, and c.cmd must be a shell whose last argument is its text.
func (h *handler) launchOnTerminal(c *process) (err error) {
	if c.t.Access == nil {
		return errors.New("the command needs a terminal, but access to tasks is turned off on this node")
	}
	host := &sessionHost{t: c.t}
	if c.t.Sandbox != nil {
		if host.box, err = h.openBox(c.t); err != nil {
			return err
		}
	}
	// Until the text starts, standard error is the log, from which the node learns why a launcher has failed.
	text := &c.cmd.Args[len(c.cmd.Args)-1]
	*text = "exec 2>&1; " + attach.AwaitOpening + *text
	c.kept, err = attach.StartShell(c.cmd, host, c.t.Access, func() (pid int, err error) {
		if err := h.launch(c); err != nil {
			return 0, err
		}
		return c.cmd.Process.Pid, nil
	})
	return err
}

// admitVisitors lets the node enter a command that has started, if its task allows that. The caller must hold h.mu.
func (h *handler) admitVisitors(c *process, launched *exec.Cmd) {
	t := c.t
	if t.Access == nil {
		return
	}
	host := &sessionHost{t: t, box: h.box, pid: c.cmd.Process.Pid, dir: launched.Dir, env: launched.Env}
	c.visitors = attach.NewServer(host, t.network, c.kept)
	t.Listen(c.visitors.Accept)
}

// sessionHost implements attach.Host for one command.
type sessionHost struct {
	t   *task
	box *sandbox.Box // nil without a sandbox
	pid int
	dir string
	env []string
}

func (s *sessionHost) Command(args []string, bare bool) *exec.Cmd {
	if bare {
		return &exec.Cmd{Path: args[0], Args: args, Dir: s.dir, Env: slices.Clip(s.env), SysProcAttr: dieWithThread()}
	}
	if len(args) == 3 && args[1] == "-c" {
		if cmd := s.t.withoutShell(args[2], s.dir, s.env); cmd != nil {
			return cmd
		}
	}
	return s.t.shellProcess(withLauncher(s.t, args), s.dir, s.env)
}

func (s *sessionHost) Shell() string {
	if path, err := s.t.Image.FindShell("bash"); err == nil {
		return path
	}
	return "/bin/sh"
}

func (s *sessionHost) Start(cmd *exec.Cmd) (wait func(), err error) {
	join := func() error {
		if s.box != nil {
			return s.box.Join(cmd)
		}
		return sandbox.JoinPlaced(cmd, s.pid, &s.t.layout, &s.t.placement)
	}
	return leaders.start(cmd, func() error { return s.t.Cgroup.Start(join) })
}

func (s *sessionHost) AmongTerminals(f func() error) error {
	if s.box == nil {
		return f()
	}
	return s.box.AmongTerminals(f)
}

// leaders holds the first processes of this child's sessions.
var leaders = awaited{pids: map[int]bool{}}

// awaited lists children whose exit status is needed, so that they are not reaped like orphans.
type awaited struct {
	mu     sync.Mutex // is held while one of them starts
	pids   map[int]bool
	closed bool // no more may start
}

// start calls launch, which must start cmd. The caller must call wait, which sets cmd.ProcessState.
func (a *awaited) start(cmd *exec.Cmd, launch func() error) (wait func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil, attach.ErrEnded
	}
	if err := launch(); err != nil {
		return nil, err
	}
	pid := cmd.Process.Pid
	a.pids[pid] = true
	return func() {
		_ = cmd.Wait() // ProcessState has the outcome
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.pids, pid)
	}, nil
}

// close waits for a child that is starting, and refuses later ones, which nothing would kill.
func (a *awaited) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
}

// unlessAwaited calls reap if a child is certainly not awaited. It never blocks, so its callers must try again.
func (a *awaited) unlessAwaited(pid int, reap func()) {
	if !a.mu.TryLock() {
		return
	}
	defer a.mu.Unlock()
	if !a.pids[pid] {
		reap()
	}
}
