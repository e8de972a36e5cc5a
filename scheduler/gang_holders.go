package scheduler

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// This file decides which nodes hold room for a task with ranks.

func (t issued) standing() standing {
	return standing{ready: t.Ready, canHold: t.CanHold, leads: t.Leads}
}

// wait returns how much longer the node expects the task to wait.
func (t issued) wait(now time.Time) time.Duration { return max(0, t.asOf.Add(t.Start).Sub(now)) }

// chooseHolders makes n nodes hold room, or none if fewer have a ticket. It replaces the holders that are
// furthest from a start, so that the task is not tied to a busy node.
func (ts *tickets) chooseHolders(now time.Time, n int) {
	if len(ts.at) < n {
		ts.holders = nil
		return
	}
	sooner := func(a, b peer.ID) int {
		x, y := ts.at[a], ts.at[b]
		return cmp.Or(trueFirst(x.CanHold, y.CanHold), trueFirst(x.Ready, y.Ready), cmp.Compare(x.wait(now), y.wait(now)), cmp.Compare(a, b))
	}
	others := without(slices.SortedFunc(maps.Keys(ts.at), sooner), ts.holders...)
	missing := n - len(ts.holders)
	ts.holders = append(ts.holders, others[:missing]...)
	slices.SortFunc(ts.holders, sooner)
	mayMove, moved := now.Sub(ts.moved) >= minHold<<min(ts.moves, 24), false
	for i, id := range first(n, others[missing:]) {
		better, worst := ts.at[id], ts.at[ts.holders[n-1-i]]
		if !better.CanHold {
			break
		}
		losesNothing := !worst.CanHold || better.Ready && !worst.Ready
		halvesTheWait := 2*better.wait(now) < worst.wait(now)
		if !losesNothing && !(mayMove && halvesTheWait) {
			break
		}
		if !losesNothing {
			moved = true
		}
		ts.holders[n-1-i] = id
	}
	if moved {
		ts.moves++
		ts.moved = now
	}
}

// trueFirst compares two booleans, so that true sorts before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// leadsSomewhere reports whether the task has its turn on a node that holds room for it.
func (ts *tickets) leadsSomewhere() bool {
	return slices.ContainsFunc(ts.holders, func(id peer.ID) bool { return ts.at[id].Leads })
}

// lastStart returns how long it will take until all holders have room.
func (ts *tickets) lastStart(now time.Time) (wait time.Duration) {
	for _, id := range ts.holders {
		wait = max(wait, ts.at[id].wait(now))
	}
	return min(wait, protocol.MaxEstimate)
}
