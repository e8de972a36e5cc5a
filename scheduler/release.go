package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

const (
	// forgetAfter is how long a job is remembered after it expires. It covers the clock skew and
	// message delay with which a node may contact one that has already forgotten the job.
	forgetAfter = 10 * time.Minute
	// memberTTL is how long an absent member still counts toward the copies that a release
	// requires. A machine that is switched off overnight comes back.
	memberTTL = 24 * time.Hour
)

// Life is the phase of a job's lifetime. Its deadlines are absolute times in the manifest, so all
// nodes agree on them and no late message can extend a job (rule R7).
type Life int

const (
	Running   Life = iota // tasks may start
	Kept                  // no new tasks start, and the result is kept
	Expired               // nothing is accepted for the job any more
	Forgotten             // no node remembers the job
)

// LifeOf returns the phase of a job at the given time; see [Clock.Now].
func LifeOf(m *protocol.Manifest, at time.Time) Life {
	switch {
	case at.After(ForgetAt(m.KeepUntil)):
		return Forgotten
	case at.After(m.KeepUntil):
		return Expired
	case at.After(m.RunUntil):
		return Kept
	}
	return Running
}

// ForgetAt returns the time after which a job that is kept until keepUntil is Forgotten.
func ForgetAt(keepUntil time.Time) time.Time { return keepUntil.Add(forgetAfter) }

// Member is a node that may hold copies.
type Member struct {
	ID      peer.ID
	Alive   bool
	Seen    time.Time
	Left    bool
	NoStore bool // its membership lacks the store role, so it holds no copies
}

// Release decides when a node may drop a job's inputs, which are needed for as long as the result
// could be lost. The job must have ended (rule R4). The node then verifies for itself that enough
// members hold each block of the result together with its receipt (rule R3).
type Release struct {
	parts, joins []protocol.CID // the result; see Plan.Outcome
	want         int            // the required holders of each
	ask          []peer.ID
	since        time.Time
	open         map[peer.ID]bool
	held         []int // the confirmed holders of each
	ended        bool
	why          string
}

// NewRelease returns the release of a job's inputs. The parts and joins are those of
// [Plan.Outcome]. The time at is compared with the job's deadlines, and now with the times at which
// members were seen.
func NewRelease(now, at time.Time, p *Plan, parts, joins []protocol.CID, members []Member) *Release {
	var end protocol.FactKind
	if f := p.Ended(); f != nil {
		end = f.Kind
	}
	return NewReleaseOf(now, at, p.Manifest, end, parts, joins, members)
}

// NewReleaseOf is like NewRelease for a job whose plan is not in memory. End is empty if the job
// has not ended.
func NewReleaseOf(now, at time.Time, m *protocol.Manifest, end protocol.FactKind, parts, joins []protocol.CID, members []Member) *Release {
	r := &Release{open: map[peer.ID]bool{}, parts: parts, joins: joins, held: make([]int, len(parts)+len(joins))}
	switch life := LifeOf(m, at); {
	case life >= Expired, end == protocol.Cancelled:
		r.ended = true // the inputs can no longer be needed
	case end == "":
		r.refuse("the job has not ended")
	case end == protocol.Failed && life == Running:
		// A node that has not heard of the failure may still complete the job.
		r.refuse("the job has failed, and may run until " + m.RunUntil.Format(time.RFC3339))
	case end == protocol.Failed:
		r.ended = true
	default:
		for _, n := range members {
			if n.NoStore {
				continue
			}
			aliveOrMayReturn := n.Alive || now.Sub(n.Seen) < memberTTL
			if aliveOrMayReturn && !n.Left {
				r.want++
			}
			if n.Alive {
				r.ask = append(r.ask, n.ID)
			}
		}
		r.want = min(r.want, m.Copies)
		slices.Sort(r.ask)
	}
	return r
}

// MayReleaseAlone reports whether a node may drop a job's inputs without asking any other (rule R3). The job must have
// become final with all its copies, and one of the node's own receipts must contain the result. Even a late Final
// fact then cannot make the node drop the last way to the result.
func MayReleaseAlone(m *protocol.Manifest, final *protocol.Fact, own *protocol.Receipt) bool {
	hasAllCopies := final.Kind == protocol.Final && final.Copies >= m.Copies && !final.Voidable()
	return hasAllCopies && own.Result == final.Root && own.Block != nil
}

func (r *Release) refuse(why string) { r.ended, r.why = true, why }

// Tick asks the members which parts of the result they hold. The release ends when enough have
// confirmed, or when no more replies are expected.
func (r *Release) Tick(now time.Time) []Effect {
	var out []Effect
	switch {
	case r.ended:
	case r.since.IsZero():
		r.since = now
		for _, id := range r.ask {
			r.open[id] = true
			out = append(out, Ask{To: id, Question: AskHeld, Roots: r.parts, Blocks: r.joins})
		}
	case slices.Min(r.held) >= r.want:
		r.ended = true
	case len(r.open) == 0 || now.Sub(r.since) >= timing.ReplyTimeout:
		r.refuse(fmt.Sprintf("only %d of %d nodes are known to hold each part of the result", slices.Min(r.held), r.want))
	}
	return out
}

// Answered handles the reply to an Ask. Each node counts once.
func (r *Release) Answered(now time.Time, a Reply) []Effect {
	if r.open[a.Ask.To] && a.OK() && len(a.Held) == len(r.held) {
		for i, held := range a.Held {
			if held {
				r.held[i]++
			}
		}
	}
	delete(r.open, a.Ask.To)
	return r.Tick(now)
}

// SetNodes does nothing. A node that is gone does not reply, and its copy must still be replaced.
func (r *Release) SetNodes(time.Time, []peer.ID) []Effect { return nil }

// Alive does nothing, because the request is cheap to answer.
func (r *Release) Alive(time.Time, peer.ID) {}

// Ended reports whether the release has been decided.
func (r *Release) Ended() bool { return r.ended }

// Failed returns the reason that the inputs must be kept, or "".
func (r *Release) Failed() string { return r.why }
