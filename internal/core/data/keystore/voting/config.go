package voting

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// MaxVoters bounds the voters of a region.
	MaxVoters = 5
	// maxAncestors bounds the foundings that a Config remembers.
	maxAncestors = 16
)

// Epoch identifies one set of voters. A founding begins a generation, and each move adds a step.
type Epoch struct {
	Generation uint64  `cbor:"1,keyasint"`
	Founder    peer.ID `cbor:"2,keyasint,omitzero"`
	Step       uint64  `cbor:"3,keyasint"`
}

// Compare orders epochs. The zero Epoch sorts first.
func (e Epoch) Compare(o Epoch) int {
	return cmp.Or(cmp.Compare(e.Generation, o.Generation), cmp.Compare(e.Founder, o.Founder), cmp.Compare(e.Step, o.Step))
}

func (e Epoch) next() Epoch {
	e.Step++
	return e
}

// follows reports whether e is o, or was reached from it by moves alone.
func (e Epoch) follows(o Epoch) bool {
	return e.Generation == o.Generation && e.Founder == o.Founder && e.Step >= o.Step
}

// Seat is a node with one particular store; see [Disk.Seat].
type Seat struct {
	_     struct{} `cbor:",toarray"`
	Node  peer.ID
	Store uint64
}

// Config describes an epoch that was chosen. It is immutable.
type Config struct {
	Epoch  Epoch  `cbor:"1,keyasint"`
	Voters []Seat `cbor:"2,keyasint"`
	// Ancestors holds the epoch of the copy from which each founding has started, oldest first.
	Ancestors []Epoch `cbor:"3,keyasint,omitempty"`
	// Migration is the founding that has merged the keys of earlier releases.
	Migration Epoch `cbor:"4,keyasint"`
	// Recovered is the stamp's time of the last write in the copy from which this generation has started, or 0.
	Recovered int64 `cbor:"5,keyasint,omitempty"`
}

// Bounded reports whether an honest node could have sent the Config, which may be nil.
func (c *Config) Bounded() bool {
	if c == nil {
		return true
	}
	isDistinct := len(union(c.Nodes())) == len(c.Voters)
	countFits := 0 < len(c.Voters) && len(c.Voters) <= MaxVoters
	return isDistinct && countFits && len(c.Ancestors) <= maxAncestors
}

// epoch returns the zero Epoch for a nil Config.
func (c *Config) epoch() Epoch {
	if c == nil {
		return Epoch{}
	}
	return c.Epoch
}

// IsAfter reports whether c is a later epoch than other. Either may be nil.
func (c *Config) IsAfter(other *Config) bool { return c.epoch().Compare(other.epoch()) > 0 }

// Nodes returns the nodes of the voters. The Config may be nil.
func (c *Config) Nodes() []peer.ID {
	if c == nil {
		return nil
	}
	nodes := make([]peer.ID, len(c.Voters))
	for i, seat := range c.Voters {
		nodes[i] = seat.Node
	}
	return nodes
}

func (c *Config) has(seat Seat) bool { return c != nil && slices.Contains(c.Voters, seat) }

// deciders returns the voters that choose the next epoch. The last of an even number does not count, so that one half
// can go on after a split.
func (c *Config) deciders() []peer.ID {
	nodes := c.Nodes()
	if len(nodes)%2 == 0 {
		return nodes[:len(nodes)-1]
	}
	return nodes
}

// hasQuorum reports whether the voters that count can choose the next epoch.
func (c *Config) hasQuorum(counts func(peer.ID) bool) bool {
	deciders := c.deciders()
	return 2*len(filter(deciders, counts)) > len(deciders)
}

// descendsFrom reports whether the keys of c have continued from those of an epoch.
func (c *Config) descendsFrom(e Epoch) bool {
	return c.Epoch.follows(e) || slices.ContainsFunc(c.Ancestors, func(a Epoch) bool { return a.follows(e) })
}

// filter returns a new slice with the elements that match.
func filter[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(element T) bool { return !matches(element) })
}
