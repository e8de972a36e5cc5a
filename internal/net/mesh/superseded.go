package mesh

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

const (
	// An older connection is checked when a newer one opens, unless they are closer than simultaneous.
	simultaneous = 2 * time.Second
	// checkTimeout, plus checkTrips round trips, is how long it has to answer.
	checkTimeout = time.Second
	checkTrips   = 4
)

// closeSuperseded closes the older connections to the peer of c that no longer work. A member that has
// changed its address leaves one behind, and libp2p would keep choosing it for new streams.
func (m *Mesh) closeSuperseded(c network.Conn) {
	timeout := checkTimeout + checkTrips*m.RoundTrip(c.RemotePeer())
	for _, old := range m.host.Network().ConnsToPeer(c.RemotePeer()) {
		if c.Stat().Opened.Sub(old.Stat().Opened) < simultaneous {
			continue
		}
		go func() { // exits after the timeout, or when the host closes
			if isSilent(old, timeout) {
				_ = old.Close()
			}
		}()
	}
}

// isSilent reports whether the other end of c fails to greet a new stream in time.
func isSilent(c network.Conn, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if s, err := c.NewStream(ctx); err == nil {
		defer s.Reset()
		defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
		_, _ = s.Read(make([]byte, 1)) // a host begins to negotiate the protocol at once
	}
	return ctx.Err() != nil
}
