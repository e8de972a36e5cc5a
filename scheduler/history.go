package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

const (
	// historyWindow is the number of recent events that are searched for a repeat. A node that
	// refuses every offer then takes one line instead of the whole history.
	historyWindow = 64
	// historyKept is the number of events kept for an ended job.
	historyKept = 256
)

// history holds the events that a coordinator remembers to explain a job. It is bounded, kept in
// memory, and never affects a decision.
type history struct{ events []protocol.Event }

// note adds an event, or increments the count of an identical recent one.
func (s *history) note(now time.Time, e protocol.Event) {
	e.At = now
	recent := s.events[max(0, len(s.events)-historyWindow):]
	if e.Kind == protocol.EventSteward || e.Kind == protocol.EventStarted || e.Kind == protocol.EventDone { // the time of each one matters
		recent = nil
	}
	for i := range recent {
		old := &recent[i]
		if isRepeat(old, &e) {
			old.Times = max(1, old.Times) + 1
			return
		}
	}
	if len(s.events) >= protocol.MaxStory { // drop the oldest quarter
		s.events = slices.Delete(s.events, 0, protocol.MaxStory/4)
	}
	s.events = append(s.events, e)
}

// isRepeat reports whether two events say the same about the same tasks and nodes.
func isRepeat(a, b *protocol.Event) bool {
	if a.Kind != b.Kind || a.Text != b.Text {
		return false
	}
	sameNodes := a.Peer == b.Peer && slices.Equal(a.Peers, b.Peers)
	return sameNodes && slices.Equal(a.Tasks, b.Tasks)
}

// Resumed clears the history after a restart. The events so far came from replaying the ledger on
// disk, so their times are wrong.
func (s *Steward) Resumed() { s.history.events = nil }

// History returns all the events that Story returns page by page. The caller must not modify them.
func (s *Steward) History() []protocol.Event { return s.history.events }

// SetHistory restores the history of an ended job that was read from disk.
func (s *Steward) SetHistory(events []protocol.Event) { s.history.events = events }

// shorten keeps only the last events of an ended job.
func (s *history) shorten() {
	if n := len(s.events); n > historyKept {
		s.events = slices.Clone(s.events[n-historyKept:])
	}
}

// Story returns one page of the history of the job, or of one task, starting at event number from.
func (s *Steward) Story(task *protocol.Key, from int) []protocol.Event {
	var out []protocol.Event
	for _, e := range s.history.events {
		if task != nil && len(e.Tasks) > 0 && !slices.Contains(e.Tasks, *task) {
			continue
		}
		if task != nil && len(e.Tasks) > 1 {
			e.Tasks = []protocol.Key{*task}
		}
		out = append(out, e)
	}
	return lists.First(protocol.MaxStoryPage, out[min(from, len(out)):])
}

// Now describes the current state of the job, or of one task, and what it is waiting for.
func (s *Steward) Now(now time.Time, task *protocol.Key) protocol.Now {
	if task != nil {
		return s.taskNow(now, *task)
	}
	st := s.State(now)
	switch {
	case st.State.Ended():
		return protocol.Now{State: string(st.State), Text: st.Error}
	case st.State == protocol.StateProvisional:
		return protocol.Now{
			State: string(st.State), Text: fmt.Sprintf("the result is known; its copies are being made on %d nodes", min(s.plan.Manifest.Copies, len(s.cluster.live))),
		}
	case st.Waiting != "":
		return protocol.Now{State: "waiting", Text: st.Waiting}
	}
	if st.Errands {
		return protocol.Now{
			State: string(st.State), Text: fmt.Sprintf("%d of %d commands done, %d running, %d queued", st.CommandsDone, st.Parts, st.Running, st.Queued),
		}
	}
	return protocol.Now{State: string(st.State), Text: fmt.Sprintf("%d of %d tasks done, %d running, %d queued", st.Done, st.Total, st.Running, st.Queued)}
}

func (s *Steward) taskNow(now time.Time, k protocol.Key) protocol.Now {
	if end := s.plan.Ended(); end != nil && !s.plan.isDone(k) {
		return protocol.Now{State: string(end.Kind), Text: "the job has ended: " + end.Text}
	}
	c, claimed := s.claims.primary.of[k]
	switch {
	case s.plan.available(k):
		return protocol.Now{State: "done", Text: fmt.Sprintf("by %s", strings.Join(idStrings(s.plan.Holders(k, nil)), ", "))}
	case claimed && c.running:
		text := fmt.Sprintf("on %s for %s", c.by, now.Sub(c.began).Round(time.Millisecond))
		if second, twice := s.claims.backup.of[k]; twice {
			text += fmt.Sprintf(", with a backup run on %s", second.by)
		}
		return protocol.Now{State: "running", Text: text}
	case claimed:
		return protocol.Now{State: "queued", Text: fmt.Sprintf("on %s", c.by)}
	}
	if !s.plan.ready(k) {
		return protocol.Now{State: "waiting", Text: s.plan.describeMissing(k)}
	}
	for _, id := range s.offers.ids() {
		if o := s.offers.open[id]; slices.Contains(o.keys, k) {
			return protocol.Now{State: "offered", Text: "to " + strings.Join(idStrings(o.asked), ", ")}
		}
	}
	if !s.role.acting {
		return protocol.Now{State: "ready", Text: "its first coordinator will offer it"}
	}
	if why := s.whyNotOffered(now, k); why != "" {
		return protocol.Now{State: "ready", Text: why}
	}
	return protocol.Now{State: "ready", Text: "about to be offered"}
}

// describeMissing describes the unfinished dependencies of task k, which must not be ready.
func (p *Plan) describeMissing(k protocol.Key) string {
	deps := p.dependencies(k)
	missing := slices.DeleteFunc(slices.Clone(deps), p.available)
	return fmt.Sprintf("%d of its %d input tasks are not done, such as %s", len(missing), len(deps), missing[0])
}

// whyNotOffered returns the reason that a ready task is not being offered, or "".
func (s *Steward) whyNotOffered(now time.Time, k protocol.Key) string {
	capable := s.cluster.capable(k.Stage)
	if len(capable) == 0 {
		return s.cluster.whyNoNode(k.Stage)
	}
	if capable = s.plan.votes.eligible(k, capable); len(capable) == 0 {
		return s.plan.votes.describeNoVoter(k)
	}
	backingOff := 0
	for _, n := range capable {
		if s.backoffs.active(now, n.ID) {
			backingOff++
		}
	}
	if backingOff == len(capable) {
		return fmt.Sprintf("all %d nodes that can run it are full or have just refused; it is offered as soon as one has room", len(capable))
	}
	return ""
}

func idStrings(ids []peer.ID) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = id.String()
	}
	return out
}
