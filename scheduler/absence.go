package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

const (
	// majorityWait is how long portable nodes that are a majority wait for a stationary one.
	majorityWait = 10 * time.Minute
	// handBackAfter is how long a stationary node must have been in view before a job that was taken over is
	// its responsibility again. By then it has been told of the job twice.
	handBackAfter = protocol.DigestEvery + time.Second
	// maxAbsentNamed bounds the nodes that the reason for a wait names.
	maxAbsentNamed = 4
)

// absence decides whether this node may speak for the mesh while other members are out of reach (rule R27).
// Those may be running the job, or may have finished it long ago. While a job is held, its runs go on, but no
// script or command starts, and no failure or loss is recorded. An outnumbered node states no success either (rule R33).
//
// Invariants:
//   - A stationary node is held for protocol.Grace after a start or a loss at most, and never for a portable one.
//   - A job is held only if some member that is out of reach could run it.
//   - Neither applies to a node that lacks the majority which it requires.
type absence struct {
	plan    *Plan
	role    *role
	cluster *cluster

	missing []Node    // the members that are not live
	awake   time.Time // when this node started or last woke
	begun   time.Time // when the job began on this node, if it did
	isNew   bool      // it has begun since the last tick

	reach  *Reach    // may be nil
	wanted time.Time // when the job was committed on this node, or a user asked for it to run here

	needsMajority bool      // see RequireMajority
	majoritySince time.Time // since when portable nodes alone have been a majority
	metSince      time.Time // since when this portable node has seen a stationary one
}

// SetMissing sets all members of the job's region that are not live, but are expected back. The coordinator may
// keep the slice.
func (s *Steward) SetMissing(nodes []Node) {
	s.absence.missing = nodes
	s.cluster.gone = slices.DeleteFunc(s.cluster.gone, func(n Node) bool {
		_, expected := member.Find(nodes, n.ID)
		return !expected && !n.Guest
	})
}

// RequireMajority holds the job for as long as this node reaches no majority of the storing members.
func (s *Steward) RequireMajority() { s.absence.needsMajority = true }

// SetAwake sets the time at which this node started or last woke.
func (s *Steward) SetAwake(at time.Time) {
	s.absence.awake = at
	s.absence.majoritySince = time.Time{}
	s.absence.metSince = time.Time{}
}

// SkipNews ends the wait that follows this node's start, because the user wants the job to run now.
func (s *Steward) SkipNews(now time.Time) {
	s.absence.begun = now
	s.absence.wanted = now
}

// SetReach shares the node's Reach with the coordinator.
func (s *Steward) SetReach(r *Reach) { s.absence.reach = r }

// TakeOver returns the effect that lets portable nodes run the job until they next meet a stationary one. It
// returns none unless this node is portable, and reaches no stationary one. It stops waiting for the silent runs
// on those, because the user wants the job to run now.
func (s *Steward) TakeOver(now time.Time) (out []Effect) {
	unreached := s.absence.unreached(now)
	if len(unreached) == 0 {
		return nil
	}
	isSilent := func(_ protocol.Key, c claim) bool { return now.Sub(s.claims.heardAt(c)) >= protocol.ClaimTTL }
	for _, id := range unreached {
		out = append(out, s.claims.free(now, id, isSilent, "its node is out of reach, and the job was taken over")...)
	}
	return append(out, s.absence.assign(true)...)
}

// updateHold decides whether the job is held. The heartbeat that ends a hold may arrive before the claims and
// receipts of the nodes that were out of reach, so the coordinator collects those first.
func (s *Steward) updateHold(now time.Time) {
	wasHeld := s.cluster.onHold()
	s.cluster.hold = s.absence.hold(now)
	if wasHeld && !s.cluster.onHold() && s.role.heardSince(now.Add(-protocol.RankWait)) {
		s.role.collectClaims(now.Add(protocol.RankWait))
	}
}

// Checked is like Plan.Checked, but ignores a loss while the job is held.
func (s *Steward) Checked(k protocol.Key, result protocol.CID, found bool) []Effect {
	if !found && s.cluster.onHold() {
		return nil
	}
	return s.plan.Checked(k, result, found)
}

// takenOver reports whether portable nodes may run the job without a stationary one.
func (p *Plan) takenOver() bool {
	f := p.Ledger.Fact(protocol.Assigned)
	return f != nil && f.Custody.Portable
}

// byRound orders Assigned facts, with the highest round first.
func byRound(a, b statement) int {
	x, y := a.open.Custody, b.open.Custody
	return cmp.Or(cmp.Compare(y.Round, x.Round), lists.TrueFirst(x.Portable, y.Portable), byID(a, b))
}

