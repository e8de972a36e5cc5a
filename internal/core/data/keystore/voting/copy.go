package voting

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A newcomer copies the keys twice. After its invitation it copies them while the voters go on writing. Once it is
// a voter, no write can begin without it, so it fetches the changes since, and installs the epoch.

// maxPasses bounds how often one copy starts over, because the source has changed more than its log holds.
const maxPasses = 3

var errOvertaken = errors.New("the epoch has ended")

// invitation is a voter's request that this node copy the keys.
type invitation struct {
	from    peer.ID
	epoch   Epoch
	verdict Verdict // Installing, and then Done or Declined
}

// progress says how far a copy has come. While this node's log ends at own, its rows are those that the source had at theirs.
type progress struct {
	source      peer.ID
	own, theirs Mark
}

func (v *Voter) endOfLog() Mark {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.log.end
}

// invite answers OpInvite.
func (v *Voter) invite(from peer.ID, e Epoch) Verdict {
	if v.standing.verdict(e) != NoVote || v.standing.Leaving || v.disk.IsFull() {
		return Declined
	}
	if v.invitation.epoch != e {
		v.invitation = invitation{from, e, Installing}
		v.cfg.Wake()
	}
	verdict := v.invitation.verdict
	if verdict != Installing { // the next invitation starts over
		v.invitation = invitation{}
	}
	return verdict
}

// takeWork returns what other nodes have asked of the upkeep.
func (v *Voter) takeWork() (isSuspicious bool, i invitation) {
	v.mu.Lock()
	defer v.mu.Unlock()
	isSuspicious, v.isSuspicious = v.isSuspicious, false
	return isSuspicious, v.invitation
}

func (v *Voter) conclude(i invitation, verdict Verdict) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.invitation == i {
		v.invitation.verdict = verdict
	}
}

// replace stores rows of the voters of an epoch, in which this node does not vote yet. If written is not nil, the copy
// is now complete, and the node installs the epoch.
func (v *Voter) replace(e Epoch, rows []protocol.Row, written *Write) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	verdict := v.standing.verdict(e)
	if verdict != Installing && verdict != NoVote {
		return errOvertaken
	}
	state := v.standing.State
	if written != nil && verdict == Installing {
		state.Copy, state.Written = state.Known, *written
	}
	return v.write(state, rows)
}

// prepare follows an invitation, and tells the inviter when it is done.
func (n *Node) prepare(ctx context.Context, i invitation) error {
	err := n.copyFrom(ctx, i.from, i.epoch)
	if err == nil {
		n.voter.conclude(i, Done)
	} else {
		n.voter.conclude(i, Declined)
	}
	n.tell(ctx, []peer.ID{i.from}, &Request{Op: OpCheck})
	return err
}

// install completes a newcomer's copy from any other voter, preferably the one that it has copied from before.
func (n *Node) install(ctx context.Context, c *Config, view *View) error {
	sources := filter(c.Nodes(), func(id peer.ID) bool { return id != n.id && view.isAlive(id) })
	if i := slices.Index(sources, n.copied.source); i > 0 {
		sources[0], sources[i] = sources[i], sources[0]
	}
	err := errors.New("no other voter is online")
	for _, source := range sources {
		if err = n.copyFrom(ctx, source, c.Epoch); err == nil {
			n.tell(ctx, sources, &Request{Op: OpCheck})
			return nil
		}
	}
	return err
}

// copyFrom makes this node's rows equal to those of a voter, and installs the epoch if this node is a voter of it.
func (n *Node) copyFrom(ctx context.Context, source peer.ID, e Epoch) error {
	if n.copied.own != n.voter.endOfLog() {
		n.copied = progress{}
	}
	for passes := 0; passes <= maxPasses; {
		r, err := n.askOne(ctx, source, &Request{Op: OpChanges, Epoch: e, Mark: n.copied.theirs})
		if err != nil {
			return err
		}

		switch {
		case r.Gap:
			passes++
			err = n.compare(ctx, source, OpPage, e, func(all []difference) error {
				return n.take(ctx, source, e, theirRows(all), nil)
			})
		case r.More:
			err = n.take(ctx, source, e, r.Rows, nil)
		default:
			err = n.take(ctx, source, e, r.Rows, &r.Written)
		}
		if err != nil {
			return err
		}
		n.copied = progress{source: source, own: n.voter.endOfLog(), theirs: r.Mark}
		if n.voter.Standing().Copy.epoch() == e { // a write of a client may already be in the log
			n.copied = progress{}
		}
		if !r.Gap && !r.More {
			return nil
		}
	}
	return errors.New("the keys change faster than this node can copy them")
}

func (n *Node) take(ctx context.Context, source peer.ID, e Epoch, rows []protocol.Row, written *Write) error {
	if err := n.verify(ctx, source, rows...); err != nil {
		return err
	}
	return n.voter.replace(e, rows, written)
}

func theirRows(all []difference) (rows []protocol.Row) {
	for _, d := range all {
		rows = append(rows, d.theirs)
	}
	return rows
}

// compare calls each with the differences between this node's rows and another's, a page at a time. Equal pages do
// not travel.
func (n *Node) compare(ctx context.Context, other peer.ID, op Op, e Epoch, each func([]difference) error) error {
	for r := (Range{}); ; {
		ours, until, err := ReadPage(n.voter.disk, r)
		if err != nil {
			return err
		}
		theirs, err := n.askOne(ctx, other, &Request{Op: op, Epoch: e, Range: r.upTo(until), Sum: digestOf(ours)})
		if err != nil {
			return err
		}
		if all := differences(ours, theirs); len(all) > 0 {
			err = each(all)
		}
		if err != nil || theirs.Until == noEnd {
			return err
		}
		r.After = theirs.Until
	}
}

// askOne fails unless a node does what is asked.
func (n *Node) askOne(ctx context.Context, to peer.ID, q *Request) (*Response, error) {
	r := n.world.Ask(ctx, []peer.ID{to}, q, pageWait, nil)[to]
	if !r.is(Done) {
		return nil, fmt.Errorf("node %s has not sent its keys", to)
	}
	return r, nil
}
