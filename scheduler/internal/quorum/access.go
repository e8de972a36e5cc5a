// Package quorum reads and writes one replicated entry by a vote of its replicas. [Access] is the proposer, and
// [Promises] the state of a replica.
//
// These are pure machines, as in package scheduler. None is safe for concurrent use.
package quorum

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Errors returned by [Access.Result].
var (
	// ErrNotReached reports that too few replicas of an entry responded. Nothing was written.
	ErrNotReached = protocol.ErrNoQuorum
	// ErrNotSure reports that too few replicas acknowledged a write. It may still take effect.
	ErrNotSure = protocol.ErrUnconfirmed
	// ErrIncomplete reports that no replica has the entry, and that none has a complete copy of its
	// bucket, so the entry may exist elsewhere. It wraps ErrNotReached.
	ErrIncomplete = fmt.Errorf("%w: no reachable node has a complete index", ErrNotReached)
)

// The requests that an Access sends to the replicas of an entry.
const (
	AskLook    effect.Question = "look"    // return the current entry
	AskPromise effect.Question = "promise" // reject lower ballots, and return the current entry
	AskAccept  effect.Question = "accept"  // store the entry if its ballot is still the promised one
	AskCopy    effect.Question = "copy"    // store a copy in place of a replica that does not respond
	AskFree    effect.Question = "free"    // forget the promise of a ballot that will not be used
)

// Change computes the new value of an entry, or its deletion, from the current entry, which is nil
// for a new name. If it returns an error, the entry is left unchanged and the access fails with
// that error.
type Change func(current *protocol.Entry) (*protocol.Entry, error)

// Access reads or changes one entry through a quorum of its replicas. As long as all nodes agree on
// the set of replicas, accesses are linearizable, whichever nodes fail. A write is a round of Paxos
// whose ballot is the stamp of the new entry, and a read returns what a quorum has. A replica that
// has lost its promises in a restart, called young, counts only if all replicas respond.
//
// A write completes when min(requested, live) nodes store the entry. Other nodes take copies in
// place of replicas that do not respond.
type Access struct {
	name   protocol.EntryName
	self   peer.ID
	copies int
	sign   func(*protocol.Entry) (protocol.Signed, error)
	clock  func() time.Time // the time that the mesh agrees on
	change Change           // nil for a read
	rnd    *rand.Rand

	ranked   []peer.ID // the nodes that may store the entry, replicas first
	replicas []peer.ID // the first nodes of ranked

	fixed         bool             // see FixReplicas
	needEvidence  bool             // see RequireEvidence
	readOnly      bool             // see ReadOnly
	local         protocol.Records // see Include
	localComplete bool
	mirrors       mirrors // see RequireStationary

	began   time.Time
	phase   effect.Question
	round   int       // identifies the current requests; replies from earlier rounds are ignored
	asked   time.Time // when they were sent
	retryAt time.Time // when to retry; zero if no retry is scheduled
	tries   int
	replies map[peer.ID]entryReply
	copying []peer.ID // the nodes that were asked to store a copy
	pending int       // how many of those have not replied
	copied  int       // how many of those have stored it
	full    int       // replicas whose disks are full

	ballot    protocol.Stamp
	highest   protocol.Stamp // the highest stamp in any reply
	entry     *protocol.Entry
	signed    protocol.Signed
	mine      []protocol.Stamp // the stamps of the entries that this access may have written
	changeErr error            // the error from change; the current entry is then written back
	wrote     bool             // whether any node was asked to store an entry

	ended  bool
	result *protocol.Entry
	err    error
}

// entryReply is the reply of one replica.
type entryReply struct {
	records  protocol.Records
	boot     uint64
	young    bool
	complete bool // the replica has a complete copy of the bucket
	refused  bool
}

// NewAccess returns an access by node self to the named entry. The entry's replicas are the first
// copies nodes of ranked, which must be in the order of rendezvous.Keepers. For a read, change is nil. A new
// entry is stamped with the time from clock and signed with sign.
func NewAccess(
	name protocol.EntryName, copies int, self peer.ID, ranked []peer.ID, change Change,
	sign func(*protocol.Entry) (protocol.Signed, error), clock func() time.Time, rnd *rand.Rand,
) *Access {
	return &Access{name: name, self: self, copies: copies, ranked: slices.Clone(ranked), change: change, sign: sign, clock: clock, rnd: rnd}
}

// RequireEvidence makes the access fail with ErrIncomplete, instead of treating the name as absent,
// unless a complete replica vouches for that. Call it before the first Tick.
func (a *Access) RequireEvidence() { a.needEvidence = true }

