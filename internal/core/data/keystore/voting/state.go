package voting

import "github.com/meshnode/meshnode/internal/core/data/register/consensus"

// State is what a node stores besides its copy of the keys.
type State struct {
	// Scope names the mesh and the region. The State starts over if the node moves to another one, which Moves counts.
	Scope string `cbor:"1,keyasint"`
	Moves uint64 `cbor:"10,keyasint,omitempty"`
	Boots int64  `cbor:"2,keyasint"`
	// Known is the newest epoch that the node has heard of, and Copy the last one that it has installed.
	Known *Config `cbor:"3,keyasint,omitempty"`
	Copy  *Config `cbor:"4,keyasint,omitempty"`
	// Written describes the last write in the copy.
	Written Write `cbor:"5,keyasint,omitzero"`
	// Fence is a founding. The node takes no part in earlier epochs.
	Fence Epoch `cbor:"6,keyasint,omitzero"`
	// Seal is the node's vote on the epoch after Known.
	Seal consensus.SealVote `cbor:"7,keyasint"`
	// Upgraded means that an earlier release has used the store. Legacy means that the region has such a member, so
	// its keys are among the entries until the first founding.
	Upgraded bool `cbor:"8,keyasint,omitempty"`
	Legacy   bool `cbor:"9,keyasint,omitempty"`
}

// Write says when an entry was stored.
type Write struct {
	Epoch Epoch `cbor:"1,keyasint"`
	At    int64 `cbor:"2,keyasint"` // the time in its stamp
}

// Standing is what a node tells others about itself.
type Standing struct {
	State
	Self     Seat `cbor:"20,keyasint"`
	Leaving  bool `cbor:"21,keyasint,omitempty"`
	Full     bool `cbor:"22,keyasint,omitempty"`
	Founding bool `cbor:"23,keyasint,omitempty"` // it is running a founding
}

// HasLeftEntries reports whether the node refuses to treat keys as entries. That never changes back.
func (s *State) HasLeftEntries() bool { return s.Known != nil || s.Fence != Epoch{} }

// WasMigrated reports whether a founding has merged this node's entries.
func (s *State) WasMigrated() bool { return s.Known != nil && s.Known.Migration == s.Fence }

func (s *State) isWellFormed() bool {
	writesHaveCopy := s.Copy != nil || s.Written == Write{}
	return s.Known.Bounded() && s.Copy.Bounded() && writesHaveCopy
}

func (s *State) isFenced() bool { return s.Fence.Compare(s.Known.epoch()) > 0 }

// Holds reports whether the node is a voter of the newest epoch that it knows, and has the keys.
func (s *Standing) Holds() bool { return s.Known.has(s.Self) && s.Copy.epoch() == s.Known.Epoch }

// isIn reports whether nothing in the node's copy would be lost if c went on without it.
func (s *Standing) isIn(c *Config) bool {
	return s.Written == Write{} || c.descendsFrom(s.Copy.Epoch) || c.descendsFrom(s.Written.Epoch)
}

// verdict returns Done if the node votes in an epoch, and otherwise the reason why not.
func (s *Standing) verdict(e Epoch) Verdict {
	switch {
	case s.isFenced():
		return Fenced
	case s.Known == nil || s.Known.Epoch != e:
		return OtherEpoch
	case !s.Known.has(s.Self):
		return NoVote
	case !s.Holds():
		return Installing
	}
	return Done
}

// learn takes note of an epoch, and reports whether anything has changed.
func (s *Standing) learn(c *Config) bool {
	if !c.IsAfter(s.Known) {
		return false
	}
	if s.Holds() && !s.isIn(c) { // two foundings have met, and only a third can tell which keys count
		wasFenced := s.Fence.Compare(c.Epoch) >= 0
		if !wasFenced {
			s.Fence = c.Epoch
		}
		return !wasFenced
	}

	isFounded := c.Epoch.Step == 0 && s.Fence == c.Epoch
	continues := s.Holds() && !s.isFenced() && c.Epoch == s.Known.Epoch.next()
	if c.has(s.Self) && (isFounded || continues) {
		s.Copy = c
	}
	s.Known = c
	s.Seal = consensus.SealVote{}
	return true
}
