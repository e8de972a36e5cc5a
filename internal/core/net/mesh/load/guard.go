package load

import (
	"fmt"
	"strings"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

const (
	// frameOverhead is the cost of a frame beyond its content: the length prefix, the muxer and
	// TLS.
	frameOverhead = 36
	// holdPoll is how often a held stream's peer is checked again.
	holdPoll = time.Second
)

// inspect sees each frame before gossipsub does, and rejects frames from ignored peers.
func (g *Gossip) inspect(from peer.ID, rpc *pubsub.RPC) error {
	now := time.Now()
	g.bytes.Add(int64(proto.Size(&rpc.RPC)) + frameOverhead)
	if g.validator.reputation.ignored(from, now) {
		g.cfg.Refused(api.RefusedIgnored)
		return fmt.Errorf("%s is ignored because of invalid gossip", from)
	}
	if g.validator.reputation.frame(from, now) {
		g.cfg.Refused(api.RefusedFlood)
		g.penalize(from, "too many frames")
		return fmt.Errorf("%s sends too many frames", from)
	}
	g.resubscribe(rpc)
	return nil
}

// penalize counts a fault of p, and resets its streams if that pushes it over the limit.
func (g *Gossip) penalize(p peer.ID, why string) {
	if !g.validator.reputation.penalize(p, time.Now()) {
		return
	}
	g.cfg.Logger.Warn("temporarily ignoring a peer's load reports: it sent too many invalid ones", "peer", p, "last", why)
	for _, c := range g.host.Network().ConnsToPeer(p) {
		for _, s := range c.GetStreams() {
			if s.Stat().Direction == network.DirInbound && strings.HasPrefix(string(s.Protocol()), link.GossipsubPrefix) {
				_ = s.Reset()
			}
		}
	}
}

// guardedHost is the host given to gossipsub. It withholds the streams of a peer while that peer is
// ignored.
type guardedHost struct {
	host.Host
	gossip *Gossip
}

// SetStreamHandler registers a handler behind the guard.
func (h guardedHost) SetStreamHandler(id libp2pproto.ID, next network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		if !h.gossip.hold(s) {
			_ = s.Reset()
			return
		}
		next(s)
	})
}

// hold leaves s unread while its peer is ignored. Resetting the stream would be worse: gossipsub
// gives up on a neighbor after a few resets, so the peer could never recover. Only a peer's latest
// stream is held. hold returns false for earlier streams and when gossip stops.
func (g *Gossip) hold(s network.Stream) bool {
	p := s.Conn().RemotePeer()
	if !g.validator.reputation.ignored(p, time.Now()) {
		return true
	}
	g.heldMu.Lock()
	if last := g.held[p]; last != nil {
		_ = last.Reset()
	}
	g.held[p] = s
	g.heldMu.Unlock()
	over := lifetime.Poll(g.ctx, holdPoll, func() bool {
		return !g.holds(p, s) || !g.validator.reputation.ignored(p, time.Now()) || s.Conn().IsClosed()
	})
	return g.release(p, s) && over
}

func (g *Gossip) holds(p peer.ID, s network.Stream) bool {
	g.heldMu.Lock()
	defer g.heldMu.Unlock()
	return g.held[p] == s
}

// release stops holding s, and reports whether it was still the held stream.
func (g *Gossip) release(p peer.ID, s network.Stream) bool {
	g.heldMu.Lock()
	defer g.heldMu.Unlock()
	if g.held[p] != s {
		return false
	}
	delete(g.held, p)
	return true
}

// rejectionTracer penalizes the peer that forwarded a rejected message. Gossipsub calls it
// synchronously, so it must not block.
type rejectionTracer struct {
	nopTracer
	g *Gossip
}

// RejectMessage counts gossipsub's own rejections. The validator has counted the rest.
func (t rejectionTracer) RejectMessage(msg *pubsub.Message, reason string) {
	switch reason {
	case pubsub.RejectMissingSignature, pubsub.RejectInvalidSignature, pubsub.RejectUnexpectedAuthInfo, pubsub.RejectSelfOrigin:
		t.g.cfg.Refused(api.RefusedSignature)
	case pubsub.RejectValidationFailed:
	case pubsub.RejectValidationQueueFull:
		t.g.cfg.Refused(api.RefusedFlood)
		return // all neighbors filled the queue, so the last one is not to blame
	default:
		return
	}
	t.g.penalize(msg.ReceivedFrom, reason)
}
