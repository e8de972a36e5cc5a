// Package shared keeps the decoded values that the functions of one node share, so that each is fetched and decoded once.
package shared

import (
	"container/list"
	"context"
	"reflect"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// maxBytes bounds the encoded size of the values that are kept. The latest one is kept whatever its size.
const maxBytes = 256 << 20

// Cache holds the values that were used last. Its zero value is ready to use, and it is safe for concurrent use.
type Cache struct {
	mu      sync.Mutex
	entries map[key]*entry
	byUse   list.List // of the loaded entries, the latest first
	bytes   int64
}

type key struct {
	root protocol.CID
	as   reflect.Type
}

type entry struct {
	key    key
	loaded chan struct{} // closed when the load has ended; if it has failed, the entry is gone
	value  any
	size   int64
	place  *list.Element // nil unless the load has succeeded
}

// Get returns the value with a root. Unless the cache has it or is loading it, Get calls load, which also returns the
// value's encoded size.
func Get[T any](ctx context.Context, c *Cache, root protocol.CID, load func() (T, int64, error)) (none T, _ error) {
	for {
		e, isNew := c.find(key{root, reflect.TypeFor[T]()})
		if isNew {
			v, size, err := load()
			c.finish(e, &v, size, err)
			return v, err
		}
		if !lifetime.Await(ctx, e.loaded) {
			return none, ctx.Err()
		}
		if v, ok := e.value.(*T); ok { // otherwise the failure may have been that of the other caller's context
			return *v, nil
		}
	}
}

func (c *Cache) find(k key) (e *entry, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[k]; e != nil {
		if e.place != nil {
			c.byUse.MoveToFront(e.place)
		}
		return e, false
	}

	if c.entries == nil {
		c.entries = map[key]*entry{}
	}
	c.entries[k] = &entry{key: k, loaded: make(chan struct{})}
	return c.entries[k], true
}

// entryCost is what an entry counts for in addition to its value, so that tiny values are bounded too.
const entryCost = 1 << 10

func (c *Cache) finish(e *entry, value any, size int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.loaded)
	if err != nil {
		delete(c.entries, e.key)
		return
	}

	e.value = value
	e.size = size + entryCost
	e.place = c.byUse.PushFront(e)
	c.bytes += e.size
	for c.bytes > maxBytes && c.byUse.Len() > 1 {
		oldest := c.byUse.Remove(c.byUse.Back()).(*entry)
		c.bytes -= oldest.size
		delete(c.entries, oldest.key)
	}
}
