package exchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Content that many nodes fetch at once spreads along a tree. A node sends a large object to a few
// peers at a time and redirects the others to those peers, which forward it as it arrives. Reaching
// many nodes then takes little longer than reaching one, and no node sends many copies. If the
// redirects fail, for example because a relay died, the client asks the source again without
// allowing a redirect.
//
// Copies spread along a chain, which is a tree with one branch: their placement waits for the slowest
// holder anyway, and the source's uplink is often the narrowest link. A node redirects a request for
// a copy if it has recently sent any of those blocks to another holder, or is sending them. The
// holders thus need not start together, or lack the same blocks.

const (
	// fanout is the number of peers to which a node sends one object at once. With one, a slow peer
	// would delay all those below it. With more, each gets less bandwidth.
	fanout = 2
	// childTTL is how long a peer that was sent an object is assumed to have it.
	childTTL = 30 * time.Second
	// maxChildren limits the peers remembered per object, and maxHints those in a redirect.
	maxChildren = 32
	maxHints    = 4
	// maxHops limits how far a client descends a tree, and maxDetours how many peers it tries
	// before it returns to the source.
	maxHops    = 8
	maxDetours = 12
	// largeBlock is the size from which sending blocks costs more than an extra request.
	largeBlock = 128 << 10
	// maxKeys limits the blocks whose recipients are remembered. Others are sent to every client.
	maxKeys = 1 << 16
	// slowRelay is how many times slower than the source a peer must be known to be before a client
	// ignores a redirect to it. Two would break even, but rates vary with the load.
	slowRelay = 4
)

// trees tracks which objects are being sent to which peers. It is safe for concurrent use.
type trees struct {
	chain bool // one recipient is enough, even after its transfer has ended

	mu    sync.Mutex
	by    map[protocol.CID]*tree // keyed by requested blocks
	swept time.Time              // when expired trees were last deleted
}

// tree lists the peers that this node has sent, or is sending, one object.
type tree struct {
	active    int
	left      time.Time // when a transfer last ended
	children  []child
	redirects int // the number of redirects so far
}

type child struct {
	id       peer.ID
	active   bool
	since    time.Time // when active last changed
	listedAt int       // the value of redirects when this peer was last listed first
}

// enter admits p as a recipient of the object that any of keys names, and returns its tree.
// Otherwise it returns the peers to redirect p to.
func (t *trees) enter(keys []protocol.CID, p peer.ID, now time.Time) (joined *tree, others []peer.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	here := t.find(keys, now)
	here.children = slices.DeleteFunc(here.children, func(b child) bool {
		return !b.active && (b.id == p || now.Sub(b.since) > childTTL)
	})
	known := slices.ContainsFunc(here.children, func(b child) bool { return b.id == p })
	hasRoom := !t.chain && here.active < fanout
	if hasRoom || known || len(here.children) == 0 {
		for _, c := range keys[:min(len(keys), maxKeys-len(t.by))] {
			t.by[c] = here
		}
		here.active++
		if len(here.children) < maxChildren && !known {
			here.children = append(here.children, child{id: p, active: true, since: now})
		}
		return here, nil
	}
	slices.SortStableFunc(here.children, func(a, b child) int { return a.listedAt - b.listedAt })
	for i := range min(len(here.children), maxHints) {
		others = append(others, here.children[i].id)
	}
	here.redirects++
	here.children[0].listedAt = here.redirects
	return nil, others
}

// find returns the tree of the first of keys that has one, or a new tree.
func (t *trees) find(keys []protocol.CID, now time.Time) *tree {
	if now.Sub(t.swept) > childTTL {
		t.swept = now
		maps.DeleteFunc(t.by, func(_ protocol.CID, old *tree) bool { return old.active == 0 && now.Sub(old.left) > childTTL })
	}
	for _, c := range keys {
		if here := t.by[c]; here != nil {
			return here
		}
	}
	return &tree{}
}

// leave ends a transfer that enter admitted.
func (t *trees) leave(here *tree, p peer.ID, sent bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	here.active, here.left = here.active-1, now
	for i := range here.children {
		if b := &here.children[i]; b.id == p {
			b.active, b.since = false, now
		}
	}
	if !sent {
		here.children = slices.DeleteFunc(here.children, func(b child) bool { return b.id == p })
	}
}