// ReadOnly is for a read by a node that may not write the entry. It then never asks for a promise, which it could
// not use, and which would keep the replicas from catching up. Call it before the first Tick.
func (a *Access) ReadOnly() { a.readOnly = true }

// FixReplicas keeps the replicas even if they are offline, and completes a write at a quorum of them.
// If they store their promises, accesses are then linearizable in a partition too. Call it before the
// first Tick.
func (a *Access) FixReplicas() { a.fixed = true }

// Include adds the caller's own replica, which does not count toward a quorum. A node that wrote
// while it was offline then reads its writes before they have reached the other replicas. Call it
// before the first Tick.
func (a *Access) Include(records protocol.Records, complete bool) {
	a.local, a.localComplete = records, complete
	if len(records) > 0 {
		a.observe(records[0].Entry.Stamp)
	}
}

// Written returns the record that a finished access stored on the replicas, if it stored one.
func (a *Access) Written() (protocol.Record, bool) {
	return protocol.Record{Signed: a.signed, Entry: a.entry}, a.result != nil && a.result == a.entry
}

// Ended reports whether the access has finished.
func (a *Access) Ended() bool { return a.ended }

// Result returns the entry, or nil if it was never written. The error is ErrNotReached, ErrNotSure,
// or the one that the Change returned.
func (a *Access) Result() (*protocol.Entry, error) { return a.result, a.err }

// SetNodes sets the live nodes. If a replica is gone, the access restarts with the new replicas.
func (a *Access) SetNodes(now time.Time, alive []peer.ID) []effect.Effect {
	gone := func(id peer.ID) bool { return !a.fixed && !slices.Contains(alive, id) }
	a.ranked = slices.DeleteFunc(a.ranked, gone)
	a.mirrors.nodes = slices.DeleteFunc(a.mirrors.nodes, gone)
	if a.ended || !slices.ContainsFunc(a.replicas, gone) {
		return a.Tick(now)
	}
	return a.begin(now)
}

// Tick starts the access, and handles retries and timeouts.
func (a *Access) Tick(now time.Time) []effect.Effect {
	switch {
	case a.ended:
		return nil
	case a.began.IsZero():
		a.began = now
		return a.begin(now)
	case now.Sub(a.began) > accessTimeout:
		a.giveUp()
		return nil
	case !a.retryAt.IsZero():
		if now.Before(a.retryAt) {
			return nil
		}
		return a.begin(now)
	}
	return a.step(now)
}

func (a *Access) giveUp() {
	err := ErrNotReached
	if len(a.mine) > 0 {
		err = ErrNotSure
	}
	err = fmt.Errorf("%w: %d of %d replicas responded", err, len(a.replies), len(a.replicas))
	if len(a.Unconfirmed()) > 0 {
		err = fmt.Errorf("%w, and no stationary node has confirmed", err)
	}
	a.end(nil, err)
}

// Free returns the requests to send after the access has ended. An access that wrote nothing
// releases its last promise, which would otherwise block other writes for a while. An access that
// sent an entry keeps the promise: that entry may still take effect, and an older one must not be
// accepted in the meantime.
func (a *Access) Free() []effect.Ask {
	if !a.ended || a.wrote || a.ballot.IsZero() {
		return nil
	}
	var out []effect.Ask
	for _, id := range a.replicas {
		out = append(out, a.request(id, AskFree))
	}
	return out
}

func (a *Access) end(result *protocol.Entry, err error) { a.ended, a.result, a.err = true, result, err }

// begin starts a new attempt.
func (a *Access) begin(now time.Time) []effect.Effect {
	a.replicas = slices.Clone(lists.First(a.copies, a.ranked))
	a.retryAt = time.Time{}
	if len(a.replicas) == 0 {
		a.giveUp()
		return nil
	}
	if a.change == nil && (a.tries == 0 || a.readOnly) {
		return a.ask(now, AskLook)
	}
	a.ballot = protocol.Stamp{At: max(a.clock().UnixMicro(), a.highest.At+1), By: a.self}
	return a.ask(now, AskPromise)
}

func (a *Access) ask(now time.Time, q effect.Question) []effect.Effect {
	a.phase, a.asked, a.replies, a.copying, a.copied = q, now, map[peer.ID]entryReply{}, nil, 0
	a.pending, a.full = 0, 0
	a.round++
	var out []effect.Effect
	for _, id := range a.replicas {
		out = append(out, a.request(id, q))
	}
	a.mirrors.beginRound(now, q, a.replicas)
	return append(out, a.consult(now)...)
}

