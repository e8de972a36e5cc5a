package balance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxPooled bounds the services that a Pool follows.
	maxPooled = 256
	// keptFor is how long a Pool follows a service after its last connection has ended.
	keptFor = 30 * time.Second
)

// Pool connects programs to services. It keeps a Balancer for each service that is in use.
type Pool struct {
	open  func(ctx context.Context, job string) (Service, error)
	group *lifetime.Group

	mu      sync.Mutex
	entries map[protocol.CID]*pooled
}

// pooled is a Balancer and its users, which are its pending dials and open connections.
type pooled struct {
	*Balancer
	users int
	idle  *time.Timer // ends the Balancer unless it has users
}

// NewPool returns a Pool that lasts as long as group.
func NewPool(group *lifetime.Group, open func(ctx context.Context, job string) (Service, error)) *Pool {
	return &Pool{open: open, group: group, entries: map[protocol.CID]*pooled{}}
}

// Has reports whether a job is in use, which means that it is a service.
func (p *Pool) Has(job protocol.CID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.entries[job] != nil
}

// IsEmpty reports whether the pool follows no service.
func (p *Pool) IsEmpty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.entries) == 0
}

// Dial waits for a ready replica, and returns a connection that is balanced like those of a forward. The port
// must be 0 or the service's. If the deadline of ctx passes first, the error matches api.ErrPortClosed. The
// connection outlives ctx.
func (p *Pool) Dial(ctx context.Context, job protocol.CID, port int) (net.Conn, error) {
	entry, err := p.acquire(ctx, job)
	if err != nil {
		return nil, err
	}
	if err = checkPort(port, entry.Port()); err == nil {
		err = entry.AwaitReplica(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = cause.Mark(cause.Reword(err, "timed out: "+ErrNoReplica.Error()), api.ErrPortClosed)
	}
	if err != nil {
		p.release(entry)
		return nil, err
	}
	near, far := sshclient.Pipe()
	p.group.Run(func(ctx context.Context) {
		defer p.release(entry)
		entry.Serve(ctx, far)
	})
	return near, nil
}

// checkPort returns an error unless the port that a user has named is 0 or that of the service.
func checkPort(port, ofService int) error {
	if port != 0 && port != ofService {
		return fmt.Errorf("%w: the service's port is %d; for port %d of one replica, select its task", api.ErrInput, ofService, port)
	}
	return nil
}

func (p *Pool) acquire(ctx context.Context, job protocol.CID) (*pooled, error) {
	if entry, err := p.use(job, nil); entry != nil || err != nil {
		return entry, err
	}
	service, err := p.open(ctx, job.String())
	if err != nil {
		return nil, err
	}
	return p.use(job, service)
}

// use adds a user to a job's entry. It starts a missing entry for service, unless that is nil.
func (p *Pool) use(job protocol.CID, service Service) (*pooled, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.entries[job]
	switch {
	case entry != nil:
	case len(p.entries) >= maxPooled:
		return nil, fmt.Errorf("this node is already connected to %d services; close some connections", maxPooled)
	case service == nil:
		return nil, nil
	default:
		entry = p.start(job, service)
	}
	entry.users++
	return entry, nil
}

// start adds an entry, which removes itself when it is idle or its service has ended. The caller holds p.mu.
func (p *Pool) start(job protocol.CID, service Service) *pooled {
	ctx, cancel := context.WithCancel(p.group.Context())
	entry := &pooled{Balancer: New(service, nil)}
	remove := func(evenIfUsed bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.entries[job] == entry && (evenIfUsed || entry.users == 0) {
			delete(p.entries, job)
			cancel()
		}
	}
	entry.idle = time.AfterFunc(keptFor, func() { remove(false) })
	p.entries[job] = entry
	p.group.Go(func() {
		_ = entry.Run(ctx) // its users get the error
		remove(true)
	})
	return entry
}

func (p *Pool) release(entry *pooled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if entry.users--; entry.users == 0 {
		entry.idle.Reset(keptFor)
	}
}
