package repair

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/quantity"
)

// maxNamed bounds the nodes that an error names.
const maxNamed = 4

// reclaim makes the other nodes evict their caches. It does so once, and all callers wait for it.
func (d *drain) reclaim(ctx context.Context) {
	if d.reclaiming.CompareAndSwap(false, true) {
		d.Loop.cfg.Replicas.Space.Reclaim(ctx, d.successors()...)
		close(d.reclaimed)
	}
	<-d.reclaimed
}

// hasReclaimed reports whether reclaim has finished.
func (d *drain) hasReclaimed() bool {
	select {
	case <-d.reclaimed:
		return true
	default:
		return false
	}
}

// explainShortage adds the size of the missing copies to the status. If other nodes have no room for some of
// them, it says which, and returns true.
func (d *drain) explainShortage(ctx context.Context) (noRoom bool) {
	if d.status.Short == 0 || d.options.Last || ctx.Err() != nil {
		return false
	}
	space, others := d.cluster.Space(ctx), d.successors()
	room := func(id peer.ID) int64 { return space[id].Free - space[id].Reserve }
	tooFull := map[peer.ID]bool{}
	for _, root := range d.roots {
		if root.failure == nil {
			continue
		}
		d.status.Lacking += root.size * int64(root.lacking)
		for _, id := range others {
			tooSmall := root.refusedAsFull || room(id) < root.size
			if tooSmall && !slices.Contains(root.holders, id) {
				tooFull[id] = true
			}
		}
	}
	if len(tooFull) == 0 {
		return false
	}
	others = slices.DeleteFunc(others, func(id peer.ID) bool { return !tooFull[id] })
	slices.SortFunc(others, func(a, b peer.ID) int { return cmp.Or(cmp.Compare(room(b), room(a)), cmp.Compare(a, b)) })
	var rooms []string
	for _, id := range others[:min(len(others), maxNamed)] {
		rooms = append(rooms, fmt.Sprintf("%s on %s", quantity.FormatBytes(room(id)), id))
	}
	d.status.Why += fmt.Sprintf("; the missing copies take %s, and there is room for %s",
		quantity.FormatBytes(d.status.Lacking), strings.Join(rooms, ", "))
	return true
}