func (a *Access) request(to peer.ID, q effect.Question) effect.Ask {
	return effect.Ask{To: to, Question: q, Round: a.round, Name: a.name, Ballot: a.ballot, Entry: a.signed}
}

// requestWith returns a request that carries a record which is already signed.
func (a *Access) requestWith(to peer.ID, q effect.Question, record protocol.Record) effect.Ask {
	ask := a.request(to, q)
	ask.Entry, ask.Ballot = record.Signed, record.Entry.Stamp
	return ask
}

// conflictBackoff bounds the random delay after an attempt that another writer has disturbed.
var conflictBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}

// retry schedules another attempt with randomized exponential backoff, because another node is
// writing.
func (a *Access) retry(now time.Time) {
	a.tries++
	maxMillis := int(conflictBackoff.Delay(a.tries).Milliseconds())
	a.retryAt = now.Add(time.Duration(1+a.rnd.IntN(maxMillis)) * time.Millisecond)
	a.round++
}

// Answered handles the reply to an Ask. The caller must have verified the entries in it.
func (a *Access) Answered(now time.Time, r effect.Reply) []effect.Effect {
	if a.ended || r.Ask.Round != a.round {
		return nil
	}
	blocked := a.noteStationary(now, r)
	if blocked {
		a.retry(now)
		return nil
	}
	if r.Ask.Question == AskConsult || r.Ask.Question == AskMirror {
		return a.step(now)
	}
	if r.Ask.Question == AskCopy {
		a.pending--
		if r.OK() {
			a.copied++
		}
		return a.step(now)
	}
	if !r.OK() || r.Told == nil {
		if r.Full && a.phase == AskAccept {
			a.full++
		}
		return a.step(now) // treated like a missing reply
	}
	is := entryReply{
		boot: r.Boot, young: r.Told.Young, complete: len(r.Told.Incomplete) == 0,
		refused: a.phase != AskLook && (r.Told.Promised == nil || *r.Told.Promised != a.ballot),
	}
	for _, record := range a.readRecords(r.Told.Entries) {
		is.records = is.records.Merge(record)
		// An earlier write of this node in the same microsecond has used the ballot.
		is.refused = is.refused || a.phase == AskPromise && record.Entry.Stamp == a.ballot
	}
	if r.Told.Promised != nil {
		a.observe(*r.Told.Promised)
	}
	a.replies[r.Ask.To] = is
	return a.step(now)
}

func (a *Access) observe(s protocol.Stamp) {
	if a.highest.Compare(s) < 0 {
		a.highest = s
	}
}

// quorum returns the size of a majority of the replicas.
func (a *Access) quorum() int { return len(a.replicas)/2 + 1 }

// tally counts the replies of a round.
type tally struct {
	old, young int // the replicas that did not refuse
	refused    int
}

func (a *Access) tally() (t tally) {
	for _, r := range a.replies {
		switch {
		case r.refused:
			t.refused++
		case r.young:
			t.young++
		default:
			t.old++
		}
	}
	return t
}

// step advances the access if the replies so far allow it.
func (a *Access) step(now time.Time) []effect.Effect {
	if !a.retryAt.IsZero() {
		return nil
	}
	t := a.tally()
	// Refusals may have ruled out a quorum. After a refusal, young replicas do not count.
	if t.refused > 0 && len(a.replicas)-t.refused-t.young < a.quorum() {
		a.retry(now)
		return nil
	}
	count := t.old + t.young
	enough := len(a.replicas) > 0 && (t.old >= a.quorum() || count == len(a.replicas))
	// A silent replica is never replaced, so ask the others again. A young one catches up once it has been asked.
	mayYetAgree := !enough && t.refused+t.young > 0
	if a.fixed && mayYetAgree && now.Sub(a.asked) >= timing.HedgeDelay {
		a.retry(now)
		return nil
	}
	if a.phase != AskAccept && a.mirrors.awaited() {
		return a.consult(now)
	}
	switch a.phase {
	case AskLook:
		if !enough || a.lacksEvidence() {
			return nil
		}
		newest, have := a.newest()
		switch late := now.Sub(a.asked) >= timing.HedgeDelay; {
		case have >= a.quorum() && !a.mirrors.lack(newest):
			a.end(newest.Entry(), nil)
		case have >= a.quorum() && (len(newest) == 1 || a.readOnly):
			return a.mirror(now, a.mirrors.firstLacking(newest))
		case late || count == len(a.replicas):
			return a.repair(now, newest)
		}
	case AskPromise:
		if a.mirrorIsNewer() {
			a.retry(now)
		} else if enough && !a.lacksEvidence() {
			return a.decide(now)
		}
	case AskAccept:
		return a.accepting(now, enough, count)
	}
	return nil
}

