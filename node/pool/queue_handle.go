package pool

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node"
)

const (
	// pollInterval is the polling interval of a blocked Get or Put. A watch reports changes
	// immediately, but not the loss of a consumer's node.
	pollInterval = time.Second
	// batchTimeout is the timeout of an operation that is done on behalf of several callers.
	batchTimeout = time.Minute
)

// handle is one program's view of a queue. Concurrent puts, and concurrent gets, are batched,
// because updating a page takes as long for many messages as for one.
type handle struct {
	n      *node.Node
	store  *pageStore
	reader string // identifies this handle in claims

	stop     context.CancelFunc // cancels ctx
	watching sync.Once
	ctx      context.Context // canceled on close, which stops the watch
	close    func() error

	writing chan struct{} // a mutex for writing pages
	reading chan struct{} // a mutex for claiming messages

	mu      sync.Mutex // guards all below
	puts    []*pendingPut
	last    uint64           // the last known number of the last page
	wanted  int              // number of blocked consumers
	ready   []claimedMessage // messages claimed for them
	claimed map[string]bool
	changed chan struct{} // closed when a page has changed
}

// pendingPut is a message that is waiting to be written.
type pendingPut struct {
	entry entry
	done  chan error
}

// claimedMessage is a message that this handle has claimed.
type claimedMessage struct {
	id   string
	page uint64
	body []byte
}

func newHandle(n *node.Node, name string) *handle {
	h := &handle{n: n, store: newPageStore(n, name), writing: make(chan struct{}, 1), reading: make(chan struct{}, 1),
		claimed: map[string]bool{}, changed: make(chan struct{})}
	for _, p := range n.Peers() {
		if p.Self {
			h.reader = readerOf(p) + rand.Text()
		}
	}
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.close = sync.OnceValue(h.releaseAll)
	return h
}

// readerOf returns the prefix of all consumer names during one boot of a node.
func readerOf(p node.Peer) string { return fmt.Sprintf("%s/%x/", p.ID, p.Boot) }

