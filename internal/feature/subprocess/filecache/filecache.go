// Package filecache keeps the programs and the shared files of tasks on the local disk. A Cache is safe for
// concurrent use.
package filecache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/protocol"
)

// Cache stores program files on disk for subprocesses to open. Concurrent tasks share one fetch of
// a file. The least recently used files are evicted.
type Cache struct {
	dir, suffix string
	capacity    int
	limit       int64               // maximum size of one file, or of all unused sources
	contents    *workspace.Contents // of the sources

	mu      sync.Mutex
	cleared bool // files left by an earlier process, possibly incomplete, were removed
	entries map[protocol.CID]*cacheEntry
	clock   int64
}

type cacheEntry struct {
	token chan struct{} // a one-token semaphore; its holder may fetch the file
	ready bool          // guarded by the token
	users int           // it and the rest are guarded by Cache.mu
	used  int64
	size  int64            // of a source
	claim *workspace.Claim // likewise
}

// New returns a Cache of up to keep entries, whose names end with a suffix. It clears dir when it is first used.
func New(dir, suffix string, keep int, limit int64) *Cache {
	return &Cache{
		dir: dir, suffix: suffix, capacity: keep, limit: limit,
		contents: workspace.NewContents(filepath.Join(dir, "contents")), entries: map[protocol.CID]*cacheEntry{},
	}
}

// Limit returns the maximum size of one file.
func (k *Cache) Limit() int64 { return k.limit }

// FillFunc completes a source. It may refer to contents that it has added to the claim.
type FillFunc func(*workspace.Source, *workspace.Claim) error

// Source is like Provide for an owner's workspace.Source, which fill completes if the cache lacks it.
func (k *Cache) Source(ctx context.Context, owner string, key any, fill FillFunc) (dir string, release func(), err error) {
	c := protocol.NewCID(protocol.CodecRaw, protocol.Encode([]any{owner, key}))
	return k.Provide(ctx, c, func(dir string) error {
		claim, err := k.contents.Claim(owner)
		if err != nil {
			return err
		}
		source, err := workspace.NewSource(dir)
		if err == nil {
			err = fill(source, claim)
		}
		if err == nil {
			err = source.Save()
		}
		if err != nil {
			claim.Release()
			return errors.Join(err, os.RemoveAll(dir))
		}

		k.mu.Lock()
		defer k.mu.Unlock()
		k.entries[c].size = source.Size()
		k.entries[c].claim = claim
		return nil
	})
}

// isOverfull reports whether there are too many entries, or unused sources take more than the limit. The
// last of those may stay, however large it is. The caller holds mu.
func (k *Cache) isOverfull() bool {
	unused, size := 0, int64(0)
	for _, e := range k.entries {
		if e.users == 0 && e.size > 0 {
			unused, size = unused+1, size+e.size
		}
	}
	return len(k.entries) > k.capacity || unused > 1 && size > k.limit
}

// Provide returns the absolute path of an entry, which load creates if necessary. It stays until release is called.
func (k *Cache) Provide(ctx context.Context, c protocol.CID, load func(path string) error) (path string, release func(), err error) {
	if path, err = filepath.Abs(filepath.Join(k.dir, c.String()+k.suffix)); err != nil {
		return "", nil, err
	}
	e, err := k.acquire(c)
	if err != nil {
		return "", nil, err
	}
	select {
	case <-e.token:
	case <-ctx.Done():
		k.release(c)
		return "", nil, ctx.Err()
	}
	if !e.ready {
		err = load(path)
		e.ready = err == nil
	}
	e.token <- struct{}{}
	if err != nil {
		k.release(c)
		return "", nil, err
	}
	return path, sync.OnceFunc(func() { k.release(c) }), nil
}

func (k *Cache) acquire(c protocol.CID) (*cacheEntry, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.cleared {
		err := os.RemoveAll(k.dir)
		if err := errors.Join(err, os.MkdirAll(k.dir, 0o700)); err != nil {
			return nil, fmt.Errorf("creating the program cache: %w", err)
		}
		k.cleared = true
	}
	e := k.entries[c]
	if e == nil {
		e = &cacheEntry{token: make(chan struct{}, 1)}
		e.token <- struct{}{}
		k.entries[c] = e
	}
	e.users++
	k.clock++
	e.used = k.clock
	return e, nil
}

// release drops a reference to an entry, and evicts unused entries beyond the capacity.
func (k *Cache) release(c protocol.CID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.entries[c]
	e.users--
	if e.users == 0 && !e.ready { // a failed load must not displace an entry; no caller holds the token now
		delete(k.entries, c)
	}
	for k.isOverfull() {
		var oldest protocol.CID
		for c, e := range k.entries {
			if e.users == 0 && (!oldest.Defined() || e.used < k.entries[oldest].used) {
				oldest = c
			}
		}
		if !oldest.Defined() {
			return // all entries are in use; the slot count limits how many
		}
		k.evict(oldest)
	}
}

// Clear evicts all entries that are not in use, and what an earlier process has left.
func (k *Cache) Clear() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.cleared {
		_ = os.RemoveAll(k.dir) // the first use tries again
	}
	for c, e := range k.entries {
		if e.users == 0 {
			k.evict(c)
		}
	}
}

// evict removes an unused entry. The caller holds mu.
func (k *Cache) evict(c protocol.CID) {
	if claim := k.entries[c].claim; claim != nil {
		claim.Release()
	}
	delete(k.entries, c)
	_ = os.RemoveAll(filepath.Join(k.dir, c.String()+k.suffix)) // the node tries again when it starts
}
