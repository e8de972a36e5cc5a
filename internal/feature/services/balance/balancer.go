// Package balance spreads requests over the replicas of a service. It serves meshnode forward, the forwards
// that a node keeps open, and the dials of programs. See docs/reference/services.md.
//
// A [Service] reports the states of the replicas; this package only chooses among them. A roster makes those choices,
// without a clock or I/O. The exported types are safe for concurrent use, and the one mutex of a Balancer guards its
// roster.
package balance

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
)

// StartWait is how long a request waits for a ready replica.
const StartWait = 2 * time.Minute

// ErrNoReplica reports that no replica became ready in time.
var ErrNoReplica = errors.New("no replica of the service is ready; meshnode job status says why")

// Service follows the replicas of a service and of its updates; see watch.Watch.
type Service interface {
	// Run returns when the service has ended, and ends all connections.
	Run(context.Context) error
	// View also returns a channel that is closed at the next change.
	View() (api.ServiceView, <-chan struct{})
	// SetDemand reports the open requests, including those that wait.
	SetDemand(open int)
	// Dial makes one attempt to connect. It waits for a silent node until the context ends.
	Dial(context.Context, api.Replica) (Conn, error)
	// Self returns the balancer's node.
	Self() peer.ID
}

// Conn is a connection to a replica. Closing it without CloseWrite resets it. While the replica's node is
// unreachable, Close may block, and interrupts no Read.
type Conn interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// Balancer chooses a replica for each request, or for each connection if the service has no HTTP check.
type Balancer struct {
	service Service
	note    func(text string)
	group   *lifetime.Group
	changed lifetime.Broadcast // of the replicas' states, the hedges and err

	mu      sync.Mutex
	view    api.ServiceView
	err     error // of Run, once the service has ended
	roster  roster
	starved bool // the user knows that requests wait
}

// New returns a Balancer, whose Run must be called once. Note tells the user one line, and may be nil. It must
// not block.
func New(service Service, note func(text string)) *Balancer {
	if note == nil {
		note = func(string) {}
	}
	view, _ := service.View()
	return &Balancer{service: service, note: note, group: lifetime.NewGroup(), view: view}
}

// Run follows the service until that ends, with api.ErrEnded, or ctx does. It leaves no connection to a replica.
func (b *Balancer) Run(ctx context.Context) error {
	defer b.group.Wait()
	return b.run(ctx)
}

// run is like Run, but does not wait for the requests that are open.
func (b *Balancer) run(ctx context.Context) error {
	stop := lifetime.Start(ctx, b.follow)
	err := b.service.Run(ctx)
	stop()
	b.mu.Lock()
	b.err = err
	b.mu.Unlock()
	b.adopt(api.ServiceView{})
	return err
}

func (b *Balancer) follow(ctx context.Context) {
	for ctx.Err() == nil {
		view, changed := b.service.View()
		b.adopt(view)
		lifetime.Rest(ctx, maxIdleTime, changed) // adopt also closes idle connections
	}
}

// Port returns the port of the service's newest version.
func (b *Balancer) Port() int {
	view, _ := b.service.View()
	return view.Port
}

// Serve carries a client's connection until it ends, and closes it. The end of ctx resets it.
func (b *Balancer) Serve(ctx context.Context, client net.Conn) {
	defer context.AfterFunc(ctx, func() { sshclient.Reset(client) })()
	if view, _ := b.service.View(); view.Check != "" {
		newProxy(b, client).serve(ctx)
	} else {
		b.tunnel(ctx, client, nil)
	}
}

// Forward is like Run, and meanwhile serves the connections of a listener, which it closes.
func (b *Balancer) Forward(ctx context.Context, listener net.Listener) error {
	stop := lifetime.Start(ctx, func(ctx context.Context) {
		sshclient.Accept(listener, func(client net.Conn) { b.Serve(ctx, client) }, b.note)
	})
	defer b.group.Wait()
	err := b.run(ctx)
	_ = listener.Close() // the caller may have closed it
	stop()
	return err
}

// tunnel joins a client, which has already sent the bytes early, to one replica.
func (b *Balancer) tunnel(ctx context.Context, client net.Conn, early []byte) {
	b.count(+1)
	defer b.count(-1)
	a, err := b.connect(ctx, wish{client: b.identifyByAddress(client)})
	if err != nil {
		sshclient.Reset(client)
		return
	}
	defer b.release(a.lease, nil)
	join(client, a.upstream.Conn, early)
}

// join sends early to a replica, and then copies both ways.
func join(client net.Conn, remote Conn, early []byte) {
	if len(early) > 0 {
		_, _ = remote.Write(early) // Join reports a broken connection
	}
	sshclient.Join(client, remote)
}

// AwaitReplica returns when a replica takes requests. The wait counts as a request, so it starts one.
func (b *Balancer) AwaitReplica(ctx context.Context) error {
	b.count(+1)
	defer b.count(-1)
	b.mu.Lock()
	defer b.mu.Unlock()
	_, err := b.awaitChoice(ctx, wish{}, time.Time{})
	return err
}

// count changes the demand.
func (b *Balancer) count(requests int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.roster.open += requests
	b.service.SetDemand(b.roster.open)
}
