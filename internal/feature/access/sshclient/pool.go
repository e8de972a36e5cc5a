package sshclient

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
)

const (
	// maxPooled bounds the tasks that a Pool is connected to.
	maxPooled = 1024
	// idleTimeout is how long a Pool stays connected to a task after the last use.
	idleTimeout = 30 * time.Second
)

// Pool keeps a Dialer for each task that is in use.
type Pool struct {
	NoWait bool // as in Dialer

	open func(context.Context, api.TaskRef) (io.ReadWriteCloser, error)

	mu      sync.Mutex
	entries map[api.TaskRef]*pooled // nil after Close
}

// pooled is a Dialer and its users, which are its pending dials and open channels.
type pooled struct {
	dialer *Dialer
	users  int
	idle   *time.Timer // nil before the first user has left
}

// NewPool returns a Pool. Open is as for NewDialer.
func NewPool(open func(context.Context, api.TaskRef) (io.ReadWriteCloser, error)) *Pool {
	return &Pool{open: open, entries: map[api.TaskRef]*pooled{}}
}

// IsEmpty reports whether the pool is connected to no task.
func (p *Pool) IsEmpty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.entries) == 0
}

// Dial is like Dialer.Dial.
func (p *Pool) Dial(ctx context.Context, ref api.TaskRef, port int) (*Channel, error) {
	entry, err := p.acquire(ref)
	if err != nil {
		return nil, err
	}
	channel, err := entry.dialer.Dial(ctx, port)
	if err != nil {
		p.release(ref, entry)
		return nil, err
	}
	channel.release = sync.OnceFunc(func() { p.release(ref, entry) })
	return channel, nil
}

func (p *Pool) acquire(ref api.TaskRef) (*pooled, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.entries[ref]
	switch {
	case entry != nil:
	case p.entries == nil:
		return nil, net.ErrClosed
	case len(p.entries) >= maxPooled:
		return nil, fmt.Errorf("this node is already connected to %d tasks; close some connections", maxPooled)
	default:
		entry = &pooled{dialer: NewDialer(func(ctx context.Context) (io.ReadWriteCloser, error) { return p.open(ctx, ref) })}
		entry.dialer.NoWait = p.NoWait
		p.entries[ref] = entry
	}
	entry.users++
	return entry, nil
}

func (p *Pool) release(ref api.TaskRef, entry *pooled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry.users--
	switch {
	case entry.users > 0 || p.entries == nil:
	case entry.idle == nil:
		entry.idle = time.AfterFunc(idleTimeout, func() { p.evict(ref, entry) })
	default:
		entry.idle.Reset(idleTimeout)
	}
}

// evict closes a Dialer, unless it is in use again.
func (p *Pool) evict(ref api.TaskRef, entry *pooled) {
	p.mu.Lock()
	unused := entry.users == 0 && p.entries[ref] == entry
	if unused {
		delete(p.entries, ref)
	}
	p.mu.Unlock()
	if unused {
		_ = entry.dialer.Close() // it never fails
	}
}

// Close ends all connections.
func (p *Pool) Close() {
	p.mu.Lock()
	entries := p.entries
	p.entries = nil
	p.mu.Unlock()
	for _, entry := range entries {
		if entry.idle != nil {
			entry.idle.Stop()
		}
		_ = entry.dialer.Close() // it never fails
	}
}
