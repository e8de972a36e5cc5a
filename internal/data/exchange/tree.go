package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// What many nodes fetch at once spreads as a tree: a node sends a large thing to a few at
// a time, and tells whoever else asks for it to ask those, who pass it on while it comes
// in. So it takes hardly longer to reach many nodes than to reach one, and no node sends
// it often. Who cannot be helped so, since somebody in between was lost, insists.

const (
	// fanout is how many a node sends one thing to at once. With one, a slow node would
	// hold up all behind it; with more, each gets less.
	fanout = 2
	// passedFor is how long a node that was sent something is taken to have it.
	passedFor = 30 * time.Second
	// maxPassed bounds whom a node remembers of one thing, and maxHints whom it tells.
	maxPassed = 32
	maxHints  = 4
	// maxHops is how far down a tree a node goes, and maxDetours how many it asks in
	// all before it insists.
	maxHops    = 8
	maxDetours = 12
	// largeBlock is from what size on sending a block costs more than one more question.
	largeBlock = 128 << 10
)

// trees is what is being sent to whom. Its methods may be called from any goroutine.
type trees struct {
	mu sync.Mutex
	by map[protocol.CID]*tree // by the first block that is asked for
}

// tree is who below this node has one thing, or is about to.
type tree struct {
	active int
	below  []below
	told   int // how often somebody was named
}

type below struct {
	id     peer.ID
	active bool
	since  time.Time // when it became active, or ceased to be
	named  int       // told, when it was last named first
}

// enter lets p in as one whom a thing is sent to, or names others to ask for it.
func (t *trees) enter(c protocol.CID, p peer.ID, now time.Time) (others []peer.ID, in bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	here := t.by[c]
	if here == nil {
		here = &tree{}
		t.by[c] = here
	}
	here.below = slices.DeleteFunc(here.below, func(b below) bool {
		return !b.active && (b.id == p || now.Sub(b.since) > passedFor)
	})
	known := slices.ContainsFunc(here.below, func(b below) bool { return b.id == p })
	if here.active < fanout || known || len(here.below) == 0 {
		here.active++
		if len(here.below) < maxPassed && !known {
			here.below = append(here.below, below{id: p, active: true, since: now})
		}
		return nil, true
	}
	slices.SortStableFunc(here.below, func(a, b below) int { return a.named - b.named })
	for i := range min(len(here.below), maxHints) {
		others = append(others, here.below[i].id)
	}
	here.told++
	here.below[0].named = here.told
	return others, false
}

// leave ends what enter began.
func (t *trees) leave(c protocol.CID, p peer.ID, sent bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	here := t.by[c]
	here.active--
	for i := range here.below {
		if b := &here.below[i]; b.id == p {
			b.active, b.since = false, now
		}
	}
	if !sent {
		here.below = slices.DeleteFunc(here.below, func(b below) bool { return b.id == p })
	}
	if here.active == 0 {
		delete(t.by, c) // the next to come is sent it here
	}
}

// shared reports whether a request is one that is sent down a tree.
func (x *Exchange) shared(ctx context.Context, req request, from peer.ID) bool {
	if !req.Shared || req.Kind == askRange {
		return false
	}
	if req.Kind == askDAG && len(req.CIDs) > 1 || x.coming(req.CIDs[0], from) != nil {
		return true
	}
	size, err := x.store.Size(ctx, req.CIDs[0])
	return err == nil && size >= largeBlock
}

// elsewhere says whom to ask instead.
type elsewhere struct{ peers []peer.ID }

func (e *elsewhere) Error() string { return fmt.Sprintf("it names %d others", len(e.peers)) }

// downTree asks for what a source sends to others now: those that it named, those that
// they name, and at last the source again. It reports how many blocks came.
func (x *Exchange) downTree(ctx context.Context, source peer.ID, req request, named []peer.ID, take taker) (got int, err error) {
	type stop struct {
		id   peer.ID
		hops int
	}
	asked := map[peer.ID]bool{source: true, x.host.ID(): true}
	var todo []stop
	push := func(peers []peer.ID, hops int) {
		for i := min(len(peers), maxHints) - 1; i >= 0; i-- {
			if p := peers[i]; !asked[p] && hops <= maxHops && p.Validate() == nil && x.allow(p) {
				asked[p] = true
				todo = append(todo, stop{p, hops})
			}
		}
	}
	push(named, 1)
	for detours := 0; len(todo) > 0 && detours < maxDetours; detours++ {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		got, err := x.download(ctx, at.id, req, take)
		var further *elsewhere
		var local *localError
		switch {
		case got > 0, errors.As(err, &local), ctx.Err() != nil:
			return got, err
		case errors.As(err, &further):
			push(further.peers, at.hops+1)
		}
	}
	req.Shared = false
	return x.download(ctx, source, req, take)
}

// Nodes that fetch a block which nobody has any more ask each other for it, too. They
// must not wait for each other in a circle: so a node waits for a download only once
// that brings something, or its source has said that it waits for one that does.
const (
	// beginsWithin is how long a download may take until then. Who is named by a source
	// was let in there before, and is a step ahead.
	beginsWithin = 250 * time.Millisecond
	// pausesFor is how long one that brings something may pause.
	pausesFor = 2 * time.Second
)

// coming is a download that is to bring a block, or nil. What p itself sends is not on
// its way to p.
func (x *Exchange) coming(c protocol.CID, p peer.ID) *download {
	x.mu.Lock()
	defer x.mu.Unlock()
	for d := range x.downloads {
		if d.source != p && d.awaits(c) {
			return d
		}
	}
	return nil
}

// getComing reads a block, and waits for it if it is on its way here. It calls waits
// whenever it begins to wait for what does come.
func (x *Exchange) getComing(ctx context.Context, from storage.Getter, c protocol.CID, p peer.ID, waits func()) ([]byte, error) {
	d := x.coming(c, p) // before it is looked for: it may come in between
	data, err := from.Get(ctx, c)
	if !errors.Is(err, storage.ErrNotFound) || d == nil {
		return data, err
	}
	for said := false; ; {
		changed, begun, patience := d.progress(c, time.Now())
		if changed == nil || patience <= 0 {
			return from.Get(ctx, c)
		}
		if begun && !said {
			said = true
			waits()
		}
		timer := time.NewTimer(patience)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}
