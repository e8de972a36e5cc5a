package view

import (
	"fmt"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxName and MaxVersion bound the strings in a Meta, in bytes.
	MaxName    = 64
	MaxVersion = 32
	// MaxSlots bounds what a member may claim, so that sums cannot overflow.
	MaxSlots = 1 << 16
)

// Meta is the metadata that a member publishes through the failure detector. It must fit in
// memberlist.MetaMaxSize (512) bytes.
type Meta struct {
	_       struct{} `cbor:",toarray"`
	Name    string
	Version string
	Boot    uint64
	Slots   int      // 0 while the member is paused
	Addrs   [][]byte // multiaddrs without /p2p/ID, best first
	// Draining means that the member accepts no new work and no new replicas.
	Draining bool
}

// Paused reports whether the member accepts no work for now. Meta cannot gain a field without breaking
// earlier releases, so a paused member announces that it has no slots, which they understand too.
func (m Meta) Paused() bool { return m.Slots == 0 && m.Boot != 0 }

// Encode drops addresses from the end until the result fits in limit bytes.
func (m Meta) Encode(limit int) []byte {
	m.Addrs = m.Addrs[:min(len(m.Addrs), link.MaxAddrs)]
	for {
		b := protocol.Encode(m)
		if len(b) <= limit || len(m.Addrs) == 0 {
			return b
		}
		m.Addrs = m.Addrs[:len(m.Addrs)-1]
	}
}

// DecodeMeta decodes another member's metadata and checks its bounds.
func DecodeMeta(b []byte) (Meta, error) {
	var m Meta
	if err := protocol.Decode(b, &m); err != nil {
		return Meta{}, err
	}
	if !m.Bounded() {
		return Meta{}, fmt.Errorf("decoding member metadata: out of bounds")
	}
	return m, nil
}

// Bounded reports whether m is within the limits.
func (m Meta) Bounded() bool {
	short := len(m.Name) <= MaxName && len(m.Version) <= MaxVersion && len(m.Addrs) <= link.MaxAddrs
	return short && 0 <= m.Slots && m.Slots <= MaxSlots
}

// Multiaddrs returns the member's addresses, skipping malformed ones.
func (m Meta) Multiaddrs() []ma.Multiaddr { return link.DecodeAddrs(m.Addrs) }
