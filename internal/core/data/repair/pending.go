package repair

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
)

// retryDelay is the delay after a failure to make copies.
const retryDelay = 10 * time.Second

// maxSingle bounds the files of which a Pending remembers that they may have a single copy.
const maxSingle = 1 << 16

// Pending is the queue of files that are in the shared tree and on this node's disk, but have no
// other copy yet. The Loop copies them in batches. If this node stops first, the coordinators of
// their pins make the copies when it returns.
type Pending struct {
	added chan struct{}

	mu    sync.Mutex
	files map[protocol.CID]*pendingFile
	// single has the requested copies of the files that may have left the queue with one, for lack of space.
	single map[protocol.CID]int
}

type pendingFile struct {
	pins    map[string]bool // the keys of the pins that need the copies
	copies  int
	size    int64
	release func()        // lets the local copy be collected
	done    chan struct{} // closed when the file leaves the queue
}

// NewPending returns an empty queue.
func NewPending() *Pending {
	return &Pending{added: make(chan struct{}, 1), files: map[protocol.CID]*pendingFile{}, single: map[protocol.CID]int{}}
}

// Add queues the content of a pin. It calls release when the local copy needs no more protection.
func (p *Pending) Add(pin pins.Pin, size int64, release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.files[pin.CID]
	if f == nil {
		f = &pendingFile{pins: map[string]bool{}, size: size, release: release, done: make(chan struct{})}
		p.files[pin.CID] = f
	} else {
		release()
	}
	f.pins[pin.Name().Key], f.copies = true, max(f.copies, pin.Copies)
	lifetime.Signal(p.added)
}

// Pinned records another pin of content that may be queued.
func (p *Pending) Pinned(pin pins.Pin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.files[pin.CID]; f != nil {
		f.pins[pin.Name().Key] = true
	}
}

// Unpinned records the removal of a pin. Content that loses its last pin needs no copies.
func (p *Pending) Unpinned(pin pins.Pin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.files[pin.CID]; f != nil {
		delete(f.pins, pin.Name().Key)
		if len(f.pins) == 0 {
			p.removeLocked(pin.CID)
		}
	}
}

func (p *Pending) removeLocked(roots ...protocol.CID) {
	for _, c := range roots {
		if f := p.files[c]; f != nil {
			delete(p.files, c)
			f.release()
			close(f.done)
		}
	}
}

// Count summarizes the queue. It returns nil if the queue is empty.
func (p *Pending) Count() *api.Copying {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.files) == 0 {
		return nil
	}
	out := &api.Copying{Files: len(p.files)}
	for _, f := range p.files {
		out.Bytes += f.size
	}
	return out
}

// Done returns a channel that is closed when root leaves the queue, or nil if it is not queued.
func (p *Pending) Done(root protocol.CID) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.files[root]; f != nil {
		return f.done
	}
	return nil
}

// Confirm fails with storage.ErrFull if a file has left the queue with a single copy, and still gets no second one.
func (p *Pending) Confirm(ctx context.Context, replicas *replica.Service, root protocol.CID) error {
	p.mu.Lock()
	copies, mayBeSingle := p.single[root]
	p.mu.Unlock()
	if !mayBeSingle {
		return nil
	}

	_, err := replicas.PlaceForPins(ctx, []protocol.CID{root}, replica.Placement{Copies: copies, Upload: true})
	if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.single, root)
	}
	return err
}

func (p *Pending) noteSingleLocked(roots []protocol.CID, copies int) {
	for old := range p.single {
		if len(p.single)+len(roots) <= maxSingle {
			break
		}
		delete(p.single, old)
	}
	for _, root := range roots {
		p.single[root] = copies
	}
}

// run copies the queued files until ctx is canceled.
func (p *Pending) run(ctx context.Context, cfg Config) {
	for lifetime.Await(ctx, p.added) {
		byCopies := map[int][]protocol.CID{}
		p.mu.Lock()
		for c, f := range p.files {
			byCopies[f.copies] = append(byCopies[f.copies], c)
		}
		p.mu.Unlock()
		var failed error
		for copies, roots := range byCopies {
			for some := range slices.Chunk(roots, replica.MaxRoots) {
				failed = errors.Join(failed, p.copy(ctx, cfg, some, copies))
			}
		}
		if failed != nil && ctx.Err() == nil {
			cfg.Logger.Info("failed to copy files that were written here; retrying", "error", failed)
			lifetime.Sleep(ctx, cfg.Scale(retryDelay))
			lifetime.Signal(p.added)
		}
	}
}

// copy places roots and removes them from the queue, as it does those that no longer exist.
func (p *Pending) copy(ctx context.Context, cfg Config, roots []protocol.CID, copies int) error {
	made, err := cfg.Replicas.PlacePinned(ctx, roots, copies)
	missing := errors.Is(err, api.ErrNotFound)
	if missing && len(roots) > 1 {
		err = nil
		for one := range slices.Chunk(roots, 1) {
			err = errors.Join(err, p.copy(ctx, cfg, one, copies))
		}
		return err
	}
	if err != nil && !missing {
		return err
	}
	lacksSecond := made == 1 && min(copies, len(cfg.Cluster.Storing())) > 1

	p.mu.Lock()
	defer p.mu.Unlock()
	if lacksSecond {
		p.noteSingleLocked(roots, copies)
	}
	p.removeLocked(roots...)
	return nil
}
