package treefs

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// blockSize is what is fetched at once: as much as the blocks of the mesh hold.
	blockSize = 1 << 20
	// maxBlocks bounds the blocks that are kept for those who read on.
	maxBlocks = 64
	// ahead is how many blocks are fetched beyond what is read in order.
	ahead = 3
	// fetchers bounds what is fetched at once.
	fetchers = 8
	// fetchWithin bounds one fetch.
	fetchWithin = time.Minute
)

var errClosed = errors.New("the file system was closed")

// blocks fetches contents of files and keeps some of it.
type blocks struct {
	tree  Contents
	life  context.Context // of fetches: several readers may wait for one
	end   context.CancelCauseFunc
	slots chan struct{}

	mu      sync.Mutex
	kept    map[blockKey]*list.Element
	recent  list.List // of *block, the one used last first
	fetches sync.WaitGroup
}

type blockKey struct {
	cid   protocol.CID
	index int64
}

type block struct {
	key   blockKey
	ready chan struct{} // closed when the others are set
	data  []byte
	err   error
}

func newBlocks(tree Contents) *blocks {
	life, end := context.WithCancelCause(context.Background())
	return &blocks{tree: tree, life: life, end: end, slots: make(chan struct{}, fetchers), kept: map[blockKey]*list.Element{}}
}

func (b *blocks) close() {
	b.mu.Lock()
	b.end(errClosed)
	b.mu.Unlock()
	b.fetches.Wait()
}

// readAt reads content of a file, as io.ReaderAt does.
func (b *blocks) readAt(ctx context.Context, info node.FileInfo, p []byte, off int64) (n int, err error) {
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
func (b *blocks) get(ctx context.Context, info node.FileInfo, index int64) ([]byte, error) {
	one := b.want(info, index)
	select {
	case <-one.ready:
		return one.data, one.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// fetchAhead has the blocks after one fetched.
func (b *blocks) fetchAhead(info node.FileInfo, index int64) {
	for i := index + 1; i <= index+ahead && i*blockSize < info.Size; i++ {
		b.want(info, i)
	}
}

// want returns a block that is there or on its way.
func (b *blocks) want(info node.FileInfo, index int64) *block {
	key := blockKey{info.CID, index}
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.kept[key]; e != nil {
		b.recent.MoveToFront(e)
		return e.Value.(*block)
	}
	one := &block{key: key, ready: make(chan struct{})}
	if b.life.Err() != nil {
		one.err = errClosed
		close(one.ready)
		return one
	}
	b.kept[key] = b.recent.PushFront(one)
	for b.recent.Len() > maxBlocks { // who waits for one has it
		b.remove(b.recent.Back().Value.(*block))
	}
	b.fetches.Go(func() { b.fetch(one, info) })
	return one
}

// remove forgets a block. b.mu is held.
func (b *blocks) remove(one *block) {
	if e := b.kept[one.key]; e != nil && e.Value == one {
		delete(b.kept, one.key)
		b.recent.Remove(e)
	}
}

func (b *blocks) fetch(one *block, info node.FileInfo) {
	defer close(one.ready)
	one.data, one.err = b.read(info, one.key.index*blockSize)
	if one.err != nil { // the next who wants it tries again
		b.mu.Lock()
		b.remove(one)
		b.mu.Unlock()
	}
}

func (b *blocks) read(info node.FileInfo, off int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(b.life, fetchWithin)
	defer cancel()
	select {
	case b.slots <- struct{}{}:
		defer func() { <-b.slots }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	length := min(blockSize, info.Size-off)
	to := &atMost{left: length}
	to.buffer.Grow(int(length))
	if err := b.tree.Read(ctx, info, off, length, to); err != nil {
		return nil, err
	}
	if to.left != 0 {
		return nil, shorter(info)
	}
	return to.buffer.Bytes(), nil
}

// shorter is the error about content that is not what its name says.
func shorter(info node.FileInfo) error {
	return fmt.Errorf("reading %s: its content has not the %d bytes that its name says: %w", info.Path, info.Size, io.ErrUnexpectedEOF)
}

// atMost keeps what is written, and refuses more than was asked for.
type atMost struct {
	buffer bytes.Buffer
	left   int64
}

func (a *atMost) Write(p []byte) (int, error) {
	if int64(len(p)) > a.left {
		return 0, errors.New("more came than was asked for")
	}
	a.left -= int64(len(p))
	return a.buffer.Write(p)
}
