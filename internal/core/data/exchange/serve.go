package exchange

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// writeBuffer batches the writes of headers and small blocks, in a response without chunks.
const writeBuffer = 64 << 10

// responseWriter buffers a response.
type responseWriter interface {
	io.Writer
	Flush() error
}

// requestBuffer is large enough for most requests.
const requestBuffer = 512

// handle serves one stream until it is finished or ctx is done.
func (x *Exchange) handle(ctx context.Context, s network.Stream) {
	from := s.Conn().RemotePeer()
	if !x.allow(from) {
		_ = s.Reset()
		return
	}
	c, leave := x.enter(from)
	if c == nil {
		_ = s.SetWriteDeadline(time.Now().Add(x.idle))
		_ = writeHeader(s, header{Kind: respBusy})
		_ = s.Close()
		return
	}
	defer leave()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := x.serve(ctx, c, s); err != nil {
		_ = s.Reset()
		x.log.Debug("block stream failed", "peer", from, "error", err)
		return
	}
	_ = s.Close()
}

// enter admits a stream from p. It returns nil if there are too many streams or the exchange is
// closed.
func (x *Exchange) enter(p peer.ID) (c *client, leave func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if c = x.peers[p]; x.queued >= maxQueued+maxServed || c != nil && c.queued >= maxQueuedPeer+maxServedPeer {
		return nil, nil
	}
	leaveGroup, open := x.group.Enter()
	if !open {
		return nil, nil
	}
	if c == nil {
		c = &client{slots: make(chan struct{}, maxServedPeer), background: make(chan struct{}, maxBackgroundPeer)}
		x.peers[p] = c
	}
	c.queued++
	x.queued++
	return c, func() {
		defer leaveGroup()
		x.mu.Lock()
		defer x.mu.Unlock()
		x.queued--
		if c.queued--; c.queued == 0 {
			delete(x.peers, p)
		}
	}
}

// serve reads a request and responds to it.
func (x *Exchange) serve(ctx context.Context, c *client, s network.Stream) error {
	if err := s.Scope().SetService(protocol.BlockProtocol); err != nil {
		return err
	}
	stream := &idleStream{Stream: s, idle: x.idle, backlog: &x.backlog}
	req, err := readRequest(bufio.NewReaderSize(stream, requestBuffer))
	if err != nil {
		return err
	}
	from := s.Conn().RemotePeer()
	if req.Purpose != forBackground {
		defer x.uplink.begin()()
	}
	if !req.Chunked {
		return x.respond(ctx, c, from, req, bufio.NewWriterSize(stream, writeBuffer))
	}
	chunks := x.newChunkWriter(stream, req.Purpose == forBackground)
	err = x.respond(ctx, c, from, req, chunks)
	chunks.finish(err == nil)
	return err
}

// respond waits for the request's turn and writes the response.
func (x *Exchange) respond(ctx context.Context, c *client, from peer.ID, req request, w responseWriter) (err error) {
	sent := false
	if x.shared(ctx, req, from) {
		trees, keys := &x.chains, req.CIDs
		if req.Purpose == forUse {
			trees, keys = &x.trees, keys[:1]
		}
		joined, others := trees.enter(keys, from, time.Now())
		if joined == nil {
			return decline(w, header{Kind: respRedirect, Peers: others})
		}
		defer func() { trees.leave(joined, from, sent, time.Now()) }()
	}
	semaphores := []chan struct{}{c.background, c.slots, x.slots}
	if req.Purpose != forBackground {
		semaphores = semaphores[1:]
	}
	end, ok := acquire(ctx, semaphores...)
	if !ok {
		return decline(w, header{Kind: respBusy})
	}
	defer end()
	switch req.Kind {
	case reqRange:
		err = x.serveRange(ctx, w, req)
	case reqTail:
		err = x.serveTail(ctx, w, req)
	default:
		err = x.serveBlocks(ctx, w, req, from)
	}
	if err == nil {
		err = w.Flush()
	}
	sent = err == nil
	return err
}

// decline sends a header as the whole response.
func decline(w responseWriter, h header) error {
	if err := writeHeader(w, h); err != nil {
		return err
	}
	return w.Flush()
}

// acquire takes a token from each semaphore in turn. It reports false on timeout.
func acquire(ctx context.Context, semaphores ...chan struct{}) (end func(), ok bool) {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	release := func(taken []chan struct{}) {
		for _, s := range taken {
			<-s
		}
	}
	for i, s := range semaphores {
		select {
		case s <- struct{}{}:
		case <-ctx.Done():
			release(semaphores[:i])
			return nil, false
		}
	}
	return func() { release(semaphores) }, true
}

