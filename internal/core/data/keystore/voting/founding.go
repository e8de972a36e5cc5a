package voting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// errDiverged reports that two foundings of a region have met, and that both have written keys since.
var errDiverged = errors.New("two sets of voters have each written keys")

// errAwaited reports that a founding cannot begin yet. Only a change of the view can help.
var errAwaited = errors.New("a founding waits for members")

// participants returns the nodes that a founding must fence, as far as some members' standings show. These are all
// that could have the newest keys, and the live storing ones.
//
// A portable node can have the newest keys only if it is a voter, or if no stationary node has any.
func participants(known *Config, standings []*Standing, view *View) []peer.ID {
	voters := known.Nodes()
	for _, s := range standings {
		voters = append(voters, s.Known.Nodes()...)
	}
	isStationaryWithKeys := func(s *Standing) bool { return (s.Copy != nil || s.Upgraded) && !view.member(s.Self.Node).Portable }
	storing := view.storing()
	if len(standings) == 0 || slices.ContainsFunc(standings, isStationaryWithKeys) {
		storing = union(view.eligible(), filter(storing, view.isAlive))
	}
	return union(storing, filter(voters, view.remains))
}

// standings returns the standings in the responses, the newest copy first.
func (rs Responses) standings() (all []*Standing) {
	for _, id := range slices.Sorted(maps.Keys(rs)) {
		if r := rs[id]; r != nil && r.Standing != nil {
			s := *r.Standing
			s.Self.Node = id
			all = append(all, &s)
		}
	}
	damage := func(s *Standing) int { // of copies of one epoch, an intact one has every write
		if s.Copy.has(s.Self) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b *Standing) int {
		return cmp.Or(b.Copy.epoch().Compare(a.Copy.epoch()), damage(a)-damage(b), cmp.Compare(b.Written.At, a.Written.At))
	})
	return all
}

// sourceOf returns the node from whose copy a founding starts, or nil if no node has one. It fails with errDiverged.
func sourceOf(all []*Standing) (*Standing, error) {
	copies := filter(all, func(s *Standing) bool { return s.Copy != nil })
	if len(copies) == 0 {
		return nil, nil
	}
	// A former voter's copy is given up if there is no other way. That of a present voter never is.
	for _, kept := range [][]*Standing{copies, filter(copies, (*Standing).Holds)} {
		for _, source := range copies {
			if !slices.ContainsFunc(kept, func(s *Standing) bool { return !s.isIn(source.Copy) }) {
				return source, nil
			}
		}
	}
	return nil, errDiverged
}

// isDisputed reports whether some nodes vote in two foundings, of which neither has continued from the other.
func isDisputed(all []*Standing) bool {
	holders := filter(all, (*Standing).Holds)
	return slices.ContainsFunc(holders, func(s *Standing) bool { return !s.isIn(holders[0].Copy) })
}

// found runs a founding, unless a member knows of a later epoch than this node, which may know none.
func (n *Node) found(ctx context.Context, known *Config, view *View) error {
	alive := filter(participants(known, nil, view), view.isAlive)
	rs := n.world.Ask(ctx, alive, &Request{Op: OpStatus}, voterWait, nil)
	standings := rs.standings()
	if n.voter.Known().IsAfter(known) {
		return nil
	}
	if slices.ContainsFunc(standings, func(s *Standing) bool { return s.Founding }) {
		return errors.New("another node is founding")
	}

	// A fence stops the keys, so it is sent only if the founding can complete, or if the keys have to stop.
	fenced := participants(known, standings, view)
	if slices.ContainsFunc(fenced, view.isOffline) && !isDisputed(standings) {
		return errAwaited
	}
	if len(standings) < len(alive) {
		return errors.New("a member has not responded")
	}

	founding := Epoch{Founder: n.id}
	for _, s := range standings {
		founding.Generation = max(founding.Generation, s.Fence.Generation+1, s.Known.epoch().Generation+1)
	}
	n.voter.update(func(s *Standing) { s.Founding = true })
	defer n.voter.update(func(s *Standing) { s.Founding = false })
	rs = n.world.Ask(ctx, filter(fenced, view.isAlive), &Request{Op: OpFence, Epoch: founding}, pageWait, nil)
	fenced = union(fenced, participants(known, rs.standings(), view))
	if len(filter(fenced, rs.with(Done))) < len(fenced) {
		return errors.New("a member was not fenced")
	}

	c, err := n.firstConfig(ctx, founding, rs.standings())
	if err != nil {
		return err
	}
	n.voter.Learn(c)
	n.world.Ask(ctx, fenced, &Request{Op: OpStatus}, voterWait, nil)
	return nil
}

// firstConfig returns the epoch that a founding begins. If no node has a copy, this one merges the entries of all.
func (n *Node) firstConfig(ctx context.Context, founding Epoch, fenced []*Standing) (*Config, error) {
	source, err := sourceOf(fenced)
	if err != nil {
		return nil, err
	}
	if source != nil {
		ancestors := append(slices.Clone(source.Copy.Ancestors), source.Copy.Epoch)
		return &Config{
			Epoch: founding, Voters: []Seat{source.Self}, Ancestors: ancestors[max(0, len(ancestors)-maxAncestors):],
			Migration: source.Copy.Migration, Recovered: source.Written.At,
		}, nil
	}

	others := filter(fenced, func(s *Standing) bool { return s.Self.Node != n.id })
	self := n.voter.Standing()
	for _, s := range append([]*Standing{self}, others...) { // its own entries need no verification
		if err := n.migrate(ctx, s.Self.Node, founding); err != nil {
			return nil, fmt.Errorf("merging the keys of an earlier release: %w", err)
		}
	}
	if err := n.voter.Flush(); err != nil { // a node that hears of the epoch may drop its entries
		return nil, err
	}
	c := &Config{Epoch: founding, Voters: []Seat{self.Self}, Migration: founding}
	return c, n.voter.begin(c, n.world.Clock().UnixMicro())
}

// migrate merges a fenced node's entries into this node's rows. The later stamp wins, as it did among the entries.
func (n *Node) migrate(ctx context.Context, from peer.ID, founding Epoch) error {
	return n.compare(ctx, from, OpLegacy, founding, func(all []difference) error {
		var newer []protocol.Row
		for _, d := range all {
			ours, ourErr := d.ours.Entry()
			theirs, theirErr := d.theirs.Entry()
			if err := errors.Join(ourErr, theirErr); err != nil {
				return err
			}
			if (version{d.theirs, theirs}).replaces(version{d.ours, ours}) {
				newer = append(newer, d.theirs)
			}
		}
		if err := n.verify(ctx, from, newer...); err != nil {
			return err
		}
		return n.voter.merge(founding, newer)
	})
}

// merge stores rows for a founding of this node.
func (v *Voter) merge(founding Epoch, rows []protocol.Row) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.standing.Fence != founding || !v.standing.isFenced() {
		return errOvertaken
	}
	return v.write(v.standing.State, rows)
}

// begin installs the first epoch of a founding of this node, with whatever rows it has merged.
func (v *Voter) begin(c *Config, now int64) error {
	rows, _, err := ReadPage(v.disk, Range{})
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.standing.Fence != c.Epoch || !v.standing.isFenced() {
		return errOvertaken
	}
	v.standing.learn(c)
	if len(rows) > 0 {
		v.standing.Written = Write{Epoch: c.Epoch, At: now}
	}
	v.unsaved = true
	v.cfg.Changed()
	return nil
}
