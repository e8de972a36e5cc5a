package voting

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// stampSlots is the number of consecutive runs of a node whose stamps cannot be equal.
const stampSlots = 16

// operation reads or changes one name.
//
// It looks at every voter, and takes the newest entry that it finds as the parent. It then stores a successor of the
// parent, or the parent itself if a voter lacks it. A voter accepts that unless it has an entry newer than the parent.
// An entry is committed once every voter has held it, and only a committed entry is returned.
//
// This needs no promises. Suppose that s is committed, and that d is the first newer entry to be stored without
// descending from s. Its voter held s before, so the parent of d is at least as new as s. That parent was stored
// earlier than d, so it descends from s, and then so does d.
type operation struct {
	name   protocol.EntryName
	change scheduler.Change // nil for a read

	hasBegun bool
	sent     []proposal // the entries that may have been stored, oldest first
	result   *protocol.Entry
	refusal  error // of change
}

// proposal is an entry that an operation has made.
type proposal struct {
	version
	parent protocol.Stamp
}

// version is a row with its entry, which is nil if the row is absent.
type version struct {
	row   protocol.Row
	entry *protocol.Entry
}

// sighting is what the voters had for a name.
type sighting struct {
	newest      version
	isUnanimous bool
	sweeps      []uint64
}

// Read returns the entry of a name, or nil. It fails with ErrLegacy and *UnavailableError.
func (n *Node) Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	return n.Change(ctx, name, nil)
}

// Change atomically replaces the entry of a name with the result of change, which may be called more than once. It
// fails like Read, and with the error of change. A node must run only one Change of a name at a time.
func (n *Node) Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	n.running.Add(1)
	defer n.running.Add(-1)
	o := &operation{name: name, change: change}
	err := n.retry(ctx, voterWait, func(a *attempt) error { return o.try(ctx, a) })
	if err == nil {
		return o.result, o.refusal
	}
	if len(o.sent) == 0 {
		return nil, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range o.sent {
		n.doubted = max(n.doubted, p.entry.Stamp.At)
	}
	if ctx.Err() != nil {
		return nil, err
	}
	unavailable, ok := errors.AsType[*UnavailableError](err)
	if !ok {
		return nil, errors.Join(protocol.ErrUnconfirmed, err)
	}
	unavailable.WasSent = true
	return nil, unavailable
}

func (o *operation) try(ctx context.Context, a *attempt) error {
	if o.change != nil && a.awaitsGrowth(a.config) {
		return errStalled
	}
	if next, own := o.beginAlone(a); own != nil {
		return o.propose(ctx, a, next, own)
	}
	seen, err := a.look(ctx, o.name)
	if err != nil {
		return err
	}
	current := seen.newest.entry
	o.result, o.refusal = current, nil
	if o.change == nil {
		return a.commit(ctx, seen)
	}

	own, err := o.findOwn(current)
	if err != nil {
		return err
	}
	if own != nil {
		o.result = own
		return a.commit(ctx, seen)
	}

	// An earlier proposal with this parent may still arrive, so there must be no second one.
	i := slices.IndexFunc(o.sent, func(p proposal) bool { return p.parent == stampOf(current) })
	if i >= 0 {
		o.result = o.sent[i].entry
		_, err := a.store(ctx, o.sent[i].row, o.sent[i].parent, seen)
		return err
	}
	next, refusal := o.change(current)
	if refusal != nil {
		o.refusal = refusal
		return a.commit(ctx, seen)
	}
	return o.propose(ctx, a, next, seen)
}

// beginAlone returns what a write can propose at its first attempt without a look (glance.go), or nil.
func (o *operation) beginAlone(a *attempt) (next *protocol.Entry, own *sighting) {
	if o.change == nil || o.hasBegun {
		return nil, nil
	}
	o.hasBegun = true
	if own = a.glance(o.name); own == nil {
		return nil, nil
	}
	next, refusal := o.change(own.newest.entry)
	if refusal != nil { // only a committed entry may cause one
		return nil, nil
	}
	return next, own
}

