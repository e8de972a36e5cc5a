package sshserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxChannels ends a connection whose client opens channels faster than it reads their refusals.
	maxChannels = 4 * MaxForwards
	// membershipPoll is how often a connection's member is checked. No event marks a certificate's expiry.
	membershipPoll = time.Second
	// linger is how long channels may deliver their last bytes after the task or the client has gone.
	linger = protocol.Grace
	// serverVersion starts like OpenSSH's, whose client sends endOfWrite to no other server.
	serverVersion = "SSH-2.0-OpenSSH_compatible meshnode"
)

// loopbackNames are the hosts that a forward may name. All mean the task itself.
var loopbackNames = []string{"localhost", "127.0.0.1", "::1"}

// connection is an SSH connection between a member and a run.
type connection struct {
	run        *run
	member     peer.ID
	right      rights.Right
	delegation *rights.Delegation // nil if the member acts for itself
	isMember   func(peer.ID) bool
	abort      func() // cancels the context of serve, which drops the stream and every channel

	conn     ssh.Conn
	channels <-chan ssh.NewChannel
	requests <-chan *ssh.Request

	firstForward sync.Once
	endForwards  func() // set by firstForward
}

func (c *connection) handshake(stream Stream) (err error) {
	config := &ssh.ServerConfig{Config: sshclient.Algorithms(), NoClientAuth: true, ServerVersion: serverVersion}
	config.AddHostKey(sshclient.HostSigner())
	c.conn, c.channels, c.requests, err = ssh.NewServerConn(sshclient.Transport(stream), config)
	return err
}

// serve returns when the connection and all its channels have ended. Its loop never waits for a channel,
// because that would stall the others.
func (c *connection) serve(ctx context.Context) {
	defer lifetime.Start(ctx, func(context.Context) { ssh.DiscardRequests(c.requests) }, c.watchMembership)()
	channels, taskDone := c.channels, c.run.Done()
	open, finished := 0, make(chan struct{})
	var lingered <-chan time.Time
	for channels != nil || open > 0 {
		select {
		case channel, ok := <-channels:
			if !ok {
				channels, lingered = nil, time.After(linger)
				break
			}
			open++
			go func() {
				c.serveChannel(ctx, channel)
				finished <- struct{}{}
			}()
		case <-finished:
			open--
		case <-taskDone:
			taskDone, lingered = nil, time.After(linger)
		case <-lingered:
			c.abort()
		}
		if open > maxChannels {
			c.abort()
		}
		if taskDone == nil && open == 0 {
			_ = c.conn.Close() // this closes channels
		}
	}
	if c.endForwards != nil {
		c.endForwards()
	}
}

func (c *connection) watchMembership(ctx context.Context) {
	if lifetime.Poll(ctx, membershipPoll, func() bool { return !c.isMember(c.member) }) {
		c.abort()
	}
}

// serveChannel serves a channel, or tells the client why it does not.
func (c *connection) serveChannel(ctx context.Context, channel ssh.NewChannel) {
	var refusal *ssh.OpenChannelError
	switch kind := channel.ChannelType(); {
	case !c.isMember(c.member):
		refusal = refuse(ssh.Prohibited, notMember)
	case lifetime.IsClosed(c.run.Done()):
		refusal = taskEnded()
	case kind == sshclient.ForwardChannel:
		refusal = c.serveForward(ctx, channel)
	case kind == "session":
		refusal = c.serveSession(ctx, channel)
	default:
		refusal = refuse(ssh.UnknownChannelType, "a task offers only sessions and its TCP ports")
	}
	if refusal != nil {
		_ = channel.Reject(refusal.Reason, refusal.Message) // it fails only if the client has gone
	}
}

func refuse(reason ssh.RejectionReason, format string, args ...any) *ssh.OpenChannelError {
	return &ssh.OpenChannelError{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func taskEnded() *ssh.OpenChannelError {
	return refuse(sshclient.ReasonTaskEnded, "the task has ended")
}

func (c *connection) serveForward(ctx context.Context, request ssh.NewChannel) *ssh.OpenChannelError {
	port, refusal := c.permittedPort(request.ExtraData())
	if refusal != nil {
		return refusal
	}
	if !c.run.forwards.TryAcquire(1) {
		return refuse(ssh.ResourceShortage, "the task already has %d forwarded connections", MaxForwards)
	}
	defer c.run.forwards.Release(1)
	c.run.connected.Add(1)
	defer c.run.connected.Add(-1)
	socket, err := c.run.Dial(ctx, port)
	switch {
	case errors.Is(err, attach.ErrNotListening):
		return refuse(ssh.ConnectionFailed, "the task does not listen on port %d", port)
	case errors.Is(err, attach.ErrEnded):
		return taskEnded()
	case errors.Is(err, attach.ErrUnsupported):
		return refuse(ssh.Prohibited, "%v", err)
	case err != nil:
		return refuse(ssh.ResourceShortage, "connecting to port %d: %v", port, err)
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { sshclient.Reset(socket) })()
	c.firstForward.Do(func() { c.endForwards = c.run.record(c.member, api.SessionForward) })
	if accepted, requests, err := request.Accept(); err == nil {
		channel := sshclient.NewChannel(accepted, requests)
		sshclient.Join(channel, &taskSocket{Socket: socket, task: c.run, port: port})
		<-channel.Done() // the client has then received everything
	}
	return nil
}

// permittedPort returns the port that a forward asks for.
func (c *connection) permittedPort(request []byte) (int, *ssh.OpenChannelError) {
	var f sshclient.Forward
	if err := ssh.Unmarshal(request, &f); err != nil || f.Port > math.MaxUint16 {
		return 0, refuse(sshclient.ReasonBadPort, "the request for a port is malformed")
	}
	declared := c.run.manifest.Access.Port
	port := cmp.Or(int(f.Port), declared)
	switch {
	case !slices.Contains(loopbackNames, f.Host):
		return 0, refuse(ssh.Prohibited, "a forward leads only to the task's own ports; use the host localhost")
	case port == 0:
		return 0, refuse(sshclient.ReasonBadPort, "the job was submitted without a port; name one")
	case c.right < rights.Shell && port != declared:
		return 0, refuse(ssh.Prohibited, "the job shares only its port %d with this node", declared)
	}
	return port, nil
}

// taskSocket lets sshclient.Join end a connection whose task has ended, even if the client keeps it open.
type taskSocket struct {
	Socket
	task    *run
	port    int
	hasSent bool // only Read uses it
}

// Read also counts what the job's port sends, which shows that a replica is alive. An answer begins with the
// first bytes of a connection, or with a status line. That starts a read, because balancers do not pipeline.
func (s *taskSocket) Read(p []byte) (int, error) {
	n, err := s.Socket.Read(p)
	if n == 0 || s.port != s.task.manifest.Access.Port {
		return n, err
	}

	s.task.sent.Add(int64(n))
	if !s.hasSent || bytes.HasPrefix(p[:n], []byte("HTTP/1.")) {
		s.task.answers.Add(1)
	}
	s.hasSent = true
	return n, err
}

func (s *taskSocket) Done() <-chan struct{} { return s.task.Done() }

// SetLinger lets sshclient.Reset tell the task that a connection was cut off.
func (s *taskSocket) SetLinger(seconds int) error {
	if tcp, ok := s.Socket.(interface{ SetLinger(seconds int) error }); ok {
		return tcp.SetLinger(seconds)
	}
	return nil
}
