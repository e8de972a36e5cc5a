package protocol

import (
	"math"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on what a function passes to its subtasks.
const (
	// MaxDepth is the greatest depth that is told apart. Deeper subtasks count as being that deep.
	MaxDepth = 1 << 14
	// MaxHoldings limits CallHeader.Held. Further ancestors are left out, the oldest first.
	MaxHoldings = 64
	// MaxTrace limits each field of a trace context.
	MaxTrace = 1 << 10
)

// Origin describes the code that has asked for a job or a call.
type Origin struct {
	// Depth counts the tasks and calls above the work. It is 0 unless a function has asked for it.
	Depth int `cbor:"1,keyasint,omitempty"`
	// TraceParent and TraceState are the fields of the W3C Trace Context.
	TraceParent string `cbor:"2,keyasint,omitempty"`
	TraceState  string `cbor:"3,keyasint,omitempty"`
	// Parent is the nearest job above the work. If a manifest names one, canceling that job cancels this one too.
	Parent CID `cbor:"4,keyasint,omitzero"`
	// Retries is the durable call that this one repeats, if any.
	Retries CID `cbor:"5,keyasint,omitzero"`
}

func (o *Origin) bounded() bool {
	return inRange(o.Depth, 0, MaxDepth) && max(len(o.TraceParent), len(o.TraceState)) <= MaxTrace
}

// Holding is what a task or a call keeps on its node while it waits for subtasks: memory, GPUs and named resources.
type Holding struct {
	Node  peer.ID `cbor:"1,keyasint"`
	Needs Needs   `cbor:"2,keyasint"`
}

// CallHeader precedes a call to a Go function.
type CallHeader struct {
	Failed int       `cbor:"1,keyasint,omitempty"` // the earlier attempts of the call's items
	Origin Origin    `cbor:"2,keyasint,omitzero"`
	Held   []Holding `cbor:"3,keyasint,omitempty"` // by the call's ancestors
	// Priority is that of the nearest job above the call. The jobs that the call submits inherit it.
	Priority int `cbor:"4,keyasint,omitempty"`
	// MayCut means that the caller accepts a reply with the values of only the first items.
	MayCut bool `cbor:"5,keyasint,omitempty"`
}

// Bounded reports whether a header from a peer is within its limits.
func (h *CallHeader) Bounded() bool {
	heldBounded := len(h.Held) <= MaxHoldings && all(h.Held, func(x *Holding) bool { return x.Needs.Bounded() })
	countsBounded := inRange(h.Failed, 0, MaxRetries) && inRange(h.Priority, -MaxPriority, MaxPriority)
	return heldBounded && countsBounded && h.Origin.bounded()
}

// Progress is how far a running function says that it has come, in units of its own.
type Progress struct {
	Done  int64 `cbor:"1,keyasint" json:"done"`
	Total int64 `cbor:"2,keyasint" json:"total"` // 0 if it is unknown
}

func (p Progress) bounded() bool { return p.Done >= 0 && p.Total >= 0 }

// Plus returns the sum of two reports, which saturates.
func (p Progress) Plus(q Progress) Progress {
	add := func(a, b int64) int64 { return a + min(b, math.MaxInt64-a) }
	return Progress{Done: add(p.Done, q.Done), Total: add(p.Total, q.Total)}
}
