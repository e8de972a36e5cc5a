package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/job/calls"
)

const (
	// mapCallsEach is into how many calls Map cuts a worker's share, so that all end at
	// about the same time, though some items take longer.
	mapCallsEach = 16
	// mapCallItems and mapCallBytes bound what one call carries; a larger item goes alone.
	mapCallItems = 1 << 16
	mapCallBytes = 1 << 20
)

// errNoCalls is why a Map has to be a job.
var errNoCalls = errors.New("the function answers no calls of a Map")

// mapping is a Map on its way, some of its items in each call. It implements CallListener.
type mapping[Out any] struct {
	partial bool
	staffed chan struct{} // closed when workers is known
	once    sync.Once
	news    chan struct{} // holds a token when what follows has changed

	mu      sync.Mutex // guards all below
	workers int
	calls   map[uint64]int // those without a reply, with their first item
	values  []Out
	done    int        // items that have a value, or have failed for good
	failed  ItemErrors // that failed; to be tried again unless partial
	err     error      // why the others are not wanted
}

// mapByCalls is MapWith for functions that MapFunc made. It fails with errNoCalls when a node
// has the function in another form, or gives what does not fit into a reply.
func mapByCalls[In, Out any](ctx context.Context, n *Node, name string, items []In, o MapOptions) ([]Out, error) {
	m := &mapping[Out]{
		partial: o.Partial, staffed: make(chan struct{}), news: make(chan struct{}, 1),
		calls: map[uint64]int{}, values: make([]Out, len(items)),
	}
	session, err := n.Calls(ctx, CallSpec{Func: name}, m)
	if err != nil {
		return nil, err
	}
	sent := make(chan struct{})
	defer func() {
		session.Close()
		<-sent
	}()
	defer calls.Lend(ctx)()
	go func() {
		defer close(sent)
		select {
		case <-m.staffed:
			m.end(send(m, session, items, o))
		case <-session.Ended():
		}
	}()
	for {
		done, again, err := m.state()
		o.Progress(done, len(items))
		if err != nil {
			return nil, err
		}
		if done == len(items) {
			break
		}
		if again != nil { // whatever failed there may be had elsewhere
			one, err := mapByJob[In, Out](ctx, n, name, items[again.Index:again.Index+1], MapOptions{Limit: o.Limit})
			var failed *ItemError
			if errors.As(err, &failed) {
				failed.Index = again.Index
			}
			if err != nil {
				return nil, err
			}
			m.take(again.Index, one)
			continue
		}
		select {
		case <-m.news:
		case <-ctx.Done():
			return nil, fmt.Errorf("calling %q: %w", name, ctx.Err())
		case <-session.Ended():
			err := cmp.Or(ctx.Err(), n.over(), session.Err())
			if errors.Is(err, calls.ErrNobody) {
				err = fmt.Errorf("%w: %w", ErrNoCapableNode, err)
			}
			return nil, fmt.Errorf("calling %q: %w", name, err)
		}
	}
	if len(m.failed) > 0 {
		slices.SortFunc(m.failed, func(a, b *ItemError) int { return cmp.Compare(a.Index, b.Index) })
		return m.values, m.failed
	}
	return m.values, nil
}

// send has all items called. They travel as JSON, in which a type may say how it is written.
func send[In, Out any](m *mapping[Out], session *CallSession, items []In, o MapOptions) error {
	m.mu.Lock()
	most := min(mapCallItems, max(1, len(items)/(mapCallsEach*max(1, m.workers))))
	m.mu.Unlock()
	var body []byte
	first := 0
	for i, item := range items {
		text, err := json.Marshal(item)
		if err != nil {
			return fmt.Errorf("%w: encoding item %d: %w", ErrInput, i, err)
		}
		if i > first && (i-first == most || len(body)+len(text) > mapCallBytes) {
			if err := m.call(session, first, body); err != nil {
				return err
			}
			first, body = i, nil
		}
		if i == first {
			body = calls.AppendText(body, o.Limit)
		} else {
			body = append(body, ',')
		}
		body = append(body, text...)
	}
	return m.call(session, first, body)
}

// call sends some items off, the first of which has the number first.
func (m *mapping[Out]) call(session *CallSession, first int, body []byte) error {
	m.mu.Lock()
	id := uint64(first) + 1
	m.calls[id] = first
	m.mu.Unlock()
	err := session.Call(id, calls.EndText(body))
	if errors.Is(err, calls.ErrCall) { // an item is too large for it
		return errNoCalls
	}
	return nil // the session's end is told by itself
}

// state is how many items are done, one that is to be tried again, and why none are wanted
// any more.
func (m *mapping[Out]) state() (done int, again *ItemError, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.partial && len(m.failed) > 0 {
		again, m.failed = m.failed[0], m.failed[1:]
	}
	return m.done, again, m.err
}

// take notes values, of which the first has the number first.
func (m *mapping[Out]) take(first int, values []Out) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += copy(m.values[first:], values)
}

// end says that nothing more is wanted, unless err is nil.
func (m *mapping[Out]) end(err error) {
	if err == nil {
		return
	}
	m.mu.Lock()
	m.err = cmp.Or(m.err, err)
	m.mu.Unlock()
	m.tell()
}

func (m *mapping[Out]) tell() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// Replied implements CallListener.
func (m *mapping[Out]) Replied(call uint64, reply []byte) {
	var v calls.Values[Out]
	if !calls.IsText(reply) || json.Unmarshal(reply, &v) != nil {
		m.end(errNoCalls)
		return
	}
	m.mu.Lock()
	first, waits := m.calls[call]
	delete(m.calls, call)
	switch {
	case !waits:
	case len(v.Values) > len(m.values)-first:
		m.err = cmp.Or(m.err, errNoCalls)
	default:
		m.done += copy(m.values[first:], v.Values)
		for _, f := range v.Failed {
			m.failed = append(m.failed, &ItemError{Index: first + f.Index, Node: peer.ID(f.Node), Text: f.Text, Log: f.Log})
		}
		if !m.partial {
			m.done -= len(v.Failed)
		}
	}
	m.mu.Unlock()
	m.tell()
}

// GaveUp implements CallListener.
func (m *mapping[Out]) GaveUp(call uint64, why calls.Loss) {
	m.end(fmt.Errorf("%w: each node that had the items from %d on was lost, the last was %s: %s", ErrJobFailed, call-1, why.Node, why.Text))
}

// Staffed implements CallListener.
func (m *mapping[Out]) Staffed(workers int, _ []string) {
	m.mu.Lock()
	m.workers = workers
	m.mu.Unlock()
	m.once.Do(func() { close(m.staffed) })
}

// Messaged implements CallListener. Functions send none.
func (m *mapping[Out]) Messaged(uint64, []byte) {}

// Left implements CallListener.
func (m *mapping[Out]) Left(uint64, calls.Loss) {}

// Logged implements CallListener: the stack of a panic comes with its item.
func (m *mapping[Out]) Logged(string, []byte) {}
