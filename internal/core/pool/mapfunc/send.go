package mapfunc

import (
	"cmp"
	"context"
	"errors"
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

// Outcome is what has become of some items.
type Outcome[Out any] struct {
	Values []Out          // the zero value for a failed item
	Failed api.ItemErrors // in order, with indexes into Values
	Err    error          // if set, the other fields are not
}

// Send sends at least one item, in as many calls as they need, and passes their outcome to done. It blocks while the
// session's queue is full. Canceling ctx cancels the calls.
func (s *Sender[In, Out]) Send(ctx context.Context, items []In, a Attempt, done func(Outcome[Out])) {
	parent := scope.Of(ctx)
	header := protocol.CallHeader{Failed: a.Failed, Origin: scope.Origin(ctx), Held: parent.Held, Priority: parent.Priority}
	g := &gathering[Out]{total: len(items), missing: len(items), done: done}
	for first := 0; first < len(items); {
		body, n, err := s.encodeSome(items[first:])
		from := first
		first += n
		if err != nil {
			g.add(from, n, Outcome[Out]{Values: make([]Out, n), Failed: api.ItemErrors{unsent(0, err)}})
			continue
		}

		preferred, used := value.Notations(body)
		s.Client.Call(ctx, calls.Request{Body: body, Header: header, Avoid: a.Avoid}, func(reply []byte, err error) {
			o := Outcome[Out]{Err: err}
			if err == nil {
				o = decodeReply[Out](s.Format, reply, n)
			}
			if errors.Is(o.Err, errRefused) && used != preferred {
				o.Err = fmt.Errorf("%w; a node of an earlier release cannot receive these items of type %s", o.Err, reflect.TypeFor[In]())
			}
			g.add(from, n, o)
		})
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

// gathering joins the outcomes of the calls of one Send.
type gathering[Out any] struct {
	total int
	done  func(Outcome[Out])

	mu      sync.Mutex
	missing int
	sum     Outcome[Out]
}

// add adds the outcome of n items.
func (g *gathering[Out]) add(first, n int, o Outcome[Out]) {
	if n < g.total {
		var isLast bool
		if o, isLast = g.join(first, n, o); !isLast {
			return
		}
	}
	slices.SortFunc(o.Failed, byIndex)
	g.done(o)
}

func (g *gathering[Out]) join(first, n int, o Outcome[Out]) (sum Outcome[Out], isLast bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sum.Values == nil {
		g.sum.Values = make([]Out, g.total)
	}
	copy(g.sum.Values[first:], o.Values)
	for _, f := range o.Failed {
		f.Index += first
		g.sum.Failed = append(g.sum.Failed, f)
	}
	g.sum.Err = cmp.Or(g.sum.Err, o.Err)
	g.missing -= n

	if g.sum.Err != nil {
		return Outcome[Out]{Err: g.sum.Err}, g.missing == 0
	}
	return g.sum, g.missing == 0
}

func byIndex(a, b *api.ItemError) int { return cmp.Compare(a.Index, b.Index) }

// unsent returns the failure of an item that cannot be encoded.
func unsent(index int, err error) *api.ItemError {
	return &api.ItemError{Index: index, Text: "encoding the item: " + err.Error(), Permanent: true, Unsent: true}
}
