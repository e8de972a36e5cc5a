package pool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/node"
)

// A queue is a sequence of pages. Each page is a value in the region's key-value store and is
// changed by compare-and-swap, so there are no locks and a crash leaves no partial update.
// Producers append to the last page until it is full. Consumers take from the first page that has
// an unclaimed message. Fully consumed pages are deleted.
//
//	queue/NAME        the numbers of the first and last page
//	queue/NAME/N      page N

const (
	// pageSize limits the bytes of messages in a page. A value can hold 64 KiB.
	pageSize = 48 << 10
	// pageMessages bounds the messages of a page.
	pageMessages = 1024
	// maxTries limits the attempts of one operation while the queue's replicas are unreachable.
	maxTries = 4
	// maxPages limits a queue to about 200 MB.
	maxPages = 4096
)

type pageRange struct {
	_           struct{} `cbor:",toarray"`
	First, Last uint64
}

type page struct {
	_        struct{} `cbor:",toarray"`
	Full     bool     // no more messages will be appended
	Messages []entry
}

type entry struct {
	_      struct{} `cbor:",toarray"`
	ID     string
	Body   []byte
	Reader string // the consumer that has claimed it, or ""
}

// size estimates the encoded size of the messages.
func (p *page) size() int {
	n := 0
	for _, m := range p.Messages {
		n += len(m.ID) + len(m.Body) + len(m.Reader) + 128 // leaves room for a future claim
	}
	return n
}

// empty reports whether nothing will ever be read from the page.
func (p *page) empty() bool { return p.Full && len(p.Messages) == 0 }

// pageStore reads and writes the pages of a queue.
type pageStore struct {
	kv  *node.KV
	key string

	mu   sync.Mutex        // guards seen
	seen map[string][]byte // the last value seen for each key, which is usually still current
}

func newPageStore(n *node.Node, name string) *pageStore {
	return &pageStore{kv: n.KV(), key: "queue/" + name, seen: map[string][]byte{}}
}

func (b *pageStore) pageKey(n uint64) string { return fmt.Sprintf("%s/%016x", b.key, n) }

// errNoChange is returned by an update function that has nothing to change.
var errNoChange = errors.New("no change")

// update replaces the value of a key with the result of f, where nil means that the key is absent.
// It may call f several times. If f returns errNoChange, nothing is written.
func (b *pageStore) update(ctx context.Context, key string, f func(is []byte) ([]byte, error)) error {
	b.mu.Lock()
	is := b.seen[key]
	b.mu.Unlock()
	for {
		next, err := f(bytes.Clone(is))
		if errors.Is(err, errNoChange) { // valid only if f saw the current value
			now, err := b.read(ctx, key)
			if err != nil || bytes.Equal(now, is) && (now == nil) == (is == nil) {
				return err
			}
			is = now
			continue
		}
		if err != nil {
			return err
		}
		var got node.Value
		err = retryUnreachable(ctx, func() error {
			got, err = b.kv.CompareAndSwap(ctx, key, is, next)
			return err
		})
		switch {
		case errors.Is(err, node.ErrChanged):
			is = nil
			if !got.Deleted {
				is = append([]byte{}, got.Value...)
			}
			continue
		case errors.Is(err, node.ErrMaybe):
			if is, err = b.read(ctx, key); err == nil {
				continue // f must recognize its own earlier write
			}
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.seen, key)
		if err == nil && next != nil {
			b.seen[key] = next
		}
		return err
	}
}

func (b *pageStore) delete(ctx context.Context, n uint64) error {
	return retryUnreachable(ctx, func() error { return b.kv.Delete(ctx, b.pageKey(n)) })
}

// retryUnreachable retries an operation that failed without effect because no quorum was reachable. After
// replicas die one at a time, other nodes soon replace them.
func retryUnreachable(ctx context.Context, do func() error) error {
	for try := 1; ; try++ {
		err := do()
		if !errors.Is(err, node.ErrUnreachable) || try == maxTries || !lifetime.Sleep(ctx, pollInterval) {
			return err
		}
	}
}

// read returns the value of a key, or nil if it is absent.
func (b *pageStore) read(ctx context.Context, key string) ([]byte, error) {
	var v node.Value
	err := retryUnreachable(ctx, func() (err error) {
		v, err = b.kv.Get(ctx, key)
		return err
	})
	if errors.Is(err, node.ErrNoKey) {
		return nil, nil
	}
	return append([]byte{}, v.Value...), err
}

