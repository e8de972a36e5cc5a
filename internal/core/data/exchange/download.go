package exchange

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// openTimeout limits the time to open a stream, including the dial.
const openTimeout = 10 * time.Second

// readBuffer batches the reads of headers and small blocks.
const readBuffer = 64 << 10

var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, readBuffer) }}

// maxStoring is the number of blocks of one download that may be written concurrently.
const maxStoring = 4

// maxSmallBatch is the number of small blocks that are stored in one write.
const maxSmallBatch = 64

// request sends req to source and passes the response stream to receive. The stream is reset when
// ctx is done or the source is known to be gone.
func (x *Exchange) request(ctx context.Context, source peer.ID, req request, receive func(r *bufio.Reader) error) error {
	ctx, end := x.while(ctx, source)
	defer end()
	opening, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, err := x.host.NewStream(tcphost.WithBulk(opening), source, protocol.BlockProtocol)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if err := x.exchange(s, req, receive); err != nil {
		_ = s.Reset()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	}
	_ = s.Close()
	return nil
}

func (x *Exchange) exchange(s network.Stream, req request, receive func(r *bufio.Reader) error) error {
	if err := s.Scope().SetService(protocol.BlockProtocol); err != nil {
		return err
	}
	conn := &idleStream{Stream: s, idle: x.idle, backlog: &x.backlog}
	req.Chunked = true
	if err := protocol.WriteFrame(conn, protocol.Encode(req)); err != nil {
		return fmt.Errorf("sending the request: %w", err)
	}
	response, err := x.openResponse(conn, x.link(s.Conn().RemotePeer()))
	if err != nil {
		return err
	}

	r := readers.Get().(*bufio.Reader)
	defer readers.Put(r)
	defer r.Reset(nil)
	r.Reset(response)
	return receive(r)
}

// download requests blocks from one source, passes them to sink and returns their number. An error
// that is not the source's fault is a *localError.
func (x *Exchange) download(ctx context.Context, source peer.ID, req request, sink blockSink) (got int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	storing, storeCtx := errgroup.WithContext(ctx)
	storing.SetLimit(min(maxStoring, runtime.GOMAXPROCS(0)))
	d := &download{
		x: x, source: source, sink: sink, deep: req.Kind == reqDAG, wanted: map[protocol.CID]bool{},
		storing: storing, awaited: map[protocol.CID]bool{}, lastProgress: time.Now(),
	}
	d.background = req.Purpose == forBackground
	d.batches = req.Shared && len(req.CIDs) > 1
	d.want(req.CIDs)
	defer x.register(d)()
	// The stream uses storeCtx, so the first block that cannot be stored aborts the transfer.
	err = x.request(storeCtx, source, req, func(r *bufio.Reader) error {
		err := d.receive(storeCtx, r)
		return cmp.Or(d.storeSmall(storeCtx), err)
	})
	if serr := storing.Wait(); serr != nil {
		err = serr
	}
	return d.got, err
}

// download is the receiving end of a stream of blocks.
type download struct {
	x      *Exchange
	source peer.ID
	sink   blockSink
	deep   bool
	// background downloads are slow on purpose, so only background requests wait for them.
	background bool
	// wanted holds the blocks that the source may send: those requested and those linked from
	// received blocks. A value is true until the block arrives.
	wanted  map[protocol.CID]bool
	pending int // the number of true values in wanted
	got     int
	storing *errgroup.Group
	batches bool            // the sink is the store, so small blocks may be written together
	small   []storage.Block // received, and waiting for storeSmall

	mu           sync.Mutex
	awaited      map[protocol.CID]bool // blocks that other goroutines may wait for until they are stored
	changed      lifetime.Broadcast    // when awaited shrinks or started is set
	started      bool                  // the source has sent data, or is waiting for its own download
	lastProgress time.Time             // time of the last progress, initially of the request
}

// register lets other goroutines wait for a download's blocks until the returned function is
// called.
func (x *Exchange) register(d *download) (ended func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.downloads[d] = true
	return func() {
		x.mu.Lock()
		delete(x.downloads, d)
		x.mu.Unlock()
		d.settle(nil)
	}
}

// await marks blocks as expected, so that other goroutines wait for them.
func (d *download) await(cids []protocol.CID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range cids {
		d.awaited[c] = true
	}
}

// settle tells the waiters that blocks have arrived or will not arrive.
func (d *download) settle(cids []protocol.CID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range cids {
		delete(d.awaited, c)
	}
	d.changed.Notify()
}

// noteProgress records that the source sent data.
func (d *download) noteProgress() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lastProgress = time.Now()
	d.x.received.Store(new(d.lastProgress))
	if !d.started {
		d.started = true
		d.changed.Notify()
	}
}