// decide computes the entry to write. It runs once a quorum has promised, so no other write can
// come between the entry that was read and the new one.
func (a *Access) decide(now time.Time) []effect.Effect {
	records, have := a.newest()
	current := records.Entry()
	next, keeps := current, true // the current entry, unless change replaces it
	wrote, known := a.isMine(current)
	a.changeErr = nil
	switch {
	case !known:
		a.giveUp()
		return nil
	case a.change != nil && !wrote:
		changed, err := a.change(current)
		if err != nil {
			a.changeErr = err
			break
		}
		next, keeps = changed, false
	}
	settled := have >= a.quorum() && !a.mirrors.lack(records)
	if keeps && (settled || current == nil) {
		a.end(current, a.changeErr)
		return nil
	}
	a.entry = &protocol.Entry{EntryName: a.name, Value: next.Value, Deleted: next.Deleted, File: next.File, Stamp: a.ballot}
	a.entry.After(current)
	if a.name.Space == protocol.SpaceFiles {
		if keeps {
			state := current.FileState() // read repair keeps the dots
			a.entry.Value = nil
			a.entry.File = &state
			a.entry.Deleted = len(state.Versions) == 0
		}
		a.entry.Epoch = a.epoch()
		switch len(records) {
		case 0:
			a.entry.Tentative = true
		case 1:
			a.entry.Tentative = have >= a.quorum() || records[0].Entry.LostTo(a.entry)
		}
	}
	signed, err := a.sign(a.entry)
	if err != nil {
		a.end(nil, err)
		return nil
	}
	a.signed, a.wrote = signed, true
	if wrote || !keeps {
		a.mine = append(a.mine, a.ballot)
	}
	return a.ask(now, AskAccept)
}

// isMine reports whether this access wrote the current entry or one of its predecessors. Entries
// form a chain, and a node runs one access to a name at a time, so this node's last write in the
// chain gives the answer. The result known is false if too many other nodes have written since.
// It compares with the stamps of this access alone, because a read repair can advance this node's other
// stamps. It compares with all of them, because another node's repair may revive any earlier attempt.
func (a *Access) isMine(current *protocol.Entry) (wrote, known bool) {
	if current == nil || len(a.mine) == 0 {
		return false, true
	}
	last, known := current.LastOf(a.self, a.mine[0])
	return slices.Contains(a.mine, last), known
}

// onlyFullLeft reports whether the only replicas without the entry are full, and no other node
// could take it. The holders must intersect every quorum, so that every read sees the entry.
func (a *Access) onlyFullLeft(count int) bool {
	restAreFull := a.full > 0 && count+a.full >= len(a.replicas)
	meetsEveryQuorum := count > len(a.replicas)-a.quorum()
	noOtherNode := len(a.ranked) <= len(a.replicas)
	return restAreFull && meetsEveryQuorum && noOtherNode
}

// accepting waits until enough nodes store the entry. A replica that refused, because the accept
// request overtook the promise request, is asked to store it as a copy. So are other nodes, in
// place of replicas that do not respond.
func (a *Access) accepting(now time.Time, enough bool, count int) []effect.Effect {
	waited := now.Sub(a.asked)
	if a.onlyFullLeft(count) {
		a.end(a.entry, a.changeErr)
		return nil
	}
	if !enough {
		return nil
	}
	var out []effect.Effect
	chosen := protocol.Record{Signed: a.signed, Entry: a.entry}
	allStored := count+a.copied >= len(a.replicas)
	if a.mirrors.lack(protocol.Records{chosen}) {
		out = a.mirror(now, chosen)
	} else if a.fixed || allStored || waited >= timing.ReplyTimeout { // no other node is left to ask
		a.end(a.entry, a.changeErr)
		return nil
	}
	lacks := len(a.replicas) - count - a.copied - a.pending
	if waited < timing.HedgeDelay {
		lacks -= len(a.replicas) - len(a.replies) // they may still reply
	}
	for _, id := range a.ranked {
		if lacks <= 0 || slices.Contains(a.copying, id) {
			continue
		}
		standsIn := !slices.Contains(a.replicas, id) && waited >= timing.HedgeDelay
		if a.replies[id].refused || standsIn {
			lacks--
			a.pending++
			a.copying = append(a.copying, id)
			out = append(out, a.request(id, AskCopy))
		}
	}
	return out
}
