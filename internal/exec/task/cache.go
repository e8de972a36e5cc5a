package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// cache stores program files on disk for subprocesses to open. Concurrent tasks share one fetch of
// a file. The least recently used files are evicted.
type cache struct {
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
	users int           // it and the rest are guarded by cache.mu
	used  int64
	size  int64            // of a source
	claim *workspace.Claim // likewise
}

func newCache(dir, suffix string, keep int, limit int64) *cache {
	return &cache{
		dir: dir, suffix: suffix, capacity: keep, limit: limit,
		contents: workspace.NewContents(filepath.Join(dir, "contents")), entries: map[protocol.CID]*cacheEntry{},
	}
}

// fetch returns the path of a local copy of file c. The copy stays until release is called.
func (k *cache) fetch(ctx context.Context, g *tracker, c protocol.CID) (path string, release func(), err error) {
	return k.provide(ctx, c, func(path string) error { return k.load(ctx, g, c, path) })
}

// fillFunc completes a source. It may refer to contents that it has added to the claim.
type fillFunc func(*workspace.Source, *workspace.Claim) error

// fetchSource is like fetch for an owner's workspace.Source, which fill completes if the cache lacks it.
func (k *cache) fetchSource(ctx context.Context, owner string, key any, fill fillFunc) (dir string, release func(), err error) {
	c := protocol.NewCID(protocol.CodecRaw, protocol.Encode([]any{owner, key}))
	return k.provide(ctx, c, func(dir string) error {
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
func (k *cache) isOverfull() bool {
	unused, size := 0, int64(0)
	for _, e := range k.entries {
		if e.users == 0 && e.size > 0 {
			unused, size = unused+1, size+e.size
		}
	}
	return len(k.entries) > k.capacity || unused > 1 && size > k.limit
}

// provide returns the absolute path of an entry, which load creates if necessary.
func (k *cache) provide(ctx context.Context, c protocol.CID, load func(path string) error) (path string, release func(), err error) {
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

func (k *cache) acquire(c protocol.CID) (*cacheEntry, error) {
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
func (k *cache) release(c protocol.CID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.entries[c]
	e.users--
	if e.users == 0 && !e.ready { // a failed load must not displace an entry; nobody holds the token now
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
		if claim := k.entries[oldest].claim; claim != nil {
			claim.Release()
		}
		delete(k.entries, oldest)
		_ = os.RemoveAll(filepath.Join(k.dir, oldest.String()+k.suffix)) // the node tries again when it starts
	}
}

// load atomically writes file c to path.
func (k *cache) load(ctx context.Context, g *tracker, c protocol.CID, path string) error {
	f, err := storage.NewFile(ctx, g, c)
	if err != nil {
		return g.failure(c, err)
	}
	if f.Size() > k.limit {
		return &Failed{Kind: protocol.FailLoad, Text: fmt.Sprintf("the program's file %s has %d bytes; the limit is %d", c, f.Size(), k.limit)}
	}
	temp, err := os.CreateTemp(k.dir, "new-*")
	if err == nil {
		defer os.Remove(temp.Name()) // fails harmlessly after the rename
		_, err = io.Copy(temp, g.reader(c, f))
		err = errors.Join(err, temp.Close())
	}
	if err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("writing a program's file: %w", err)
	}
	return nil
}
