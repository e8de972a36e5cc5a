// Package scope is what a Go function finds in its context, whether it runs as a task or answers a call. Code that
// waits on the function's behalf uses it to lend the slot, and code that makes subtasks to describe their parent.
//
// Everything is safe for concurrent use. Outside a function, the context has an empty Scope.
package scope

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.opentelemetry.io/otel/propagation"

	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/protocol"
)

// Scope describes one run of a function. It does not change.
type Scope struct {
	Name    string       // of the function
	Job     protocol.CID // of the task; undefined in a call
	Item    *int         // the task's index, if its job has a task for each item
	Attempt int          // from 1
	// Depth and Family are those of the run's subtasks; see protocol.Engage. Held is what the run and its ancestors
	// keep while they wait.
	Depth  int
	Family uint64
	Held   []protocol.Holding
	// Priority is that of the nearest job, and the default for the jobs that the run submits.
	Priority int

	Lender    *Lender
	Tally     *Tally
	Abandoned *gofunc.Caller // tracks the goroutines that ignore their context
	// These are nil in a call.
	Log    io.Writer
	Report func(protocol.Progress)

	nearestJob protocol.CID // Job, or else the job above the call
	children   *children
}

type key struct{}

// With returns the context of a run that was asked for by origin. It sets s.Depth. The caller must call end when
// the function has returned.
func With(ctx context.Context, s Scope, origin protocol.Origin) (_ context.Context, end func()) {
	s.Depth = min(origin.Depth+1, protocol.MaxDepth)
	s.children = &children{}
	s.nearestJob = cmp.Or(s.Job, origin.Parent)
	end = func() { s.children.end(errors.Is(context.Cause(ctx), ErrCanceled)) }

	traced := ctx
	if origin.TraceParent != "" {
		carrier := propagation.MapCarrier{traceParent: origin.TraceParent, traceState: origin.TraceState}
		traced = propagation.TraceContext{}.Extract(ctx, carrier)
	}
	return context.WithValue(traced, key{}, &s), end
}

// Of returns the scope of the function that received ctx.
func Of(ctx context.Context) Scope {
	if s, ok := ctx.Value(key{}).(*Scope); ok {
		return *s
	}
	return Scope{}
}

// The fields of the W3C Trace Context.
const (
	traceParent = "traceparent"
	traceState  = "tracestate"
)

// Origin returns the origin of the work that is asked for with ctx.
func Origin(ctx context.Context) protocol.Origin {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	run := Of(ctx)
	origin := protocol.Origin{Depth: run.Depth, Parent: run.nearestJob, TraceParent: carrier[traceParent]}
	if state := carrier[traceState]; len(state) <= protocol.MaxTrace { // the standard lets a vendor drop a long one
		origin.TraceState = state
	}
	return origin
}

// Hold returns the holdings of a run's ancestors with its own, if it keeps anything.
func Hold(ancestors []protocol.Holding, node peer.ID, r protocol.Require) []protocol.Holding {
	if !r.Reserves() {
		return ancestors
	}
	kept := protocol.Needs{Memory: r.Memory, MilliGPUs: r.MilliGPUs, GPUMemory: r.GPUMemory, Resources: r.Resources}
	all := append(slices.Clip(ancestors), protocol.Holding{Node: node, Needs: kept})
	return all[max(0, len(all)-protocol.MaxHoldings):]
}

// Lend releases the slot of the function that received ctx, if any, until resume is called.
func Lend(ctx context.Context) (resume func()) {
	l := Of(ctx).Lender
	if l == nil {
		return func() {}
	}
	l.add(1)
	return func() { l.add(-1) }
}

// Lender lends the slot of one run for as long as any of its goroutines waits.
type Lender struct {
	mu      sync.Mutex
	set     func(waits bool) // nil after Close
	waiters int
}

// NewLender returns a Lender that reports each change to set.
func NewLender(set func(waits bool)) *Lender { return &Lender{set: set} }

func (l *Lender) add(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	waited := l.waiters > 0
	l.waiters += n
	if waits := l.waiters > 0; waits != waited && l.set != nil {
		l.set(waits)
	}
}

// Close takes the slot back when the run has ended. Goroutines that outlive the run then have no effect.
func (l *Lender) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiters > 0 && l.set != nil {
		l.set(false)
	}
	l.set = nil
}