func readRequest(r *bufio.Reader) (request, error) {
	var req request
	b, err := protocol.ReadFrame(r, maxRequest)
	if err != nil {
		return req, fmt.Errorf("reading a request: %w", err)
	}
	if err := protocol.Decode(b, &req); err != nil {
		return req, err
	}
	return req, req.check()
}

// readResult is a block that was read, a missing block, or a notice that the next block is still
// being downloaded.
type readResult struct {
	cid    protocol.CID
	data   []byte
	here   bool
	coming bool
}

// aheadBlocks is the number of blocks read ahead of the one being written. Serving therefore holds
// at most maxServed*(aheadBlocks+2) blocks in memory. The limit is enforced here because libp2p's
// default of 16 MiB per peer and service is too small for one worker.
const aheadBlocks = 2

// serveBlocks streams the requested blocks, overlapping reads and writes. Small blocks are
// buffered, because a packet for each would cost more than waiting for the next disk read.
func (x *Exchange) serveBlocks(ctx context.Context, w responseWriter, req request, to peer.ID) error {
	ctx, cancel := context.WithCancel(ctx)
	blocks := make(chan readResult, aheadBlocks)
	failed := make(chan error, 1)
	go func() {
		defer close(blocks)
		failed <- x.readBlocks(ctx, req, to, blocks)
	}()
	defer func() { // the reader must not outlive the stream
		cancel()
		for range blocks {
		}
	}()
	for b := range blocks {
		err := writeBlock(w, b)
		if err == nil && b.coming {
			err = w.Flush() // the next block may take a while
		}
		if err != nil {
			return err
		}
	}
	if err := <-failed; err != nil {
		return writeHeader(w, header{Kind: respFailed, Text: protocol.Cut(err.Error(), maxTextSent)})
	}
	return writeHeader(w, header{Kind: respEnd})
}

func writeBlock(w io.Writer, b readResult) error {
	if b.coming {
		return writeHeader(w, header{Kind: respComing, CID: b.cid})
	}
	if !b.here {
		return writeHeader(w, header{Kind: respMissing, CID: b.cid})
	}
	if err := writeHeader(w, header{Kind: respBlock, CID: b.cid, Size: int64(len(b.data))}); err != nil {
		return err
	}
	_, err := w.Write(b.data)
	return err
}

// readBlocks reads the blocks of a request in the order in which they are sent.
func (x *Exchange) readBlocks(ctx context.Context, req request, to peer.ID, out chan<- readResult) error {
	from := x.source(req)
	get := from.Get
	if req.Shared {
		get = func(ctx context.Context, c protocol.CID) ([]byte, error) {
			return x.getOrWait(ctx, from, c, to, req, func() {
				select {
				case out <- readResult{cid: c, coming: true}:
				case <-ctx.Done():
				}
			})
		}
	}
	todo := make([]protocol.CID, 0, len(req.CIDs))
	seen := map[protocol.CID]bool{}
	push := func(cids []protocol.CID) {
		for _, c := range slices.Backward(cids) {
			if !seen[c] {
				seen[c] = true
				todo = append(todo, c)
			}
		}
	}
	push(req.CIDs)
	for len(todo) > 0 {
		c := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		data, err := get(ctx, c)
		if err != nil && !errors.Is(err, storage.ErrNotFound) {
			return err
		}
		here := err == nil
		if here && req.Kind == reqDAG {
			links, err := storage.Links(c, data)
			if err != nil {
				return err
			}
			push(links)
		}
		select {
		case out <- readResult{cid: c, data: data, here: here}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// source returns the Getter to serve from. The receiver verifies every block, so the server
// verifies them only after that check has failed.
func (x *Exchange) source(req request) storage.Getter {
	if req.Checked {
		return x.store
	}
	return x.store.Unchecked()
}

// serveRange streams bytes of a file.
func (x *Exchange) serveRange(ctx context.Context, w io.Writer, req request) error {
	f, err := openRange(ctx, x.source(req), req)
	if errors.Is(err, storage.ErrNotFound) {
		return writeHeader(w, header{Kind: respMissing, CID: req.CIDs[0]})
	}
	if err != nil {
		return writeHeader(w, header{Kind: respFailed, Text: protocol.Cut(err.Error(), maxTextSent)})
	}
	if err := writeHeader(w, header{Kind: respRange, Size: req.Length}); err != nil {
		return err
	}
	for left := req.Length; left > 0; {
		data, _, err := f.ReadBlock(left)
		if err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
		left -= int64(len(data))
	}
	return nil
}
