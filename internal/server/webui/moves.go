package webui

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// moveWindow is how long a task transfer stays on the page.
	moveWindow = 10 * time.Second
	// maxMoves limits the node pairs for which transfers are shown.
	maxMoves = 200
)

// Move counts the tasks that recently went from one node to another.
type Move struct {
	From  peer.ID `json:"from"` // the coordinator that awarded them, or the node they were stolen from
	To    peer.ID `json:"to"`
	Tasks int     `json:"tasks"`
}

// edge is the source and destination of a transfer.
type edge struct{ from, to peer.ID }

// countMoves adds the transfers in events since the given time to all.
func countMoves(all map[edge]int, events []api.StoryEvent, since time.Time) {
	for _, e := range slices.Backward(events) { // events are sorted by time
		if e.At.Before(since) {
			return
		}
		w := edge{e.By, e.Peer}
		switch {
		case e.Kind == protocol.EventStolen && len(e.Peers) > 0:
			w.from = e.Peers[0]
		case e.Kind != protocol.EventAwarded:
			continue
		}
		if w.from != "" && w.to != "" && w.from != w.to {
			all[w] += len(e.Tasks)
		}
	}
}

// sortedMoves returns the largest transfers, in descending order.
func sortedMoves(all map[edge]int) []Move {
	out := []Move{}
	for w, tasks := range all {
		out = append(out, Move{w.from, w.to, tasks})
	}
	slices.SortFunc(out, func(a, b Move) int {
		return cmp.Or(b.Tasks-a.Tasks, cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return out[:min(len(out), maxMoves)]
}
