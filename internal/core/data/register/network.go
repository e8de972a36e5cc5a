package register

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// maxParallel bounds the registers that are moved at once.
const maxParallel = 16

// network sends the calls of machines.
type network struct {
	cluster *cluster.Cluster
}

func (n *network) env(token string) consensus.Env {
	rnd := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return consensus.Env{Self: n.cluster.ID(), Token: token, Clock: n.cluster.Clock.Now, Rand: rnd}
}

// drive runs a machine until it ends. wait bounds each RPC. It fails if ctx is done first.
func (n *network) drive(ctx context.Context, m consensus.Machine, wait time.Duration) error {
	d := &driven{machine: m}
	return n.cluster.Wire.Drive(ctx, d, func(ctx context.Context, ask scheduler.Ask) (scheduler.Reply, error) {
		found, _ := d.exchanges.Load(ask.Round)
		x := found.(*exchange)
		x.response = n.send(ctx, x.call, wait)
		return scheduler.Reply{}, nil
	})
}

// send returns the response to a call, or nil.
func (n *network) send(ctx context.Context, call *consensus.Call, wait time.Duration) *consensus.Response {
	q := call.Request
	switch {
	case call.To == consensus.Members:
		return n.locate(ctx, q, min(wait, cluster.BroadcastWait))
	case q.Op == consensus.OpStatus:
		wait = min(wait, rpc.CallWait)
	}
	r, err := rpc.Ask(ctx, n.cluster.Wire, call.To, q.RPC(), q, wait)
	switch refused := r != nil && !isUnsupported(r); {
	case err == nil:
		return r
	case refused && q.Op == consensus.OpStatus && n.isStranger(q.Config):
		return &consensus.Response{} // release 38942461 refuses a stranger, but only if it has the record
	}
	return nil
}

// isStranger reports whether this node neither created a register nor has the role work.
func (n *network) isStranger(c *consensus.Config) bool {
	self := n.cluster.ID()
	return self != c.Creator && !n.cluster.HasRole(self, protocol.RoleWork)
}

// locate asks the members for a register's newest epoch. A register stays in the region of its first
// replicas, so other regions are asked only if this node knows none of the replicas as a neighbor.
func (n *network) locate(ctx context.Context, q *consensus.Request, wait time.Duration) *consensus.Response {
	newest := n.locateNearby(ctx, q.Token, wait)
	isNeighbor := func(m view.Member) bool { return q.Config.Has(m.ID) }
	if newest.Config != nil || slices.ContainsFunc(n.cluster.Members(), isNeighbor) {
		return newest
	}
	wide := &consensus.Request{Op: consensus.OpLocate, Token: q.Token, Wide: true}
	for _, r := range cluster.AskRegions(ctx, n.cluster, wide.RPC(), wide) {
		newest = later(newest, r)
	}
	return newest
}

// locateNearby asks the storing members of this region, including those that drain. It never returns nil.
func (n *network) locateNearby(ctx context.Context, token string, wait time.Duration) *consensus.Response {
	storing := slices.DeleteFunc(slices.Clone(n.cluster.Alive()), func(id peer.ID) bool { return !n.cluster.HasRole(id, protocol.RoleStore) })
	q := &consensus.Request{Op: consensus.OpLocate, Token: token}
	newest := &consensus.Response{}
	for _, r := range cluster.AskAll(ctx, n.cluster, storing, q.RPC(), q, wait, func(r *consensus.Response) bool { return r.Config != nil }) {
		newest = later(newest, r)
	}
	return newest
}

// later returns the response with the newer Config, and a if neither has one.
func later(a, b *consensus.Response) *consensus.Response {
	if b.Config != nil && (a.Config == nil || b.Config.Epoch > a.Config.Epoch) {
		return b
	}
	return a
}

// isUnsupported reports whether a node has answered an RPC without a handler, as an earlier release does.
func isUnsupported(r *consensus.Response) bool { return r != nil && r.Boot == 0 }

// driven adapts a consensus.Machine to rpc.Machine. The Round of an Ask is the number of its exchange.
type driven struct {
	machine   consensus.Machine
	exchanges sync.Map // int -> *exchange
	count     int
}

type exchange struct {
	call     *consensus.Call
	response *consensus.Response
}

func (d *driven) Ended() bool { return d.machine.Ended() }

func (d *driven) Tick(now time.Time) []scheduler.Effect { return d.effects(d.machine.Tick(now)) }

func (d *driven) SetNodes(now time.Time, _ []peer.ID) []scheduler.Effect { return d.Tick(now) }

func (d *driven) Answered(now time.Time, r scheduler.Reply) []scheduler.Effect {
	found, _ := d.exchanges.LoadAndDelete(r.Ask.Round)
	x := found.(*exchange)
	return d.effects(d.machine.Answered(now, x.call, x.response))
}

func (d *driven) effects(calls []*consensus.Call) []scheduler.Effect {
	var effects []scheduler.Effect
	for _, call := range calls {
		d.count++
		d.exchanges.Store(d.count, &exchange{call: call})
		effects = append(effects, scheduler.Ask{To: call.To, Round: d.count})
	}
	return effects
}
