package treefs

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// renewContentEvery is far below lease.RetentionTTL, because a renewal also reaches the nodes
	// that have restarted or received a copy since the file was opened.
	renewContentEvery = 10 * time.Second
	// releaseDelay batches the releases of files that are closed in quick succession.
	releaseDelay = 100 * time.Millisecond
)

// retainer holds one lease on the content of all open files.
type retainer struct {
	t       *FS
	holder  string
	start   sync.Once
	removed chan struct{} // signals that the set has shrunk

	mu    sync.Mutex
	roots map[protocol.CID]int // number of open files with that content
	epoch uint64
	used  bool // something was announced
}

func newRetainer(t *FS) *retainer {
	return &retainer{t: t, holder: rand.Text(), removed: make(chan struct{}, 1), roots: map[protocol.CID]int{}}
}

// add includes content in future renewals.
func (r *retainer) add(root protocol.CID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.roots[root]++
}

// remove undoes add. It ignores the zero CID.
func (r *retainer) remove(root protocol.CID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !root.Defined() {
		return
	}
	if r.roots[root]--; r.roots[root] == 0 {
		delete(r.roots, root)
		lifetime.Signal(r.removed)
	}
}

// announce retains added content at once. It ignores the zero CID. A failure does not fail the
// open: the caller may be about to overwrite the file, and the next renewal tries again.
func (r *retainer) announce(ctx context.Context, root protocol.CID) {
	if !root.Defined() {
		return
	}
	r.start.Do(func() { r.t.group.Run(r.run) })
	r.mu.Lock()
	r.used = true
	q := api.Retention{Holder: r.holder, Epoch: r.epoch, Roots: []protocol.CID{root}}
	r.mu.Unlock()
	r.send(ctx, q)
}

// run sends the full set after files were closed, and periodically while any are open.
func (r *retainer) run(ctx context.Context) {
	for renew := time.After(renewContentEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-r.removed:
			time.Sleep(releaseDelay)
			r.send(ctx, r.fullSet())
		case <-renew:
			if q := r.fullSet(); len(q.Roots) > 0 {
				r.send(ctx, q)
			}
			renew = time.After(renewContentEvery)
		}
	}
}

// fullSet starts a new epoch and returns its set.
func (r *retainer) fullSet() api.Retention {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.epoch++
	return api.Retention{Holder: r.holder, Epoch: r.epoch, Roots: slices.Sorted(maps.Keys(r.roots)), Full: true}
}

func (r *retainer) send(ctx context.Context, q api.Retention) {
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	if err := r.t.leases.Retain(ctx, q); err != nil {
		r.t.log.Info("failed to update the lease on the content of open files", "error", err)
	}
}

// close releases all content.
func (r *retainer) close(ctx context.Context) {
	q := r.fullSet()
	q.Roots = nil
	r.mu.Lock()
	used := r.used
	r.mu.Unlock()
	if used {
		r.send(ctx, q)
	}
}
