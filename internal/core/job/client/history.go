package client

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxEvents bounds the events in an explanation: as many as four coordinators remember.
	maxEvents = 4 * protocol.MaxStory
	// sameEventWithin is how far apart two coordinators may observe one event. A heartbeat reaches
	// them within its time to live, and a receipt with the next digests.
	sameEventWithin = 2 * protocol.DigestEvery
)

// history is what one coordinator remembers.
type history struct {
	by     peer.ID
	events []protocol.Event
	now    *protocol.Now // nil if it did not respond or does not know the job
}

// mergeHistories merges histories in time order, and lists an event once even if several
// coordinators saw it. Dropped counts the oldest events that did not fit.
func mergeHistories(all []history) (events []api.StoryEvent, dropped int) {
	for _, h := range all {
		for _, e := range h.events {
			if validEvent(e) {
				events = append(events, publicEvent(h.by, e))
			}
		}
	}
	slices.SortStableFunc(events, func(a, b api.StoryEvent) int { return a.At.Compare(b.At) })
	m := merger{last: map[string]int{}, running: map[string]bool{}}
	for _, e := range events {
		m.add(e)
	}
	dropped = max(0, len(m.events)-maxEvents)
	return m.events[dropped:], dropped
}

// validEvent checks the bounds of a peer's event, which is shown to users and programs.
func validEvent(e protocol.Event) bool {
	if !validPeerID(e.Peer) || slices.ContainsFunc(e.Peers, func(id peer.ID) bool { return !validPeerID(id) }) {
		return false
	}
	listsFit := len(e.Peers) <= protocol.MaxSources && len(e.Tasks) <= protocol.MaxClaims
	stringsFit := len(e.Kind) <= protocol.MaxName && len(e.Text) <= protocol.MaxText
	nonNegative := e.Took >= 0 && e.Room >= 0 && e.Times >= 0
	return listsFit && stringsFit && nonNegative
}

// validPeerID reports whether id is empty or survives encoding as text.
func validPeerID(id peer.ID) bool {
	_, err := peer.IDFromBytes([]byte(id))
	return id == "" || err == nil
}

func publicEvent(by peer.ID, e protocol.Event) api.StoryEvent {
	out := api.StoryEvent{
		At: e.At.UTC(), Kind: e.Kind, Peer: e.Peer, Peers: e.Peers, Took: e.Took, Room: e.Room,
		Text: e.Text, Times: e.Times, By: by, CommandsFailed: e.CommandsFailed,
	}
	for _, k := range e.Tasks {
		out.Tasks = append(out.Tasks, k.String())
	}
	return out
}

// merger removes duplicates from events that arrive in time order.
type merger struct {
	events  []api.StoryEvent
	last    map[string]int  // the index of the latest event with each content
	running map[string]bool // by task and node
}

// add appends an event unless it is a duplicate. Events with equal content are duplicates if they
// have the same time, or come from different coordinators at about the same time. The end of a run
// is a duplicate at any time, because a coordinator that was away learns of it late. The repeat
// counts of duplicates are not added up.
func (m *merger) add(e api.StoryEvent) {
	content := eventContent(e)
	if i, seen := m.last[content]; seen {
		before := &m.events[i]
		sameOccasion := e.Kind == protocol.EventDone || e.At.Sub(before.At) <= sameEventWithin
		seenByAnother := before.By != e.By && sameOccasion
		if before.At.Equal(e.At) || seenByAnother {
			before.Times = max(before.Times, e.Times)
			return
		}
	}
	if m.trackRuns(e) {
		return
	}
	m.last[content] = len(m.events)
	m.events = append(m.events, e)
}

// trackRuns follows which runs are in progress, and reports whether e is the start of one that
// already is. A coordinator that takes over records the start when it first learns of the run.
func (m *merger) trackRuns(e api.StoryEvent) (duplicate bool) {
	worker := e.Peer
	switch e.Kind {
	case protocol.EventStolen:
		worker = append(slices.Clone(e.Peers), "")[0]
	case protocol.EventStarted, protocol.EventAwarded, protocol.EventLost, protocol.EventPreempted, protocol.EventFailed:
	default:
		return false
	}
	duplicate = e.Kind == protocol.EventStarted && len(e.Tasks) > 0
	for _, k := range e.Tasks {
		run := k + " " + string(worker)
		duplicate = duplicate && m.running[run]
		m.running[run] = e.Kind == protocol.EventStarted
	}
	return duplicate
}

// eventContent returns a key that ignores an event's time, reporter and repeat count.
func eventContent(e api.StoryEvent) string {
	return string(protocol.Encode([]any{e.Kind, e.Tasks, e.Peer, e.Peers, e.Took, e.Text}))
}

// currentState picks one of the states that coordinators report: "done" if any says so, or else that
// of the first in rank order. The first live coordinator is the acting one, and knows best.
func currentState(all []history) (state api.NowState, known bool) {
	for _, h := range all {
		switch {
		case h.now == nil || len(h.now.Text) > protocol.MaxText || len(h.now.State) > protocol.MaxName:
		case h.now.State == "done":
			return api.NowState{State: h.now.State, Text: h.now.Text}, true
		case !known:
			state, known = api.NowState{State: h.now.State, Text: h.now.Text}, true
		}
	}
	return state, known
}
