package ranknet

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
)

// router carries the packets of one rank on a private network.
type router struct {
	network *Network
	own     netip.Addr
	routes  map[netip.Addr]*route // to the other ranks

	device   atomic.Pointer[netns.Device]
	attached chan struct{} // closed once there is a device

	mu       sync.Mutex
	incoming map[int]*link // the newest stream from each rank
}

// route holds the packets for one rank.
type route struct {
	rank  int
	queue *queue
	start sync.Once // the first packet starts the sender
}

func newRouter(n *Network) *router {
	r := &router{
		network: n, own: n.hosts[n.cfg.Rank].Address, routes: map[netip.Addr]*route{},
		attached: make(chan struct{}), incoming: map[int]*link{},
	}
	for rank, h := range n.hosts {
		if rank != n.cfg.Rank {
			r.routes[h.Address] = &route{rank: rank, queue: newQueue(len(n.hosts))}
		}
	}
	return r
}

// attach serves the device of the rank's process. It replaces that of a process that failed to start.
func (r *router) attach(d *netns.Device) {
	group := r.network.group
	leave, ok := group.Enter()
	if !ok {
		d.Close()
		return
	}
	defer leave()
	if previous := r.device.Swap(d); previous != nil {
		previous.Close()
	} else {
		close(r.attached)
	}
	group.Run(func(ctx context.Context) {
		defer d.Close()
		defer context.AfterFunc(ctx, d.Close)()
		r.forward(d)
	})
	if d.Listener != nil {
		group.Run(func(ctx context.Context) { newProxy(checkDestination).serve(ctx, d.Listener) })
	}
}

// forward queues the rank's packets until the device closes. It never waits for another node.
func (r *router) forward(d *netns.Device) {
	buf := make([]byte, netns.MTU)
	for {
		n, err := d.Read(buf)
		if err != nil {
			return
		}
		p := packet(buf[:n])
		if !p.isValid() || p.source() != r.own {
			continue
		}
		if to := r.routes[p.destination()]; to != nil {
			to.queue.add(time.Now(), p)
			to.start.Do(func() { r.network.group.Run(func(ctx context.Context) { r.send(ctx, to) }) })
		} else if refusal := p.unreachable(); refusal != nil {
			_ = d.Write(refusal) // like any packet, it may be lost
		}
	}
}

// send carries the packets of a route until ctx ends. It replaces a stream that is lost.
func (r *router) send(ctx context.Context, to *route) {
	for {
		l, err := r.network.service.dial(ctx, &r.network.cfg, to.rank)
		if err != nil {
			return
		}
		stop := context.AfterFunc(ctx, l.Abort)
		to.queue.drain(ctx, l.Stream)
		stop()
		l.Abort()
		if !lifetime.Sleep(ctx, dialBackoff.Max) {
			return
		}
	}
}

// receive delivers the packets of a rank until its stream ends. The stream holds them until there is a device.
func (r *router) receive(rank int, l *link) {
	ctx := r.network.group.Context()
	defer l.Abort()
	defer context.AfterFunc(ctx, l.Abort)()
	r.replaceIncoming(rank, l)
	if !lifetime.Await(ctx, r.attached) {
		return
	}
	source := r.network.hosts[rank].Address
	buf := make([]byte, netns.MTU)
	for {
		kind, content, err := frame.Read(l.in, buf, netns.MTU)
		if err != nil || kind != framePacket {
			return
		}
		if p := packet(content); p.isValid() && p.source() == source && p.destination() == r.own {
			_ = r.device.Load().Write(p) // like any packet, it may be lost
		}
	}
}

// replaceIncoming limits each rank to one stream.
func (r *router) replaceIncoming(rank int, l *link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if previous := r.incoming[rank]; previous != nil {
		previous.Abort()
	}
	r.incoming[rank] = l
}
