package pool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/job/calls"
	"github.com/meshnode/meshnode/node"
)

// A queue is a book of pages, each a value in the region's key-value store, changed by
// compare-and-swap: so nobody holds the queue, and whoever dies leaves nothing half done.
// Who puts messages writes them on the last page until it is full; readers take from the
// first page that has something. What was read to the end is torn out.
//
//	queue/NAME        spine: the first page, and the last
//	queue/NAME/N      page N

const (
	// pageSize is how many bytes of messages a page takes; a value has 64 KiB.
	pageSize = 48 << 10
	// pageMessages bounds the messages of a page.
	pageMessages = 1024
	// maxTries is how often those who keep the queue are asked for one thing.
	maxTries = 4
	// maxPages bounds a queue: some 200 MB.
	maxPages = 4096
)

type spine struct {
	_           struct{} `cbor:",toarray"`
	First, Last uint64
}

type page struct {
	_        struct{} `cbor:",toarray"`
	Full     bool     // nobody writes on it any more
	Messages []entry
}

type entry struct {
	_      struct{} `cbor:",toarray"`
	ID     string
	Body   []byte
	Reader string // who has taken it; "" is nobody
}

// size is what the messages take.
func (p *page) size() int {
	n := 0
	for _, m := range p.Messages {
		n += len(m.ID) + len(m.Body) + len(m.Reader) + 128 // of a reader that will take it
	}
	return n
}

// empty reports whether nothing will ever be read from the page.
func (p *page) empty() bool { return p.Full && len(p.Messages) == 0 }

// book reads and writes the pages of a queue.
type book struct {
	kv  *node.KV
	key string

	mu   sync.Mutex        // guards seen
	seen map[string][]byte // what was last seen of it, by key: mostly it is that still
}

func newBook(n *node.Node, name string) *book {
	return &book{kv: n.KV(), key: "queue/" + name, seen: map[string][]byte{}}
}

func (b *book) pageKey(n uint64) string { return fmt.Sprintf("%s/%016x", b.key, n) }

// errAsItIs ends a change that has nothing to change.
var errAsItIs = errors.New("as it is")

// change makes of what is under a key what it shall be; both are nil for nothing. f may be
// called several times. When it fails with errAsItIs, nothing is changed.
func (b *book) change(ctx context.Context, key string, f func(is []byte) ([]byte, error)) error {
	b.mu.Lock()
	is := b.seen[key]
	b.mu.Unlock()
	for {
		next, err := f(bytes.Clone(is))
		if errors.Is(err, errAsItIs) { // if that is what is there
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
		err = persist(ctx, func() error {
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
				continue // f sees what it has done
			}
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if delete(b.seen, key); err == nil && next != nil {
			b.seen[key] = next
		}
		return err
	}
}

func (b *book) delete(ctx context.Context, n uint64) error {
	return persist(ctx, func() error { return b.kv.Delete(ctx, b.pageKey(n)) })
}

// persist does it again when too few of those who keep the queue can be reached, which changes
// nothing: where several have died one after another, others take their place in a moment.
func persist(ctx context.Context, do func() error) error {
	for try := 1; ; try++ {
		err := do()
		if !errors.Is(err, node.ErrUnreachable) || try == maxTries || wait(ctx, nil) != nil {
			return err
		}
	}
}

// read returns what is under a key, nil for nothing.
func (b *book) read(ctx context.Context, key string) ([]byte, error) {
	var v node.Value
	err := persist(ctx, func() (err error) {
		v, err = b.kv.Get(ctx, key)
		return err
	})
	if errors.Is(err, node.ErrNoKey) {
		return nil, nil
	}
	return append([]byte{}, v.Value...), err
}

func (b *book) spine(ctx context.Context) (s spine, err error) {
	is, err := b.read(ctx, b.key)
	if err == nil && is != nil {
		err = calls.Unmarshal(is, &s)
	}
	return s, err
}

// changeSpine changes which pages there are.
func (b *book) changeSpine(ctx context.Context, f func(*spine) error) error {
	return b.change(ctx, b.key, func(is []byte) ([]byte, error) {
		var s spine
		if is != nil {
			if err := calls.Unmarshal(is, &s); err != nil {
				return nil, err
			}
		}
		if err := f(&s); err != nil {
			return nil, err
		}
		return calls.Marshal(s)
	})
}

// changePage changes a page. One that is not there is new.
func (b *book) changePage(ctx context.Context, n uint64, f func(p *page, isNew bool) error) error {
	return b.change(ctx, b.pageKey(n), func(is []byte) ([]byte, error) {
		var p page
		if is != nil {
			if err := calls.Unmarshal(is, &p); err != nil {
				return nil, err
			}
		}
		if err := f(&p, is == nil); err != nil {
			return nil, err
		}
		return calls.Marshal(p)
	})
}

// write writes messages on the last page, as many as it has room for, and turns the page
// when it is full. It returns the rest.
func (b *book) write(ctx context.Context, last uint64, messages []entry) (rest []entry, next uint64, err error) {
	full, fresh := false, false
	err = b.changePage(ctx, last, func(p *page, isNew bool) error {
		rest, full, fresh = messages, p.Full, isNew
		if p.Full {
			return errAsItIs
		}
		size, there := p.size(), map[string]bool{}
		for _, m := range p.Messages {
			there[m.ID] = true
		}
		for len(rest) > 0 {
			m := rest[0]
			if !there[m.ID] { // or a try before this one has written it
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
	if fresh { // it may have been torn out, and nobody looks there any more
		s, err := b.spine(ctx)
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
	err = b.changeSpine(ctx, func(s *spine) error {
		next = max(s.Last, last+1)
		if next-s.First >= maxPages {
			return errQueueFull
		}
		if s.Last >= last+1 {
			return errAsItIs
		}
		s.Last = last + 1
		return nil
	})
	return rest, next, err
}

// errQueueFull is why a message has to wait.
var errQueueFull = errors.New("the queue is full: take messages out, and say that they are done")

// tear takes out the pages at the front that were read to the end.
func (b *book) tear(ctx context.Context) error {
	for {
		s, err := b.spine(ctx)
		if err != nil || s.First == s.Last {
			return err
		}
		is, err := b.read(ctx, b.pageKey(s.First))
		if err != nil {
			return err
		}
		var p page
		if is != nil {
			if err := calls.Unmarshal(is, &p); err != nil || !p.empty() {
				return err
			}
		}
		err = b.changeSpine(ctx, func(now *spine) error {
			if now.First != s.First {
				return errAsItIs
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

// follow calls changed whenever a page is another one, until ctx ends.
func (b *book) follow(ctx context.Context, changed func()) {
	for ctx.Err() == nil {
		_ = b.kv.Watch(ctx, b.key+"/", func(node.Value) error { // which goes on whatever happens
			changed()
			return nil
		})
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}
