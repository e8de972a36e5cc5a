package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Hedge sends the same request to nodes in order until enough have succeeded. It starts with as
// many nodes as are wanted, and adds one for each that refuses or is slow to reply. A late reply
// still counts.
type Hedge struct {
	want        int
	targets     []peer.ID     // not asked yet
	maxRefusals int           // the number of refusals to tolerate
	delay       time.Duration // before a node without a heartbeat counts as slow
	open        []hedged
	succeeded   []peer.ID
	failed      int
	why         string               // the reason for the last failure
	portables   rendezvous.Portables // see RequireStationary
	bestEffort  bool                 // see PreferStationary
}

type hedged struct {
	id    peer.ID
	until time.Time // when to ask another node
	heard time.Time // when it was asked, or its last heartbeat
	late  bool      // until had passed at the last Tick
}

// NewHedge returns a Hedge that needs want successes from targets, which it asks in order. It gives
// up after more than most refusals.
func NewHedge(want int, targets []peer.ID, most int) *Hedge {
	return &Hedge{want: want, targets: targets, maxRefusals: most, delay: timing.HedgeDelay}
}

// SetCopySize says that each request copies so many bytes, and is too costly to be hedged soon. Call it before
// the first Tick.
func (h *Hedge) SetCopySize(bytes int64) { h.delay = timing.CopyHedgeDelay(bytes) }

// Tick returns the nodes to ask now.
func (h *Hedge) Tick(now time.Time) []peer.ID {
	h.expire(now)
	var out []peer.ID
	for len(h.targets) > 0 && h.failed <= h.maxRefusals && len(h.succeeded)+h.awaited(now) < h.want {
		out = append(out, h.ask(now, 0))
	}
	if at := h.nextStationary(now); at >= 0 {
		out = append(out, h.ask(now, at))
	}
	return out
}

// ask opens the request to the target at an index.
func (h *Hedge) ask(now time.Time, at int) peer.ID {
	id := h.targets[at]
	h.targets = slices.Concat(h.targets[:at], h.targets[at+1:])
	h.open = append(h.open, hedged{id: id, until: now.Add(h.delay), heard: now})
	return id
}

// awaited counts the requests that have not timed out.
func (h *Hedge) awaited(now time.Time) int {
	n := 0
	for _, a := range h.open {
		if a.until.After(now) {
			n++
		}
	}
	return n
}

// Alive records a heartbeat from a node that is working on the request.
func (h *Hedge) Alive(now time.Time, id peer.ID) {
	for i := range h.open {
		a := &h.open[i]
		if a.id != id {
			continue
		}
		a.until = extended(a.until, now)
		if now.After(a.heard) { // a presumed heartbeat is in the past
			a.heard = now
		}
	}
}

// Answered records a reply. The reason why is empty on success.
func (h *Hedge) Answered(id peer.ID, why string) {
	for i := range h.open {
		if h.open[i].id != id {
			continue
		}
		h.open = append(h.open[:i:i], h.open[i+1:]...)
		if why == "" {
			h.succeeded = append(h.succeeded, id)
		} else {
			h.failed++
			h.why = why
		}
		return
	}
}

// forget stops asking and counting a node, even if it has succeeded.
func (h *Hedge) forget(id peer.ID, why string) {
	h.targets = lists.Without(h.targets, id)
	h.succeeded = lists.Without(h.succeeded, id)
	h.open = slices.DeleteFunc(h.open, func(a hedged) bool { return a.id == id })
	h.why = why
}

// giveUpOnSilent fails the requests to selected nodes that have been silent for silenceTimeout.
func (h *Hedge) giveUpOnSilent(now time.Time, selected func(peer.ID) bool) {
	for _, a := range slices.Clone(h.open) {
		if selected(a.id) && now.Sub(a.heard) >= silenceTimeout {
			h.Answered(a.id, fmt.Sprintf("node %s: %s", a.id, whySilent))
		}
	}
}

// Did returns the nodes that succeeded.
func (h *Hedge) Did() []peer.ID { return h.succeeded }

// Why returns the reason for the last failure.
func (h *Hedge) Why() string { return h.why }

// Ended reports whether enough nodes have succeeded, or no more can.
func (h *Hedge) Ended() bool {
	if h.awaitsStationary() {
		return false
	}
	if len(h.succeeded) >= h.want {
		return true
	}
	mayAskMore := len(h.targets) > 0 && h.failed <= h.maxRefusals
	return len(h.open) == 0 && !mayAskMore
}

// extended returns when to ask another node, after a heartbeat. A presumed one must not shorten the wait.
func extended(until, heartbeat time.Time) time.Time {
	if later := heartbeat.Add(timing.HeartbeatTimeout); later.After(until) {
		return later
	}
	return until
}
