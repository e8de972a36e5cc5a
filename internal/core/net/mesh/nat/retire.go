package nat

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

const (
	// retireAfter is how old a direct connection must be before it replaces a relayed one. By then
	// the peer opens its new streams on the direct connection too.
	retireAfter = 10 * time.Second
	// retirePoll is the average interval between two checks of a relayed connection.
	retirePoll = time.Second
	// flushTimeout bounds the round trip that precedes closing a relayed connection.
	flushTimeout = 30 * time.Second
)

// retirer closes relayed connections that a direct connection has replaced. Streams cannot move
// between connections, so a relayed connection stays open until its work has ended. libp2p opens
// all new streams on the direct connection.
type retirer struct {
	net network.Network
	log *slog.Logger

	watched sync.Map // network.Conn -> struct{}
}

// scan uses start to begin one goroutine for each newly replaced connection.
func (r *retirer) scan(start func(func(context.Context))) {
	for _, c := range r.net.Conns() {
		if !link.IsRelayed(c.RemoteMultiaddr()) || !r.replaced(c) {
			continue
		}
		if _, known := r.watched.LoadOrStore(c, struct{}{}); !known {
			start(func(ctx context.Context) {
				defer r.watched.Delete(c)
				r.retire(ctx, c)
			})
		}
	}
}

// replaced reports whether a shorter route than that of c has existed for retireAfter: a direct
// connection to its peer, or to a relay that c reaches through another. In the second case the peer is
// dialed again when c has closed.
func (r *retirer) replaced(c network.Conn) bool {
	beyondFirstRelay := append(link.RelaysOf(c.RemoteMultiaddr()), c.RemotePeer())[1:]
	return slices.ContainsFunc(beyondFirstRelay, func(p peer.ID) bool {
		direct := link.DirectConn(r.net, p)
		return direct != nil && time.Since(direct.Stat().Opened) > retireAfter
	})
}

// retire closes c once it is idle. It gives up if the direct connection is lost.
func (r *retirer) retire(ctx context.Context, c network.Conn) {
	for !c.IsClosed() && r.replaced(c) {
		if isDrained(ctx, c) && r.replaced(c) {
			r.log.Debug("closing an idle relayed connection in favor of a direct one", "peer", c.RemotePeer())
			_ = c.Close()
			return
		}
		// Each side sees the other's flush as work. The jitter keeps them from colliding forever.
		if !lifetime.Sleep(ctx, retirePoll/2+rand.N(retirePoll)) {
			return
		}
	}
}

// isDrained reports whether c has no work and no data in flight. A stream that is closed locally may
// still have some, and closing a relayed connection discards it.
func isDrained(ctx context.Context, c network.Conn) bool {
	if link.HasWork(c) || link.RoundTrip(ctx, c, flushTimeout) != nil {
		return false
	}
	return !link.HasWork(c)
}
