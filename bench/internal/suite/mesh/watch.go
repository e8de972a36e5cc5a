package mesh

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// watchInterval is the time between two reads, each of one node's view. A view has a few hundred
// members, and encoding it costs the node a millisecond.
const watchInterval = 40 * time.Millisecond

// pair is a node and a peer that should be in its view.
type pair struct{ of, other *cluster.Member }

// watch reads the nodes' views in turn during churn.
type watch struct {
	roster *roster
	since  map[pair]time.Time // when a live peer went missing
	gone   map[pair]bool      // the peer's death was detected

	reads     int
	missing   samples // how long live nodes were missing
	detection samples // how long dead nodes were considered alive
}

// run reads views until over is closed.
func (w *watch) run(ctx context.Context, over <-chan struct{}) error {
	for i := 0; ; i++ {
		if lifetime.Within(watchInterval, over) {
			w.endMisses(time.Now())
			return context.Cause(ctx)
		}
		list := w.roster.living()
		h := list[i%len(list)]
		if v, err := readView(ctx, h.Member); err == nil {
			w.compare(h, v)
		} else if w.roster.lives(h.Member) && ctx.Err() == nil {
			return fmt.Errorf("node %d is alive but does not respond: %w", h.Index, err)
		}
	}
}

// compare compares a view with the roster.
func (w *watch) compare(h rosterEntry, v view) {
	w.reads++
	for _, o := range w.roster.all() {
		if o.Member == h.Member {
			continue
		}
		k, p := pair{h.Member, o.Member}, v.peers[o.ID]
		switch began, was := w.since[k]; {
		case !o.killed.IsZero():
			seenDead := p.ID != "" && !v.alive(o.ID)
			if seenDead && !w.gone[k] && o.killed.After(h.ready) {
				w.gone[k] = true
				w.detection.add(max(0, p.Turned.Sub(o.killed)))
			}
			delete(w.since, k)
		case v.alive(o.ID) && was:
			w.missing.add(max(0, p.Turned.Sub(began)))
			delete(w.since, k)
		case !v.alive(o.ID) && !was:
			// A peer cannot be missing before both nodes have joined.
			w.since[k] = slices.MaxFunc([]time.Time{h.ready, o.ready, p.Turned}, time.Time.Compare)
		}
	}
}

// endMisses records the peers that are still missing.
func (w *watch) endMisses(now time.Time) {
	for k, began := range w.since {
		if w.roster.lives(k.of) && w.roster.lives(k.other) {
			w.missing.add(now.Sub(began))
		}
	}
}

func (w *watch) report(t *trial) {
	t.Count("views read", w.reads)
	t.Count("times that a live node was missing in a view", len(w.missing))
	t.Add("a live node was missing, longest", "s", w.missing.percentile(100)).AtMost(missedFor)
	t.Add("a dead node was taken for alive, p50", "s", w.detection.percentile(50))
	t.Add("a dead node was taken for alive, p99", "s", w.detection.percentile(99))
}
