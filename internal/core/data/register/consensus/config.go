package consensus

import (
	"bytes"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// maxVersion bounds the length of a version.
const maxVersion = 64

// Replica is a member of an epoch.
type Replica struct {
	Node peer.ID `cbor:"1,keyasint"`
	// Seat identifies the node's record. It is 0 for one that was created with the register.
	Seat uint64 `cbor:"2,keyasint,omitempty"`
}

// Config describes an epoch. It is immutable.
type Config struct {
	Creator  peer.ID   `cbor:"1,keyasint"`
	Epoch    uint64    `cbor:"2,keyasint,omitempty"`
	Replicas []Replica `cbor:"3,keyasint"`
	// Size is the number of replicas that the register was created with, and should have.
	Size int `cbor:"4,keyasint"`
	// Base is the version that the epoch starts from. Equal Configs thus stand for equal values.
	Base string `cbor:"5,keyasint,omitempty"`
}

// First returns the Config of epoch 0, which a register's ID spells out.
func First(creator peer.ID, nodes []peer.ID) Config {
	c := Config{Creator: creator, Size: len(nodes)}
	for _, node := range nodes {
		c.Replicas = append(c.Replicas, Replica{Node: node})
	}
	return c
}

// Nodes returns the nodes of the replicas.
func (c Config) Nodes() []peer.ID {
	var nodes []peer.ID
	for _, r := range c.Replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}

// Has reports whether a node is a replica.
func (c Config) Has(node peer.ID) bool { return slices.Contains(c.Nodes(), node) }

// IsMajority reports whether count replicas are a majority.
func (c Config) IsMajority(count int) bool { return 2*count > len(c.Replicas) }

// blocks reports whether the other replicas are no majority without count of them.
func (c Config) blocks(count int) bool { return !c.IsMajority(len(c.Replicas) - count) }

func (c Config) equal(other Config) bool {
	return bytes.Equal(protocol.Encode(c), protocol.Encode(other))
}

func (c Config) bounded() bool {
	hasReplicas := 0 < len(c.Replicas) && len(c.Replicas) <= c.Size
	return hasReplicas && c.Size <= protocol.DefaultCopies && len(c.Base) <= maxVersion
}

// An entry holds a version, or sealMark and the next Config. The value travels beside the entry, so
// that it can be larger than a key's.
const sealMark = "\x00"

func entryName(token string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceLocks, Key: token}
}

// readEntry decodes an entry. It returns nil for an empty or malformed one. Replicas hear only from
// the proposer itself, so an entry needs no signature.
func readEntry(body []byte) *protocol.Entry {
	entry, err := protocol.ReadEntry(protocol.Signed{Body: body})
	if err != nil {
		return nil
	}
	return entry
}

func seal(next Config) *protocol.Entry {
	return &protocol.Entry{Value: append([]byte(sealMark), protocol.Encode(next)...)}
}

// successor returns the Config that an entry is sealed with, or nil.
func successor(entry *protocol.Entry) *Config {
	if entry == nil {
		return nil
	}
	encoded, sealed := bytes.CutPrefix(entry.Value, []byte(sealMark))
	var next Config
	if !sealed || protocol.Decode(encoded, &next) != nil || !next.bounded() {
		return nil
	}
	return &next
}

// contentOf returns what an entry holds, which is "" if the register was never written.
func contentOf(entry *protocol.Entry) string {
	if entry == nil {
		return ""
	}
	return string(entry.Value)
}

// baseEntry returns the entry that an epoch starts with. Its stamp precedes every ballot. The seal's
// stamp would not do, because a proposer may rewrite the seal later than the next epoch's first write.
func baseEntry(token string, c Config) []byte {
	if c.Base == "" {
		return nil
	}
	stamp := protocol.Stamp{At: 1, By: c.Creator}
	return protocol.Encode(&protocol.Entry{EntryName: entryName(token), Value: []byte(c.Base), Stamp: stamp})
}