func (h *handle) put(ctx context.Context, body []byte) error {
	l := &pendingPut{entry{ID: rand.Text(), Body: body}, make(chan error, 1)}
	for {
		h.mu.Lock()
		h.puts = append(h.puts, l)
		h.mu.Unlock()
		var err error
		select {
		case h.writing <- struct{}{}:
			h.flushPuts()
			<-h.writing
			err = <-l.done
		case err = <-l.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		switch {
		case err != nil && h.ctx.Err() != nil:
			return ErrClosed
		case !errors.Is(err, errQueueFull):
			return err
		}
		if !lifetime.Sleep(ctx, pollInterval) {
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

// flushPuts writes all pending messages.
func (h *handle) flushPuts() {
	h.mu.Lock()
	puts, last := h.puts, h.last
	h.puts = nil
	h.mu.Unlock()
	rest := make([]entry, len(puts))
	for i, l := range puts {
		rest[i] = l.entry
	}
	ctx, cancel := context.WithTimeout(h.ctx, batchTimeout)
	defer cancel()
	var err error
	if last == 0 { // other programs may have advanced the queue
		var s pageRange
		s, err = h.store.readRange(ctx)
		last = s.Last
	}
	for len(rest) > 0 && err == nil {
		rest, last, err = h.store.write(ctx, last, rest)
	}
	h.mu.Lock()
	h.last = last
	h.mu.Unlock()
	for i, l := range puts {
		if i < len(puts)-len(rest) {
			l.done <- nil
		} else {
			l.done <- err
		}
	}
}

func (h *handle) get(ctx context.Context) (claimedMessage, error) {
	h.mu.Lock()
	h.wanted++
	h.mu.Unlock()
	defer h.removeConsumer()
	for {
		if h.ctx.Err() != nil {
			return claimedMessage{}, ErrClosed
		}
		select {
		case h.reading <- struct{}{}:
		case <-ctx.Done():
			return claimedMessage{}, context.Cause(ctx)
		}
		h.mu.Lock()
		changed := h.changed
		h.mu.Unlock()
		got, found, err := h.next(ctx)
		<-h.reading
		if found || err != nil {
			return got, err
		}
		h.watching.Do(func() { go h.store.watch(h.ctx, h.notify) })
		if !lifetime.Rest(ctx, pollInterval, changed) {
			return claimedMessage{}, context.Cause(ctx)
		}
	}
}

// removeConsumer unregisters a consumer. The last one releases the messages that were claimed but not
// delivered.
func (h *handle) removeConsumer() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.wanted--; h.wanted > 0 || len(h.ready) == 0 {
		return
	}
	left := h.ready
	h.ready = nil
	go func() {
		ctx, cancel := context.WithTimeout(h.ctx, batchTimeout)
		defer cancel()
		for _, m := range left {
			_ = h.unclaim(ctx, m.page, func(e entry) bool { return e.ID == m.id }) // on failure, Close releases it
		}
	}()
}

// unclaim releases this handle's claims on the matching messages of a page.
func (h *handle) unclaim(ctx context.Context, n uint64, which func(entry) bool) error {
	return h.store.updatePage(ctx, n, func(p *page, _ bool) error {
		found := false
		for i := range p.Messages {
			if m := &p.Messages[i]; m.Reader == h.reader && which(*m) {
				m.Reader, found = "", true
			}
		}
		if !found {
			return errNoChange
		}
		return nil
	})
}

func (h *handle) notify() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.changed)
	h.changed = make(chan struct{})
}

// next returns a message that was claimed earlier, or claims one for each blocked consumer.
func (h *handle) next(ctx context.Context) (claimedMessage, bool, error) {
	h.mu.Lock()
	if len(h.ready) > 0 {
		defer h.mu.Unlock()
		got := h.ready[0]
		h.ready = h.ready[1:]
		return got, true, nil
	}
	wanted := h.wanted
	h.mu.Unlock()
	s, err := h.store.readRange(ctx)
	if err != nil {
		return claimedMessage{}, false, err
	}
	gone := h.lost()
	for n := s.First; n <= s.Last; n++ {
		some, err := h.claim(ctx, n, wanted, gone)
		if err != nil {
			return claimedMessage{}, false, err
		}
		if len(some) > 0 {
			h.mu.Lock()
			defer h.mu.Unlock()
			for _, m := range some {
				h.claimed[m.id] = true
			}
			h.ready = some[1:]
			return some[0], true, nil
		}
	}
	return claimedMessage{}, false, nil
}

// claim claims up to wanted messages of a page that no live consumer holds.
func (h *handle) claim(ctx context.Context, n uint64, wanted int, gone func(reader string) bool) (got []claimedMessage, err error) {
	err = h.store.updatePage(ctx, n, func(p *page, _ bool) error {
		got = nil
		for i := range p.Messages {
			m := &p.Messages[i]
			h.mu.Lock()
			mine := m.Reader == h.reader && !h.claimed[m.ID] // claimed by an attempt whose outcome was unknown
			h.mu.Unlock()
			if len(got) < wanted && (mine || gone(m.Reader)) {
				m.Reader = h.reader
				got = append(got, claimedMessage{m.ID, n, m.Body})
			}
		}
		if len(got) == 0 {
			return errNoChange
		}
		return nil
	})
	return got, err
}

// lost returns a function that reports whether a consumer's node is gone.
func (h *handle) lost() func(reader string) bool {
	var live []string
	for _, p := range h.n.Peers() {
		if p.State == node.Alive || p.State == node.Suspect {
			live = append(live, readerOf(p))
		}
	}
	return func(reader string) bool {
		return !slices.ContainsFunc(live, func(l string) bool { return strings.HasPrefix(reader, l) })
	}
}

func (h *handle) done(ctx context.Context, m claimedMessage) error {
	h.mu.Lock()
	has := h.claimed[m.id]
	h.mu.Unlock()
	if !has {
		return nil
	}
	empty := false
	err := h.store.updatePage(ctx, m.page, func(p *page, _ bool) error {
		at := slices.IndexFunc(p.Messages, func(e entry) bool { return e.ID == m.id })
		if at < 0 {
			return errNoChange
		}
		p.Messages = slices.Delete(p.Messages, at, at+1)
		empty = p.empty()
		return nil
	})
	if err != nil {
		return err
	}
	h.mu.Lock()
	delete(h.claimed, m.id)
	h.mu.Unlock()
	if empty {
		return h.store.trim(ctx)
	}
	return nil
}

// pages calls f with each page.
func (h *handle) pages(ctx context.Context, f func(n uint64, p *page) error) error {
	s, err := h.store.readRange(ctx)
	for n := s.First; n <= s.Last && err == nil; n++ {
		var p page
		var found bool
		if p, found, err = load[page](ctx, h.store, h.store.pageKey(n)); err == nil && found {
			err = f(n, &p)
		}
	}
	return err
}

func (h *handle) length(ctx context.Context) (total int, err error) {
	err = h.pages(ctx, func(_ uint64, p *page) error {
		total += len(p.Messages)
		return nil
	})
	return total, err
}

// releaseAll closes the handle and releases all of its claims.
func (h *handle) releaseAll() error {
	h.stop()
	h.mu.Lock()
	holds := len(h.claimed) > 0
	h.mu.Unlock()
	if !holds {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
	defer cancel()
	return h.pages(ctx, func(n uint64, _ *page) error {
		return h.unclaim(ctx, n, func(entry) bool { return true })
	})
}
