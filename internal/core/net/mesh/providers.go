package mesh

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// reprovideInterval is how often provider records are republished. They expire after two days,
	// and the nodes that store them come and go.
	reprovideInterval = 8 * time.Hour
	// holdersTimeout bounds a provider lookup. The caller has other ways to find holders.
	holdersTimeout = 3 * time.Second
	// maxHoldersFound is how many providers a lookup asks for.
	maxHoldersFound = 16
)

// providerRecords publishes the DAGs that this node holds in the DHT. The records are hints: for up
// to two days they name dead nodes and nodes that have dropped the content.
type providerRecords struct {
	dht kademlia

	mu       sync.Mutex
	provider announcer // created by the first announcement
	provided map[protocol.CID]bool
	closed   bool
}

// Provide publishes that this node holds exactly the DAGs with these roots. It does not wait for
// the DHT.
func (m *Mesh) Provide(roots []protocol.CID) error {
	r := m.records.Load()
	if r == nil {
		return nil
	}
	return r.announce(roots)
}

func (r *providerRecords) announce(roots []protocol.CID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := make(map[protocol.CID]bool, len(roots))
	var begin, end []multihash.Multihash
	for _, c := range roots {
		if !r.provided[c] && !now[c] {
			begin = append(begin, c.Cid().Hash())
		}
		now[c] = true
	}
	for c := range r.provided {
		if !now[c] {
			end = append(end, c.Cid().Hash())
		}
	}
	if r.closed || len(begin)+len(end) == 0 {
		return nil
	}
	if r.provider == nil {
		p, err := r.dht.newAnnouncer()
		if err != nil {
			return fmt.Errorf("publishing provider records: %w", err)
		}
		r.provider = p
	}
	if err := r.provider.StopProviding(end...); err != nil {
		return fmt.Errorf("withdrawing provider records: %w", err)
	}
	if err := r.provider.StartProviding(false, begin...); err != nil {
		return fmt.Errorf("publishing provider records: %w", err)
	}
	r.provided = now
	return nil
}

func (r *providerRecords) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.provider == nil {
		return nil
	}
	return r.provider.Close()
}

// Holders returns the live members that the DHT lists as holding the DAG with this root. They may
// have dropped it since.
func (m *Mesh) Holders(ctx context.Context, root protocol.CID) []peer.ID {
	r := m.records.Load()
	if r == nil || r.dht.isEmpty() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, holdersTimeout)
	defer cancel()
	alive := m.Alive()
	var out []peer.ID
	for info := range r.dht.FindProvidersAsync(ctx, root.Cid(), maxHoldersFound) {
		if slices.Contains(alive, info.ID) {
			out = append(out, info.ID)
		}
	}
	return out
}
