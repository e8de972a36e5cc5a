package voting

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A write is safe with any flushed entry of a voter as its parent, because the others refuse a parent that is outdated.
// It looks at all of them only so that it fails without effect if one is gone. A busy voter has just heard from them, so
// its writes take the parent from its own copy, and need one round instead of two.

// contactTTL is how long a round with all voters shows that they are there.
const contactTTL = 100 * time.Millisecond

// contact is the last round of a node's operations in which all voters did their part.
type contact struct {
	epoch  Epoch
	at     time.Time
	sweeps []uint64 // as a look has found them, before or in that round
}

func (a *attempt) noteContact(seen *sighting) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.contact = contact{a.config.Epoch, a.world.Now(), seen.sweeps}
}

// glance returns what this node's copy has for a name, or nil if the write must look at all voters.
func (a *attempt) glance(name protocol.EntryName) *sighting {
	a.mu.Lock()
	last := a.contact
	a.mu.Unlock()
	isRecent := last.epoch == a.config.Epoch && a.world.Now().Sub(last.at) < contactTTL
	isBusy := a.running.Load() > 1
	if !isRecent || !isBusy {
		return nil
	}

	row, ok := a.voter.flushedRow(last.epoch, name)
	if !ok {
		return nil
	}
	entry, err := row.Entry()
	if err != nil {
		return nil
	}
	return &sighting{newest: version{row, entry}, sweeps: last.sweeps}
}

// flushedRow returns the row of a name, if the node votes in an epoch and a power failure could not change the row.
func (v *Voter) flushedRow(e Epoch, name protocol.EntryName) (_ protocol.Row, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	unflushed, isWhole := v.log.since(v.flushedAt)
	if v.standing.verdict(e) != Done || !isWhole || slices.Contains(unflushed, name) {
		return protocol.Row{}, false
	}
	row, err := v.disk.Get(name)
	return row, err == nil
}
