package mapfunc

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// callsPerWorker is the number of calls into which a worker's share is divided, so that all
	// workers finish at about the same time even if some items take longer.
	callsPerWorker = 16
	// maxCallItems and maxCallBytes bound one call. A larger item is sent by itself.
	maxCallItems = 1 << 16
	maxCallBytes = 1 << 20
	// growth bounds the items of a call by a multiple of those of the last one, because their size is
	// known only once they are encoded.
	growth = 16
)

// Sender sends items to a typed function through a session. It is safe for concurrent use.
type Sender[In, Out any] struct {
	Client *calls.Client
	Format value.Format
	Limit  time.Duration // for each item
	Remote int           // the slots that the session may borrow
	// Whole means that a worker maps all items of a call, however long they take. Otherwise it returns the rest after
	// callTime, and the Sender divides that by the time that the first items took.
	Whole bool

	fitting atomic.Int64 // the number of items that are expected to fit in a call, or 0
}

// maxRemoteFactor bounds how much smaller the calls of a map get for the sake of other regions, which it may never need.
const maxRemoteFactor = 4

// Chunk returns how many of all the items of a map should be sent together.
func (s *Sender[In, Out]) Chunk(items int) int {
	workers, _ := s.Client.Capacity()
	workers += min(s.Remote, maxRemoteFactor*workers)
	return min(maxCallItems, max(1, items/(callsPerWorker*max(1, workers))))
}

// Attempt describes the earlier attempts of some items.
type Attempt struct {
	Failed int       // their number
	Avoid  []peer.ID // their nodes
}

// Outcome is what has become of some consecutive items.
type Outcome[Out any] struct {
	First, N int            // the items, among those of one Send
	Values   []Out          // the zero value for a failed item
	Failed   api.ItemErrors // in order, with indexes into Values
	Err      error          // if set, Values and Failed are not
}

// Send sends at least one item, in as many calls as they need, and passes the outcome of each to done. Together the outcomes
// cover every item once, in any order, and done may be called concurrently. Send blocks while the session's queue is full.
// Canceling ctx cancels the calls.
func (s *Sender[In, Out]) Send(ctx context.Context, items []In, a Attempt, done func(Outcome[Out])) {
	parent := scope.Of(ctx)
	header := protocol.CallHeader{Failed: a.Failed, Origin: scope.Origin(ctx), Held: parent.Held, Priority: parent.Priority}
	job := &sending[In, Out]{Sender: s, items: items, request: calls.Request{Header: header, Avoid: a.Avoid}, done: done}
	for first := 0; first < len(items); {
		p := job.encode(first, len(items)-first)
		job.call(ctx, p, false)
		first += p.n
	}
}

// sending is one call of Send.
type sending[In, Out any] struct {
	*Sender[In, Out]
	items   []In
	request calls.Request // without a body
	done    func(Outcome[Out])
}

// piece is the call for some of the items.
type piece struct {
	first, n int
	body     []byte
	err      error // why its only item cannot be sent
}

// encode returns a piece that begins with an item, and has as many as fit, up to a limit.
func (s *sending[In, Out]) encode(first, limit int) (p piece) {
	p.first = first
	p.body, p.n, p.err = s.encodeSome(s.items[first : first+limit])
	return p
}

func (s *sending[In, Out]) call(ctx context.Context, p piece, continues bool) {
	if p.err != nil {
		s.done(Outcome[Out]{First: p.first, N: 1, Values: make([]Out, 1), Failed: api.ItemErrors{unsent(0, p.err)}})
		return
	}

	r := s.request
	r.Body, r.Continues = p.body, continues
	r.Header.MayCut = p.n > 1 && !s.Whole
	first, n := p.first, p.n // so that the reply does not keep the body in memory
	s.Client.Call(ctx, r, func(reply []byte, err error) {
		o := Outcome[Out]{Err: err}
		if err == nil {
			o = decodeReply[Out](s.Format, reply, n)
		}

		o.First = first
		o.N = cmp.Or(len(o.Values), n)
		s.done(o)
		if o.N < n {
			s.sendRest(ctx, first+o.N, first+n, o.N)
		}
	})
}

// sendRest sends the items from first to end, which a worker has left out after it had mapped some. Each call gets half as
// many, so that it probably ends in time. But the first items may have been slow ones, so the number of calls is bounded.
func (s *sending[In, Out]) sendRest(ctx context.Context, first, end, mapped int) {
	size := max(mapped/2, 1+(end-first-1)/callsPerWorker)
	var pieces []piece
	for first < end {
		p := s.encode(first, min(size, end-first))
		pieces = append(pieces, p)
		first += p.n
	}
	for _, p := range slices.Backward(pieces) { // each goes to the front of the queue
		s.call(ctx, p, true)
	}
}

// encodeSome returns a call of the first n items. If it fails, n is 1.
func (s *Sender[In, Out]) encodeSome(items []In) (body []byte, n int, err error) {
	for n = min(len(items), cmp.Or(int(s.fitting.Load()), growth)); ; n /= 2 {
		body, err = value.Marshal(s.Format, batchItems[In]{Limit: s.Limit, Items: items[:n]})
		if n == 1 || err == nil && len(body) <= maxCallBytes {
			break
		}
	}

	switch {
	case err != nil:
		s.fitting.Store(1) // the next item probably fails too
		_, itemErr := value.Marshal(s.Format, items[0])
		return nil, 1, cmp.Or(itemErr, err)
	case len(body) > protocol.MaxCall:
		return nil, 1, TooLarge[In](len(body))
	}
	const margin = 0.9
	fitting := int64(margin * maxCallBytes * float64(n) / float64(len(body)))
	s.fitting.Store(max(1, min(fitting, growth*int64(n))))
	return body, n, nil
}

// TooLarge returns the error for an item whose encoding exceeds protocol.MaxCall.
func TooLarge[In any](size int) error {
	return fmt.Errorf("an item of type %s has %d bytes, at most %d; pass it with call.Put", reflect.TypeFor[In](), size, protocol.MaxCall)
}

// Gather returns a function for Send that joins the outcomes of n items, and passes the whole to done.
func Gather[Out any](n int, done func(Outcome[Out])) func(Outcome[Out]) {
	g := &gathering[Out]{sum: Outcome[Out]{N: n}, missing: n}
	return func(o Outcome[Out]) {
		if o.N == n {
			done(o)
		} else if sum, isLast := g.add(o); isLast {
			done(sum)
		}
	}
}

type gathering[Out any] struct {
	mu      sync.Mutex
	missing int
	sum     Outcome[Out]
}

func (g *gathering[Out]) add(o Outcome[Out]) (sum Outcome[Out], isLast bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sum.Values == nil {
		g.sum.Values = make([]Out, g.sum.N)
	}
	copy(g.sum.Values[o.First:], o.Values)
	for _, f := range o.Failed {
		f.Index += o.First
		g.sum.Failed = append(g.sum.Failed, f)
	}
	g.sum.Err = cmp.Or(g.sum.Err, o.Err)
	if g.missing -= o.N; g.missing > 0 {
		return sum, false
	}

	if g.sum.Err != nil {
		return Outcome[Out]{N: g.sum.N, Err: g.sum.Err}, true
	}
	slices.SortFunc(g.sum.Failed, byIndex)
	return g.sum, true
}

func byIndex(a, b *api.ItemError) int { return cmp.Compare(a.Index, b.Index) }

// unsent returns the failure of an item that cannot be encoded.
func unsent(index int, err error) *api.ItemError {
	return &api.ItemError{Index: index, Text: "encoding the item: " + err.Error(), Permanent: true, Unsent: true}
}
