package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// PollInterval is the time between two queries of another process.
const PollInterval = 20 * time.Millisecond

// MaxProcesses limits the flags that set the number of nodes in separate processes.
const MaxProcesses = 128

// Member is a node that runs in its own process.
type Member struct {
	Index  int
	Depth  int              // length of the invitation chain from the founding member
	Home   string           // the node's directory; its log is Home + ".log"
	ID     peer.ID          // set once the node has responded
	Client *localapi.Client // set once the node has responded; nil after Disconnect

	cmd    *exec.Cmd
	exited chan struct{}
}

// Launch starts a member's process. A token is needed only the first time.
func (c *Cluster) Launch(m *Member, token string) error {
	if err := os.MkdirAll(m.Home, 0o700); err != nil {
		return fmt.Errorf("creating the directory of node %d: %w", m.Index, err)
	}
	log, err := os.OpenFile(m.Home+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("creating the log of node %d: %w", m.Index, err)
	}
	defer log.Close()
	cmd, err := c.command(m, token)
	if err != nil {
		return fmt.Errorf("starting node %d: %w", m.Index, err)
	}
	cmd.Stdout = log
	if cmd.Stderr == nil {
		cmd.Stderr = log
	}
	// Ctrl-C must reach only the benchmark, which then stops its nodes.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("starting node %d: %w", m.Index, err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // members are killed, so an error is normal
		close(exited)
	}()
	m.cmd, m.exited = cmd, exited
	return nil
}

func (c *Cluster) command(m *Member, token string) (*exec.Cmd, error) {
	if p := c.cfg.Program; p != nil {
		return p.command(m.Home, token, c.cfg.Slots)
	}
	host, execFlag := c.cfg.Place(m.Index), "--allow-exec"
	switch {
	case host == 0 && len(c.cfg.Private) > 0:
		execFlag = "--allow-exec=false"
	case c.cfg.Sandbox:
		execFlag = "--sandbox"
	}
	args := []string{"--dir", m.Home, "start", "--name", "n" + strconv.Itoa(m.Index),
		execFlag, "--slots", strconv.Itoa(c.cfg.Slots), "--log-level", c.cfg.Level}
	if addr := c.Network.listen(); addr != "" {
		args = append(args, "--listen", addr)
	}
	if token != "" {
		args = append(args, "--join", token)
	}
	program, args := c.cfg.Bin, append(args, c.cfg.Flags...)
	if c.cfg.Pinned {
		program, args = "taskset", append([]string{"-c", strconv.Itoa(m.Index), program}, args...)
	}
	cmd := c.Command(host, program, args...)
	cmd.Env = append(cmd.Environ(), config.NoBatteryVariable+"=1")
	return cmd, nil
}

// Pid returns the node's process ID.
func (m *Member) Pid() int { return m.cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (m *Member) Exited() <-chan struct{} { return m.exited }

// Kill kills the process and waits for it to exit.
func (m *Member) Kill() {
	_ = m.cmd.Process.Kill() // it may have exited already
	<-m.exited
}

// Connect waits until the node responds.
func (m *Member) Connect(ctx context.Context) error {
	return Poll(ctx, func() error { return m.Reach(ctx) })
}

// Reach makes one attempt to connect to the node. It returns an *EndedError if the process has
// exited.
func (m *Member) Reach(ctx context.Context) error {
	select {
	case <-m.exited:
		return &EndedError{fmt.Errorf("node %d exited unexpectedly: %s; its log is %s.log",
			m.Index, m.cmd.ProcessState, m.Home)}
	default:
	}
	c, err := localapi.Dial(m.Home)
	if err != nil {
		return err
	}
	st, err := c.Status(ctx)
	if err != nil {
		return errors.Join(err, c.Close())
	}
	m.Client, m.ID = c, st.ID
	return nil
}

// Disconnect closes the client, if there is one.
func (m *Member) Disconnect() {
	if m.Client != nil {
		_ = m.Client.Close()
		m.Client = nil
	}
}

func (m *Member) status(ctx context.Context) (node.Status, error) {
	if m.Client == nil {
		return node.Status{}, fmt.Errorf("node %d is not connected", m.Index)
	}
	return m.Client.Status(ctx)
}

// EndedError reports that a node's process has exited, so that retrying is pointless.
type EndedError struct{ error }

func (e *EndedError) Unwrap() error { return e.error }

// Poll calls try until it returns nil or an *EndedError, or until ctx is canceled.
func Poll(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || errors.As(err, new(*EndedError)) {
			return err
		}
		if cause := Sleep(ctx, PollInterval); cause != nil {
			return fmt.Errorf("%w: %w", cause, err)
		}
	}
}

// Sleep waits for d, and fails if ctx is canceled first.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 || !lifetime.Sleep(ctx, d) {
		return context.Cause(ctx)
	}
	return nil
}