// load returns the decoded value of a key, which is zero if the key is absent.
func load[T any](ctx context.Context, b *pageStore, key string) (v T, found bool, err error) {
	is, err := b.read(ctx, key)
	if err == nil && is != nil {
		v, err = value.Decode[T](value.OfPool, is)
	}
	return v, is != nil, err
}

func (b *pageStore) readRange(ctx context.Context) (pageRange, error) {
	s, _, err := load[pageRange](ctx, b, b.key)
	return s, err
}

// modify is like pageStore.update for the decoded value, which is zero if it is new.
func modify[T any](ctx context.Context, b *pageStore, key string, f func(v *T, isNew bool) error) error {
	return b.update(ctx, key, func(is []byte) (_ []byte, err error) {
		var v T
		if is != nil {
			if v, err = value.Decode[T](value.OfPool, is); err != nil {
				return nil, err
			}
		}
		if err := f(&v, is == nil); err != nil {
			return nil, err
		}
		return value.Encode(value.OfPool, v)
	})
}

// updatePage updates a page, and creates it if it is absent.
func (b *pageStore) updatePage(ctx context.Context, n uint64, f func(p *page, isNew bool) error) error {
	return modify(ctx, b, b.pageKey(n), f)
}

// write appends as many messages as fit to the last page, and starts a new page if that one is
// full. It returns the remaining messages and the number of the last page.
func (b *pageStore) write(ctx context.Context, last uint64, messages []entry) (rest []entry, next uint64, err error) {
	full, fresh := false, false
	err = b.updatePage(ctx, last, func(p *page, isNew bool) error {
		rest, full, fresh = messages, p.Full, isNew
		if p.Full {
			return errNoChange
		}
		size, there := p.size(), map[string]bool{}
		for _, m := range p.Messages {
			there[m.ID] = true
		}
		for len(rest) > 0 {
			m := rest[0]
			if !there[m.ID] { // otherwise an earlier attempt has written it
				if size += len(m.Body) + 256; len(p.Messages) > 0 && size > pageSize || len(p.Messages) >= pageMessages {
					p.Full, full = true, true
					return nil
				}
				p.Messages = append(p.Messages, m)
			}
			rest = rest[1:]
		}
		return nil
	})
	if err != nil {
		return messages, last, err
	}
	if fresh { // the page may have been consumed and deleted, in which case no consumer would read it
		s, err := b.readRange(ctx)
		if err == nil && s.First > last {
			err = b.delete(ctx, last)
			return messages, s.Last, err
		}
		if err != nil {
			return messages, last, err
		}
	}
	if !full {
		return rest, last, nil
	}
	err = modify(ctx, b, b.key, func(s *pageRange, _ bool) error {
		next = max(s.Last, last+1)
		if next-s.First >= maxPages {
			return errQueueFull
		}
		if s.Last >= last+1 {
			return errNoChange
		}
		s.Last = last + 1
		return nil
	})
	return rest, next, err
}

// errQueueFull means that the producer must wait.
var errQueueFull = errors.New("the queue is full: consume messages and call Done")

// trim deletes the fully consumed pages at the front of the queue.
func (b *pageStore) trim(ctx context.Context) error {
	for {
		s, err := b.readRange(ctx)
		if err != nil || s.First == s.Last {
			return err
		}
		p, found, err := load[page](ctx, b, b.pageKey(s.First))
		if err != nil || found && !p.empty() {
			return err
		}
		err = modify(ctx, b, b.key, func(now *pageRange, _ bool) error {
			if now.First != s.First {
				return errNoChange
			}
			now.First++
			return nil
		})
		if err == nil {
			err = b.delete(ctx, s.First)
		}
		if err != nil {
			return err
		}
	}
}

// watch calls changed whenever a page changes, until ctx ends.
func (b *pageStore) watch(ctx context.Context, changed func()) {
	for ctx.Err() == nil {
		_ = b.kv.Watch(ctx, b.key+"/", func(node.Value) error { // the loop restarts it after any error
			changed()
			return nil
		})
		lifetime.Sleep(ctx, time.Second)
	}
}
