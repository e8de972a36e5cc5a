package balance

import (
	"context"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// hedge is the second attempt for a request whose replica seems frozen. The first stays open, because its replica
// may only be slow, and the earlier answer wins. The zero value has not begun.
//
// Invariant: a hedge counts in roster.hedges from its lease until one of the two attempts has ended.
type hedge struct {
	stopSearch func()       // not nil while findHedge may run
	found      chan attempt // has no buffer, so that an attempt always has one owner
	attempt                 // zero unless the request is open on two replicas
}

func (h *hedge) isOpen() bool { return h.upstream != nil }

// answered returns nil unless the hedge is open.
func (h *hedge) answered() <-chan error {
	if !h.isOpen() {
		return nil
	}
	return h.upstream.answered
}

// wasDeclined reports whether the answer only says that the second replica is overloaded.
func (h *hedge) wasDeclined() bool {
	status := h.upstream.response.Status
	return status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
}

// hedgeDue returns a channel that is closed when it is time for seekHedge, or nil. The client of a sticky service
// gets no hedge once it has a session, which other replicas do not know.
func (x *exchange) hedgeDue() <-chan struct{} {
	hasBegun := x.hedged || x.hedge.stopSearch != nil
	if hasBegun || !x.mayOverlap() || x.identity.isKnown() {
		return nil
	}
	return x.lease.inDoubt
}

func (x *exchange) seekHedge(ctx context.Context) {
	b, first := x.balancer, x.lease.replica
	found := make(chan attempt)
	x.hedge.found = found
	x.hedge.stopSearch = lifetime.Start(ctx, func(ctx context.Context) {
		a, ok := b.findHedge(ctx, first)
		if !ok {
			return
		}
		select {
		case found <- a:
		case <-ctx.Done():
			b.abort(a)
			b.endHedge()
		}
	})
}

func (x *exchange) sendHedge(a attempt) {
	x.hedge.attempt = a
	x.hedged = true
	x.tries++
	a.upstream.ask(x.request.Bytes, x.request.Method)
}

// switchToHedge gives up the first attempt.
func (x *exchange) switchToHedge() {
	if hungUp := x.hangup.stop(); hungUp {
		x.hangup.wait() // the next watch then tells the second replica too
	}
	x.attempt, x.hedge.attempt = x.hedge.attempt, x.attempt
	x.dropHedge()
	x.watchClient()
}

// dropHedge leaves the exchange with one attempt.
func (x *exchange) dropHedge() {
	if x.hedge.stopSearch != nil {
		x.hedge.stopSearch()
	}
	if x.hedge.isOpen() {
		x.balancer.abort(x.hedge.attempt)
		x.balancer.endHedge()
	}
	x.hedge = hedge{}
}

// findHedge waits until the roster allows a hedge, and connects it. The caller must call endHedge, unless ctx has
// ended first.
func (b *Balancer) findHedge(ctx context.Context, first *replica) (a attempt, ok bool) {
	granted := func() bool {
		r := b.roster.hedgeFor(time.Now(), first)
		if r == nil {
			return false
		}
		b.roster.hedges++
		a = attempt{b.roster.grant(r, identity{}), r.takeIdle()}
		return true
	}
	for b.await(ctx, granted) {
		if b.establish(ctx, &a, wish{}, time.Now().Add(StartWait)) {
			return a, true
		}
		b.endHedge()
	}
	return attempt{}, false
}

func (b *Balancer) endHedge() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.roster.hedges--
	b.changed.Notify()
}
