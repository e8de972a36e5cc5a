package exchange

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Spared is a peer that should send as little as possible. It redirects a fetch that stores its blocks to any recent
// recipient of them, as it does with copies.
type Spared struct {
	Peer peer.ID
	Last bool // others have the content too, so all of them are asked first
}

type sparedKey struct{}

// WithSpared returns a context whose fetches spare a peer.
func WithSpared(ctx context.Context, s Spared) context.Context {
	return context.WithValue(ctx, sparedKey{}, s)
}

func sparedIn(ctx context.Context) Spared {
	s, _ := ctx.Value(sparedKey{}).(Spared)
	return s
}

// order returns sources in the order in which they are asked.
func (s Spared) order(sources []peer.ID) []peer.ID {
	at := slices.Index(sources, s.Peer)
	if !s.Last || at < 0 {
		return sources
	}
	return slices.Concat(sources[:at], sources[at+1:], []peer.ID{s.Peer})
}

// adapt returns req as it is sent to source.
func (s Spared) adapt(req request, source peer.ID) request {
	if source == s.Peer && req.Purpose == forUse && req.Shared {
		req.Purpose = forCopy
	}
	return req
}
