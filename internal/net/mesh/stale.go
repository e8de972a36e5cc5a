package mesh

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// staleAfter is how long a member may be dead and say nothing on a connection
// that still stands before the connection is dropped. TCP tries what it could
// not deliver again after 0.2 s, 0.4 s and so on: when a link has been down for
// 15 s, its connections stay dumb for 12 s more, while a new one works at once.
// A member that was given up by mistake has this long to say so, as the keeper
// asks it to: a new connection would only add to the load that made the mistake.
const staleAfter = 5 * time.Second

// dropStale closes the connections to members that are dead and silent, so that
// the keeper dials them again.
func (m *Mesh) dropStale(now time.Time) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, p := range m.view.silent(now) {
		if m.host.Network().Connectedness(p) != network.Connected {
			continue
		}
		m.log.Debug("connection dropped, its peer is dead and silent", "peer", p)
		// At once, since each may wait for a moment to say goodbye.
		wg.Go(func() { _ = m.host.Network().ClosePeer(p) })
	}
}

// silent are the members that have been dead, and were not heard of directly,
// for staleAfter.
func (v *view) silent(now time.Time) []peer.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []peer.ID
	for p, s := range v.known {
		if p != v.self && s.state() == StateDead && now.Sub(later(s.since, s.heard)) > staleAfter {
			out = append(out, p)
		}
	}
	return out
}