// shared reports whether a request takes part in tree distribution.
func (x *Exchange) shared(ctx context.Context, req request, from peer.ID) bool {
	if !req.Shared || req.Kind == reqRange || req.Kind == reqTail {
		return false
	}
	first := req.CIDs[0]
	manyBlocks := req.Kind == reqDAG && (len(req.CIDs) > 1 || first.Codec() != protocol.CodecRaw)
	if manyBlocks || x.incoming(first, from, req.Purpose) != nil {
		return true
	}
	var total int64
	for _, c := range req.CIDs {
		size, err := x.store.Size(ctx, c)
		if total += int64(size); err != nil || total >= largeBlock {
			return err == nil
		}
	}
	return false
}

// redirectError lists the peers to ask instead.
type redirectError struct{ peers []peer.ID }

func (e *redirectError) Error() string {
	return fmt.Sprintf("redirected to %d other peers", len(e.peers))
}

// followRedirects tries the peers that a source redirected to, then those that they redirect to,
// and finally the source again. It returns the number of blocks received.
func (x *Exchange) followRedirects(ctx context.Context, source peer.ID, req request, named []peer.ID, sink blockSink) (got int, err error) {
	type stop struct {
		id   peer.ID
		hops int
	}
	asked := map[peer.ID]bool{source: true, x.host.ID(): true}
	var todo []stop
	worthAsking := func(p peer.ID) bool {
		return p.Validate() == nil && x.allow(p) && !x.muchSlower(p, source)
	}
	push := func(peers []peer.ID, hops int) {
		if hops > maxHops {
			return
		}
		for i := min(len(peers), maxHints) - 1; i >= 0; i-- {
			if p := peers[i]; !asked[p] && worthAsking(p) {
				asked[p] = true
				todo = append(todo, stop{p, hops})
			}
		}
	}
	push(named, 1)
	req.Guess = false
	for detours := 0; len(todo) > 0 && detours < maxDetours; detours++ {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		got, err := x.download(ctx, at.id, req, sink)
		var further *redirectError
		var local *localError
		switch {
		case errors.As(err, &local), errors.Is(err, storage.ErrMismatch), ctx.Err() != nil:
			return got, err
		case got > 0:
			return got, nil // if the peer failed midway, the source is still good for the rest
		case errors.As(err, &further):
			push(further.peers, at.hops+1)
		}
	}
	req.Shared = false
	return x.download(ctx, source, req, sink)
}

// muchSlower reports whether p is known to send to this node much more slowly than source does.
func (x *Exchange) muchSlower(p, source peer.ID) bool {
	in, _ := x.link(p).rates()
	direct, _ := x.link(source).rates()
	return in > 0 && in*slowRelay < direct
}

// Nodes that fetch a lost block also ask each other for it, and must not wait for each other in a
// cycle. A node therefore keeps waiting for a download only once it delivers data, or its source
// reports that it is waiting for one that does.
const (
	// startTimeout is how long a download may take to reach that point. A peer in a redirect was
	// admitted by the source earlier, so it is a step ahead.
	startTimeout = 250 * time.Millisecond
	// stallTimeout is how long a download that has started may stall.
	stallTimeout = 2 * time.Second
)

// incoming returns a download that is expected to deliver a block, or nil. It ignores downloads
// from p, because p is the peer that asks.
func (x *Exchange) incoming(c protocol.CID, p peer.ID, why purpose) *download {
	x.mu.Lock()
	defer x.mu.Unlock()
	for d := range x.downloads {
		lowerPriority := d.background && why != forBackground
		if d.source != p && !lowerPriority && d.awaits(c) {
			return d
		}
	}
	return nil
}

// receivesFrom reports whether some download from a peer has started.
func (x *Exchange) receivesFrom(source peer.ID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for d := range x.downloads {
		if d.source == source && d.hasStarted() {
			return true
		}
	}
	return false
}

// getOrWait reads a block, waiting for it if it is being downloaded. It calls waits when it begins
// to wait for a download that has started.
func (x *Exchange) getOrWait(ctx context.Context, from storage.Getter, c protocol.CID, p peer.ID, req request, waits func()) ([]byte, error) {
	d := x.incoming(c, p, req.Purpose) // check before the store, since the block may arrive in between
	data, err := from.Get(ctx, c)
	if !errors.Is(err, storage.ErrNotFound) || d == nil {
		return data, err
	}
	for failed := false; ; {
		changed, begun, timeout := d.progress(c, time.Now())
		if !begun && x.receivesFrom(d.source) { // the first bytes queue behind those of other downloads
			timeout += stallTimeout - startTimeout
		}
		over := changed == nil || timeout <= 0
		mayNeverCome := req.Guess && !begun
		if over || mayNeverCome {
			return from.Get(ctx, c)
		}
		if begun && !failed {
			failed = true
			waits()
		}
		if !lifetime.Rest(ctx, timeout, changed) {
			return nil, ctx.Err()
		}
	}
}