// findOwn returns the entry of this operation that is current, or that current descends from, if there is one.
func (o *operation) findOwn(current *protocol.Entry) (*protocol.Entry, error) {
	if current == nil || len(o.sent) == 0 {
		return nil, nil
	}
	first := o.sent[0].entry.Stamp
	last, isKnown := current.LastOf(first.By, first)
	if !isKnown {
		return nil, errors.New("too many other nodes have written the key since")
	}
	for _, p := range o.sent {
		if p.entry.Stamp == last {
			return p.entry, nil
		}
	}
	return nil, nil
}

// propose stores a successor of the newest entry.
func (o *operation) propose(ctx context.Context, a *attempt, next *protocol.Entry, seen *sighting) error {
	parent := stampOf(seen.newest.entry)
	floor := parent.At
	if len(o.sent) > 0 {
		floor = max(floor, o.sent[len(o.sent)-1].entry.Stamp.At)
	}
	entry := &protocol.Entry{EntryName: o.name, Value: next.Value, Deleted: next.Deleted, Stamp: a.stampAfter(floor)}
	entry.After(seen.newest.entry)
	signed, err := a.world.Sign(entry)
	if err != nil {
		return err
	}

	row := protocol.Row{Name: o.name, Signed: signed}
	rs, err := a.store(ctx, row, parent, seen)
	wasRefused := func(id peer.ID) bool { return rs[id] != nil && rs[id].Verdict != Done }
	if len(filter(a.config.Nodes(), wasRefused)) < len(a.config.Voters) {
		o.sent = append(o.sent, proposal{version{row, entry}, parent})
	}
	o.result = entry
	return err
}

// stampAfter returns a stamp that differs from those of this node's writes that may still arrive, even if the clock is
// wrong. Such a write has a lower stamp, or is from an earlier run, whose times leave another remainder.
func (n *Node) stampAfter(floor int64) protocol.Stamp {
	n.mu.Lock()
	at := max(n.world.Clock().UnixMicro(), floor+1, n.doubted+1)
	n.mu.Unlock()
	slot := n.voter.Standing().Boots % stampSlots
	at += (slot - at%stampSlots + stampSlots) % stampSlots
	return protocol.Stamp{At: at, By: n.id}
}

// look returns what the voters have for a name.
func (a *attempt) look(ctx context.Context, name protocol.EntryName) (*sighting, error) {
	voters := a.config.Nodes()
	rs, err := a.askAll(ctx, voters, &Request{Op: OpLook, Name: name})
	if err != nil {
		return nil, err
	}

	seen, source := &sighting{isUnanimous: true}, voters[0]
	for i, id := range voters {
		row := rs[id].Rows[0]
		seen.sweeps = append(seen.sweeps, rs[id].Sweep)
		if i > 0 && row.Equal(seen.newest.row) {
			continue
		}
		entry, err := row.Entry()
		if err != nil {
			return nil, err
		}
		other := version{row, entry}
		if i > 0 {
			seen.isUnanimous = false
		}
		if i == 0 || other.replaces(seen.newest) {
			seen.newest, source = other, id
		}
	}
	a.noteContact(seen)
	if own := rs[a.id]; own != nil && own.Rows[0].Equal(seen.newest.row) {
		source = a.id
	}
	return seen, a.verify(ctx, source, seen.newest.row)
}

func (v version) replaces(other version) bool {
	if v.entry == nil || other.entry == nil {
		return v.entry != nil
	}
	return v.entry.Replaces(v.row.Signed.Body, other.entry, other.row.Signed.Body)
}

// verify checks rows from a node. Those in this node's copy were checked when they arrived.
func (n *Node) verify(ctx context.Context, from peer.ID, rows ...protocol.Row) error {
	if from == n.id {
		return nil
	}
	return n.world.Verify(ctx, from, rows)
}

// commit makes sure that every voter has held the newest entry.
func (a *attempt) commit(ctx context.Context, seen *sighting) error {
	if seen.isUnanimous {
		return nil
	}
	_, err := a.store(ctx, seen.newest.row, seen.newest.entry.Stamp, seen)
	return err
}

func (a *attempt) store(ctx context.Context, row protocol.Row, parent protocol.Stamp, seen *sighting) (Responses, error) {
	q := &Request{Op: OpStore, Row: &row, Sweeps: seen.sweeps}
	if !parent.IsZero() {
		q.Parent = &parent
	}
	rs, err := a.askAll(ctx, a.config.Nodes(), q)
	if err == nil {
		a.noteContact(seen)
	}
	return rs, err
}
