package treefs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// blockSize is the unit of fetching. It equals the size of the mesh's blocks.
	blockSize = 1 << 20
	// maxBlocks bounds the cached blocks.
	maxBlocks = 64
	// readAhead is the number of blocks that are prefetched for a sequential reader.
	readAhead = 3
	// maxFetches bounds the concurrent fetches.
	maxFetches = 8
	// fetchTimeout bounds one fetch, apart from Options.Grace.
	fetchTimeout = time.Minute
)

// blockCache fetches the content of files, and caches the most recently used blocks.
type blockCache struct {
	tree    Contents
	group   *lifetime.Group // a fetch outlives its caller, because several readers may wait for it
	slots   *semaphore.Weighted
	timeout time.Duration // of one fetch

	mu     sync.Mutex
	cached *simplelru.LRU[blockKey, *block] // readers that wait for an evicted block keep their pointer to it
}

type blockKey struct {
	cid   protocol.CID
	index int64
}

type block struct {
	key   blockKey
	ready chan struct{} // closed once data and err are set
	data  []byte
	err   error
}

func newBlockCache(tree Contents, group *lifetime.Group, timeout time.Duration) *blockCache {
	cached, _ := simplelru.NewLRU[blockKey, *block](maxBlocks, nil) // fails only for a size below one
	return &blockCache{tree: tree, group: group, slots: semaphore.NewWeighted(maxFetches), timeout: timeout, cached: cached}
}

// readAt reads the content of a file, as io.ReaderAt does.
func (b *blockCache) readAt(ctx context.Context, info api.FileInfo, p []byte, off int64) (n int, err error) {
	for n < len(p) {
		at := off + int64(n)
		if at >= info.Size {
			return n, io.EOF
		}
		data, err := b.get(ctx, info, at/blockSize)
		if err != nil {
			return n, err
		}
		n += copy(p[n:], data[at%blockSize:])
	}
	return n, nil
}

// get waits for one block.
func (b *blockCache) get(ctx context.Context, info api.FileInfo, index int64) ([]byte, error) {
	one := b.want(info, index)
	if !lifetime.Await(ctx, one.ready) {
		return nil, context.Cause(ctx)
	}
	return one.data, one.err
}

// fetchAhead prefetches the blocks that follow index.
func (b *blockCache) fetchAhead(info api.FileInfo, index int64) {
	for i := index + 1; i <= index+readAhead && i*blockSize < info.Size; i++ {
		b.want(info, i)
	}
}

// want returns a block from the cache, and starts fetching it if it is missing.
func (b *blockCache) want(info api.FileInfo, index int64) *block {
	key := blockKey{info.CID, index}
	b.mu.Lock()
	defer b.mu.Unlock()
	if one, known := b.cached.Get(key); known {
		return one
	}
	one := &block{key: key, ready: make(chan struct{})}
	b.cached.Add(key, one)
	b.group.Go(func() { b.fetch(one, info) })
	return one
}

func (b *blockCache) fetch(one *block, info api.FileInfo) {
	defer close(one.ready)
	one.data, one.err = b.read(info, one.key.index*blockSize)
	if one.err != nil { // the next reader retries
		b.mu.Lock()
		defer b.mu.Unlock()
		if current, _ := b.cached.Peek(one.key); current == one {
			b.cached.Remove(one.key)
		}
	}
}

func (b *blockCache) read(info api.FileInfo, off int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(b.group.Context(), b.timeout)
	defer cancel()
	if err := b.slots.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer b.slots.Release(1)
	length := min(blockSize, info.Size-off)
	to := &limitedBuffer{left: length}
	to.buffer.Grow(int(length))
	if err := b.tree.Read(ctx, info, off, length, to); err != nil {
		return nil, err
	}
	if to.left != 0 {
		return nil, errShortContent(info)
	}
	return to.buffer.Bytes(), nil
}

// errShortContent returns the error for content that is shorter than its entry states.
func errShortContent(info api.FileInfo) error {
	return fmt.Errorf("reading %s: the content is shorter than the expected %d bytes: %w", info.Path, info.Size, io.ErrUnexpectedEOF)
}

// limitedBuffer is a buffer that rejects writes beyond a limit.
type limitedBuffer struct {
	buffer bytes.Buffer
	left   int64
}

func (a *limitedBuffer) Write(p []byte) (int, error) {
	if int64(len(p)) > a.left {
		return 0, errors.New("received more data than requested")
	}
	a.left -= int64(len(p))
	return a.buffer.Write(p)
}