// assign returns the effect that gives the job to the portable nodes, or takes it from them.
func (a *absence) assign(portable bool) []Effect {
	custody := &protocol.Custody{Round: 1, Portable: portable}
	if f := a.plan.Ledger.Fact(protocol.Assigned); f != nil {
		custody.Round = f.Custody.Round + 1
	}
	return []Effect{Record{Fact: protocol.Fact{Job: a.plan.Job, Kind: protocol.Assigned, Custody: custody}}}
}

// isStationaryStore reports whether a member is stationary and may coordinate jobs.
func isStationaryStore(n Node) bool { return !n.Portable && !n.NoStore }

// self returns this node as it is in the view.
func (a *absence) self() Node {
	n, _ := member.Find(a.cluster.live, a.role.node)
	return n
}

// unreached returns the stationary storing members if this node is portable and reaches none of them.
//
// The failure detector takes seconds, and a takeover less. A coordinator whose heartbeats have stopped therefore
// counts as out of reach, unless it is still in the view after protocol.Grace. It then only ignores the job.
func (a *absence) unreached(now time.Time) (out []peer.ID) {
	if !a.cluster.portables[a.role.node] {
		return nil
	}
	for _, n := range a.cluster.live {
		if !isStationaryStore(n) || n.Guest {
			continue
		}
		silence := a.role.silence(now, n.ID)
		if silence < protocol.RankWait || silence >= protocol.Grace {
			return nil
		}
		out = append(out, n.ID)
	}
	for _, n := range a.missing {
		if isStationaryStore(n) {
			out = append(out, n.ID)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// begin records that the job has just been committed or started on this node.
func (a *absence) begin(now time.Time) {
	a.begun = now
	a.wanted = now
	a.isNew = true
}

// needsOnlySubmitter reports whether the job goes on wherever its submitter is, because no other side could finish
// it. An uncommitted script may be running on a worker that has all its files.
func (a *absence) needsOnlySubmitter() bool { return a.plan.Uncommitted() && !a.plan.traits.Scripts }

// followCustody takes over a job that no stationary node can have, and hands a job back once one has it.
func (a *absence) followCustody(now time.Time) []Effect {
	isNew := a.isNew || a.needsOnlySubmitter() && a.plan.mayOffer(a.role.node)
	a.isNew = false
	if !a.cluster.portables[a.role.node] || a.self().NoStore || a.plan.Ended() != nil {
		return nil
	}
	if !slices.ContainsFunc(a.cluster.live, isStationaryStore) {
		a.metSince = time.Time{}
		if isNew && !a.plan.takenOver() && slices.ContainsFunc(a.missing, isStationaryStore) {
			return a.assign(true)
		}
		return nil
	}

	a.metSince = cmp.Or(a.metSince, now)
	if a.plan.takenOver() && now.Sub(a.metSince) >= handBackAfter {
		return a.assign(false)
	}
	return nil
}

// hold returns why the job is held, or the zero value.
func (a *absence) hold(now time.Time) wait {
	unreached := a.unreached(now)
	if len(unreached) == 0 || !a.isMajority(unreached) {
		a.majoritySince = time.Time{}
	} else {
		a.majoritySince = cmp.Or(a.majoritySince, now)
	}

	if a.needsMajority && a.role.acting && !a.isMajority(a.silentAfterTakeover(now)) {
		const format = "node %s requires a majority of the storing nodes, and reaches too few; the job continues when more are back"
		return wait{fmt.Sprintf(format, a.role.node), protocol.CauseAway}
	}

	if a.runsOnlyHere() || !a.role.acting {
		return wait{}
	}
	if len(unreached) > 0 && a.mayRunElsewhere(unreached) {
		if a.majoritySince.IsZero() || now.Sub(a.majoritySince) < majorityWait {
			return wait{a.describeUnreached(unreached), protocol.CauseAway}
		}
	}
	if until := a.awake.Add(protocol.Grace); now.Before(until) && a.awaitsNews() {
		text := fmt.Sprintf("node %s has just started or woken, and has not heard from the other nodes, "+
			"which may have run the job meanwhile; it waits for them until %s", a.role.node, until.UTC().Format(time.RFC3339))
		return wait{text, protocol.CauseAway}
	}
	if a.isOutnumbered(now) {
		text := fmt.Sprintf("node %s reaches no majority of the storing nodes, and the others may be running the job; "+
			"it waits for them until %s", a.role.node, a.reach.until.UTC().Format(time.RFC3339))
		return wait{text, protocol.CauseAway}
	}
	return wait{}
}

// isOutnumbered reports whether a larger side may be running the job, and may get another result.
func (a *absence) isOutnumbered(now time.Time) bool {
	m := a.plan.Manifest
	if !a.reach.holds(now, m.Created) || !a.reach.holds(now, a.wanted) {
		return false
	}
	hasOneResult := m.Mode == protocol.Strict || m.Policy.Once || a.plan.traits.Replicas
	return !hasOneResult && !a.runsOnlyHere() && a.mayRunElsewhere(nil)
}

// runsOnlyHere reports whether this side goes on with the job, even if all other nodes are absent.
func (a *absence) runsOnlyHere() bool {
	return a.needsOnlySubmitter() || a.plan.takenOver() && a.cluster.portables[a.role.node]
}

// silentAfterTakeover returns the silent coordinators, unless this node is the first. It may be the one that is cut off,
// which the failure detector takes longer to notice than a takeover does. The silence of later coordinators means nothing
// to the first, because they may have parked the job.
func (a *absence) silentAfterTakeover(now time.Time) (silent []peer.ID) {
	if slices.Index(a.role.coordinators, a.role.node) < 1 {
		return nil
	}
	for _, id := range a.role.coordinators {
		if id != a.role.node && a.role.silence(now, id) >= protocol.RankWait {
			silent = append(silent, id)
		}
	}
	return silent
}

// isMajority reports whether this node reaches most of the storing members.
func (a *absence) isMajority(unreached []peer.ID) bool {
	lead := 0
	for _, n := range slices.Concat(a.cluster.live, a.missing) {
		switch {
		case n.NoStore || n.Guest:
		case n.Offline || slices.Contains(unreached, n.ID):
			lead--
		default:
			lead++
		}
	}
	return lead > 0
}

// mayRunElsewhere reports whether a member that is missing, or one of some live ones, could run the job.
func (a *absence) mayRunElsewhere(doubted []peer.ID) bool {
	needs := NeedsOf(a.plan.Manifest, DataStage(a.plan.Manifest))
	could := func(n Node) bool {
		unknown := n.Has.Cores == 0 && !n.NoWork
		return unknown || n.CanLater(needs)
	}
	isDoubted := func(n Node) bool { return slices.Contains(doubted, n.ID) && could(n) }
	return slices.ContainsFunc(a.missing, could) || slices.ContainsFunc(a.cluster.live, isDoubted)
}

// freshFrom returns the time from which heartbeats are news. Earlier ones may have waited in a socket during a sleep.
func (a *absence) freshFrom() time.Time { return a.awake.Add(protocol.RankWait) }

// awaitsNews reports whether the job dates from before this node started or woke, and no other coordinator has
// been heard since, although one may have run it. The view may still be that from before a sleep.
func (a *absence) awaitsNews() bool {
	isNew := !a.begun.Before(a.awake) || a.plan.Manifest.Created.After(a.awake)
	if isNew || a.role.heardSince(a.freshFrom()) {
		return false
	}
	portable := a.cluster.portables[a.role.node]
	matters := func(n Node) bool { return isStationaryStore(n) || portable && !n.NoStore }
	isFellow := func(n Node) bool {
		return n.ID != a.role.node && slices.Contains(a.role.coordinators, n.ID) && matters(n)
	}
	if !slices.ContainsFunc(a.missing, matters) && !slices.ContainsFunc(a.cluster.live, isFellow) {
		return false
	}
	others := lists.Without(member.IDs(a.cluster.live), a.role.node)
	return a.mayRunElsewhere(others)
}

func (a *absence) describeUnreached(unreached []peer.ID) string {
	names := strings.Join(idStrings(lists.First(maxAbsentNamed, unreached)), ", ")
	if more := len(unreached) - maxAbsentNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	text := fmt.Sprintf("node %s is portable and reaches no stationary node (%s), and those may be running the job; "+
		"it continues when one is back", a.role.node, names)
	if !a.majoritySince.IsZero() {
		text += ", or at " + a.majoritySince.Add(majorityWait).UTC().Format(time.RFC3339)
	}
	return text + fmt.Sprintf("; to run it here, use meshnode job takeover %s, "+
		"or remove nodes that are gone for good with meshnode member remove", a.plan.Job)
}

// prefersStationary reports whether a portable node should leave the job's scripts to one of some nodes that have
// room. That takes a stationary one with at least half its cores and memory.
func (p *Plan) prefersStationary(n Node, withRoom []Node) bool {
	if !n.Portable || !p.traits.Scripts {
		return false
	}
	return slices.ContainsFunc(withRoom, func(other Node) bool {
		return !other.Portable && 2*other.Has.Cores >= n.Has.Cores && other.Has.Memory >= n.Has.Memory/2
	})
}
