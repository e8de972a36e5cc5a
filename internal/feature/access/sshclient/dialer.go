package sshclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// dialBackoff spaces the attempts to reach a port.
var dialBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}

// Dialer connects to the ports of one task. All connections share one SSH connection, which it opens
// on demand, and again when the task has restarted.
type Dialer struct {
	// Observe, if set before the first call, watches the SSH connections.
	Observe Observer
	// NoWait, if set before the first call, makes Dial fail instead of waiting until the task listens.
	NoWait bool

	open  func(context.Context) (io.ReadWriteCloser, error)
	group *lifetime.Group

	mu      sync.Mutex
	current *link // the link for new connections, or nil
}

// link is one SSH connection.
type link struct {
	ready  chan struct{} // closed when client or err is set
	client *ssh.Client
	err    error
	done   chan struct{} // closed when client has ended
}

// NewDialer returns a Dialer. Open waits until the task runs, and returns a stream to its SSH server.
func NewDialer(open func(context.Context) (io.ReadWriteCloser, error)) *Dialer {
	return &Dialer{open: open, group: lifetime.NewGroup()}
}

// Close ends all connections.
func (d *Dialer) Close() error {
	d.group.Stop()
	d.group.Wait()
	return nil
}

// Dial connects to a port, or to the job's if that is 0. It waits until the task runs and listens there.
// If the deadline of ctx passes first, the error matches api.ErrPortClosed. Dial also fails with
// api.ErrNoAccess, api.ErrInput and the errors of open. Once it has returned, ctx has no effect.
func (d *Dialer) Dial(ctx context.Context, port int) (*Channel, error) {
	if port < 0 || port > math.MaxUint16 {
		return nil, fmt.Errorf("%w: a port must be from 1 to %d, not %d", api.ErrInput, math.MaxUint16, port)
	}
	why := "the task is not running, or cannot be reached"
	for pause := dialBackoff.First; ctx.Err() == nil; pause = dialBackoff.Next(pause) {
		l, err := d.await(ctx)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return nil, err
		}
		channel, err := d.forward(ctx, l.client, port)
		refusal, refused := errors.AsType[*ssh.OpenChannelError](err)
		switch {
		case err == nil:
			return channel, nil
		case ctx.Err() != nil:
		case !refused || refusal.Reason == ReasonTaskEnded:
			d.retire(l)
		case refusal.Reason == ssh.ConnectionFailed && !d.NoWait:
			why = refusal.Message
		default:
			return nil, refusalError(refusal)
		}
		lifetime.Sleep(ctx, pause)
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, cause.Mark(cause.Reword(ctx.Err(), "timed out waiting for the port: "+why), api.ErrPortClosed)
	}
	return nil, ctx.Err()
}

func refusalError(refusal *ssh.OpenChannelError) error {
	switch refusal.Reason {
	case ssh.Prohibited:
		return fmt.Errorf("%w: %s", api.ErrNoAccess, refusal.Message)
	case ReasonBadPort:
		return fmt.Errorf("%w: %s", api.ErrInput, refusal.Message)
	}
	return cause.Reword(refusal, refusal.Message)
}

// forward opens a channel to a port.
func (d *Dialer) forward(ctx context.Context, client *ssh.Client, port int) (*Channel, error) {
	type result struct {
		channel *Channel
		err     error
	}
	opened := make(chan result)
	d.group.Go(func() { // package ssh cannot cancel the request
		var r result
		request := ssh.Marshal(Forward{Host: "localhost", Port: uint32(port), OriginHost: net.IPv4zero.String()})
		channel, requests, err := client.OpenChannel(ForwardChannel, request)
		r.err = err
		if err == nil {
			r.channel = newClientChannel(channel, requests)
		}
		select {
		case opened <- r:
		case <-ctx.Done():
			if err == nil {
				_ = r.channel.Close()
			}
		}
	})
	select {
	case r := <-opened:
		return r.channel, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Wait stays connected to the task, wherever it restarts. It returns the error of open, or that of ctx.
func (d *Dialer) Wait(ctx context.Context) error {
	for {
		l, err := d.await(ctx)
		if err != nil {
			return err
		}
		if !lifetime.Await(ctx, l.done) || !lifetime.Sleep(ctx, dialBackoff.First) {
			return ctx.Err()
		}
	}
}

// await returns a link that has a client.
func (d *Dialer) await(ctx context.Context) (*link, error) {
	if d.group.Err() != nil {
		return nil, net.ErrClosed
	}
	d.mu.Lock()
	l := d.current
	if l == nil {
		l = &link{ready: make(chan struct{}), done: make(chan struct{})}
		d.current = l
		d.group.Run(func(ctx context.Context) { d.keep(ctx, l) })
	}
	d.mu.Unlock()
	if !lifetime.Await(ctx, l.ready) {
		return nil, ctx.Err()
	}
	return l, l.err
}

// keep connects a link, and returns when it has ended.
func (d *Dialer) keep(ctx context.Context, l *link) {
	defer close(l.done)
	defer d.retire(l)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected := watchOpening(ctx, d.Observe)
	client, err := d.connect(ctx)
	connected(err == nil)
	if err != nil {
		l.err = err
		d.retire(l) // before a caller can try again
		close(l.ready)
		return
	}
	l.client = client
	close(l.ready)
	_ = client.Wait() // its channels report the end
}

// connect returns an SSH connection that lasts until ctx ends.
func (d *Dialer) connect(ctx context.Context) (*ssh.Client, error) {
	for {
		stream, err := d.open(ctx)
		if err != nil {
			return nil, err
		}
		ahead := newReadAhead(stream)
		d.group.Go(ahead.fill)
		stop := context.AfterFunc(ctx, func() { _ = ahead.Close() })
		client, err := NewWatched(ahead, d.Observe)
		if err == nil {
			return client, nil
		}
		stop()
		if !lifetime.Sleep(ctx, dialBackoff.Max) { // the task has just ended, and open will say more
			return nil, err
		}
	}
}

// retire keeps new connections off a link. Those that use it go on.
func (d *Dialer) retire(l *link) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == l {
		d.current = nil
	}
}