func (d *download) hasStarted() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.started
}

func (d *download) awaits(c protocol.CID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.awaited[c]
}

// progress returns a channel that is closed on the next change, and how long the caller may wait
// for it. The channel is nil if the block is no longer expected.
func (d *download) progress(c protocol.CID, now time.Time) (changed <-chan struct{}, begun bool, timeout time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.awaited[c] {
		return nil, d.started, 0
	}
	within := startTimeout
	if d.started {
		within = stallTimeout
	}
	return d.changed.Next(), d.started, d.lastProgress.Add(within).Sub(now)
}

func (d *download) want(cids []protocol.CID) {
	d.await(cids)
	for _, c := range cids {
		if _, known := d.wanted[c]; !known {
			d.wanted[c] = true
			d.pending++
		}
	}
}

func (d *download) receive(ctx context.Context, r *bufio.Reader) error {
	for {
		if r.Buffered() == 0 || len(d.small) == maxSmallBatch { // other goroutines may be waiting for them
			if err := d.storeSmall(ctx); err != nil {
				return err
			}
		}
		h, err := readHeader(r)
		if err != nil {
			return err
		}
		switch h.Kind {
		case respEnd:
			return nil
		case respBusy:
			return errBusy
		case respRedirect:
			return &redirectError{h.Peers}
		case respFailed:
			return fmt.Errorf("the peer reported: %q", protocol.Cut(h.Text, maxFailureBytes))
		case respComing:
			d.noteProgress()
			continue
		case respBlock, respMissing:
		default:
			return fmt.Errorf("the peer sent a header of unknown kind %d", h.Kind)
		}
		if !d.wanted[h.CID] {
			return fmt.Errorf("the peer sent unrequested or duplicate block %s", h.CID)
		}
		d.wanted[h.CID] = false
		d.pending--
		if h.Kind == respMissing {
			d.settle([]protocol.CID{h.CID})
			continue
		}
		if err := d.block(ctx, r, h); err != nil {
			return err
		}
	}
}

// block reads and stores a block. It stores synchronously if the block's links are needed, and
// otherwise while the next block is read.
func (d *download) block(ctx context.Context, r io.Reader, h header) error {
	if h.Size < 0 || h.Size > protocol.MaxBlock {
		return fmt.Errorf("the peer sent a block of %d bytes", h.Size)
	}
	buf := d.x.buffers.Get().(*[]byte)
	*buf = slices.Grow((*buf)[:0], int(h.Size))[:h.Size]
	d.noteProgress()
	observed := stream.Func(func(p []byte) (int, error) {
		defer d.noteProgress()
		return r.Read(p)
	})
	if _, err := io.ReadFull(observed, *buf); err != nil {
		d.x.buffers.Put(buf)
		return fmt.Errorf("reading block %s: %w", h.CID, err)
	}
	d.got++
	needsLinks := d.deep && h.CID.Codec() != protocol.CodecRaw
	if d.batches && !needsLinks && storage.IsSmall(len(*buf)) {
		d.small = append(d.small, storage.Block{CID: h.CID, Data: slices.Clone(*buf)})
		d.x.buffers.Put(buf)
		return nil
	}
	if !needsLinks {
		d.storing.Go(func() error {
			defer d.x.buffers.Put(buf)
			return d.store(ctx, h.CID, *buf)
		})
		return nil
	}
	defer d.x.buffers.Put(buf)
	links, err := storage.Links(h.CID, *buf)
	if err == nil {
		d.await(links) // before another goroutine finds this block and looks for them
	}
	if err := d.store(ctx, h.CID, *buf); err != nil {
		return err
	}
	if err != nil {
		return &localError{err} // the block matches its CID, so no other source can do better
	}
	d.want(links)
	if d.pending > maxPending {
		return &localError{fmt.Errorf("block %s: more than %d blocks are pending", h.CID, maxPending)}
	}
	return nil
}

// store passes a block to the sink, which verifies it.
func (d *download) store(ctx context.Context, c protocol.CID, data []byte) error {
	err := d.sink(ctx, c, data)
	d.settle([]protocol.CID{c})
	return storeError(ctx, err)
}

// storeSmall verifies and stores the small blocks that have been received.
func (d *download) storeSmall(ctx context.Context) error {
	if len(d.small) == 0 {
		return nil
	}
	cids := make([]protocol.CID, len(d.small))
	for i, b := range d.small {
		cids[i] = b.CID
	}
	err := d.x.store.PutBlocks(ctx, d.small)
	d.small = nil
	d.settle(cids)
	return storeError(ctx, err)
}

// storeError marks a failure to store a block as local, unless the source is at fault.
func storeError(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, storage.ErrMismatch) || ctx.Err() != nil {
		return err
	}
	return &localError{err}
}
