package quorum

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// All replicas of an entry may be laptops, which leave together. A stationary node therefore mirrors the
// entry, and is a replica once they have left. It gets no vote by that, so quorums stay the same.
//
//   - An access returns a value, even one that it has only read, only when a stationary node has it.
//   - An access sends a mirror only a value that a quorum has chosen.
//   - An access consults a stationary node along with the replicas, and builds on the newest value of
//     either. Laptops that return then see what was written in their absence.
//
// Anti-entropy may bring a mirror a value that no quorum has chosen. Building on it is as safe as on the same
// value at a replica: its writer had a quorum's promises, so it follows every value chosen under a lower ballot.

// The requests that an Access sends to a stationary node, which need not be a replica.
const (
	AskConsult effect.Question = "consult" // like AskLook
	AskMirror  effect.Question = "mirror"  // like AskCopy
)

// mirrors is what an access knows about the stationary nodes.
type mirrors struct {
	nodes   []peer.ID // the live ones that are not full, in rank order; none if the access needs no mirror
	skipped []peer.ID // the full ones

	// The remaining fields cover one round.
	records  protocol.Records // what the nodes are known to have between them
	heard    bool             // some node has said what it has, or has stored a value
	complete bool             // that node has a complete copy of the bucket

	question effect.Question       // the one that next and due are about
	next     time.Time             // when to ask another node
	due      map[peer.ID]time.Time // when a node may be asked again
}

// RequireStationary makes the access wait for a node that is not portable, as long as one is live and has
// room. Call it before the first Tick.
func (a *Access) RequireStationary(portables rendezvous.Portables) {
	stationary := portables.Stationary(a.ranked)
	if len(stationary) < len(a.ranked) {
		a.mirrors.nodes = stationary
	}
}

// Skipped returns the stationary nodes if the access had to do without them, because all were full.
func (a *Access) Skipped() []peer.ID {
	if len(a.mirrors.nodes) > 0 {
		return nil
	}
	return a.mirrors.skipped
}

// Unconfirmed returns the stationary nodes that were asked in the last round, if it still waits for one of them.
func (a *Access) Unconfirmed() []peer.ID {
	m := &a.mirrors
	awaitsCopy := a.phase == AskLook && m.question == AskMirror
	if !m.awaited() && !awaitsCopy {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.nodes), func(id peer.ID) bool { return m.due[id].IsZero() })
}

// beginRound forgets the last round. A stationary replica is asked anyway, and gets its time to reply.
func (m *mirrors) beginRound(now time.Time, q effect.Question, replicas []peer.ID) {
	if len(m.nodes) == 0 {
		return
	}
	*m = mirrors{nodes: m.nodes, skipped: m.skipped, question: AskConsult, due: map[peer.ID]time.Time{}}
	if q == AskAccept {
		m.question = AskMirror
	}
	for _, id := range m.nodes {
		if slices.Contains(replicas, id) {
			m.asked(now, id)
		}
	}
}

func (m *mirrors) asked(now time.Time, id peer.ID) {
	m.next = now.Add(timing.HedgeDelay)
	m.due[id] = now.Add(timing.ReplyTimeout)
}

// pick returns the node to ask a question now, if any.
func (m *mirrors) pick(now time.Time, q effect.Question) (peer.ID, bool) {
	if q != m.question {
		m.question, m.next = q, now
		clear(m.due)
	}
	at := slices.IndexFunc(m.nodes, func(id peer.ID) bool { return !now.Before(m.due[id]) })
	if at < 0 || now.Before(m.next) {
		return "", false
	}
	m.asked(now, m.nodes[at])
	return m.nodes[at], true
}

// failed records that a node's request has failed. Another node is asked at once, and this one after a pause.
func (m *mirrors) failed(now time.Time, r effect.Reply, pause time.Duration) {
	m.next = now
	m.due[r.Ask.To] = now.Add(pause)
	if r.Full && r.Ask.Question != AskConsult && r.Ask.Question != AskLook {
		m.skipped = append(m.skipped, r.Ask.To)
		m.nodes = slices.DeleteFunc(m.nodes, func(id peer.ID) bool { return id == r.Ask.To })
	}
}

// awaited reports whether the round still needs to hear what a stationary node has.
func (m *mirrors) awaited() bool { return len(m.nodes) > 0 && !m.heard }

// lack reports whether some records, or later ones, must still reach a stationary node.
func (m *mirrors) lack(records protocol.Records) bool {
	return len(m.nodes) > 0 && !m.records.Merge(records...).Equal(m.records)
}

// firstLacking returns the first of some records that must still reach a stationary node. There must be one.
func (m *mirrors) firstLacking(records protocol.Records) protocol.Record {
	return records[slices.IndexFunc(records, func(r protocol.Record) bool { return m.lack(protocol.Records{r}) })]
}

// noteStationary records any reply of a stationary node. It reports whether a higher promise keeps that node
// from mirroring a chosen value, which only a new ballot can overcome.
func (a *Access) noteStationary(now time.Time, r effect.Reply) (blocked bool) {
	m, q := &a.mirrors, r.Ask.Question
	switch {
	case !slices.Contains(m.nodes, r.Ask.To) || q == AskCopy:
	case !r.OK() || r.Told == nil:
		m.failed(now, r, timing.HedgeDelay)
	case q != AskAccept && q != AskMirror:
		m.heard = true
		m.complete = m.complete || len(r.Told.Incomplete) == 0
		m.records = m.records.Merge(a.readRecords(r.Told.Entries)...)
	case r.Told.Promised != nil && *r.Told.Promised == r.Ask.Ballot:
		m.heard = true
		m.records = m.records.Merge(a.readRecords([]protocol.Signed{r.Ask.Entry})...)
		m.next, m.due[r.Ask.To] = now, now // another record may follow
	case q == AskAccept: // the request may only have overtaken its promise
		m.failed(now, r, 0)
	default:
		if r.Told.Promised != nil {
			a.observe(*r.Told.Promised)
		}
		return true
	}
	return false
}

// consult asks a stationary node what it has, if that is due.
func (a *Access) consult(now time.Time) []effect.Effect {
	if a.phase == AskAccept || !a.mirrors.awaited() {
		return nil
	}
	if id, ok := a.mirrors.pick(now, AskConsult); ok {
		return []effect.Effect{a.request(id, AskConsult)}
	}
	return nil
}

// mirror sends a chosen record to a stationary node, if that is due.
func (a *Access) mirror(now time.Time, chosen protocol.Record) []effect.Effect {
	id, ok := a.mirrors.pick(now, AskMirror)
	if !ok {
		return nil
	}
	return []effect.Effect{a.requestWith(id, AskMirror, chosen)}
}

// mirrorIsNewer reports whether a stationary node has a value that the ballot could not replace.
func (a *Access) mirrorIsNewer() bool {
	records := a.mirrors.records
	return len(records) > 0 && records[0].Entry.Stamp.Compare(a.ballot) >= 0
}
