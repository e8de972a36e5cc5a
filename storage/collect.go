package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// DefaultMinAge is how long a block must be unreferenced before it is collected.
const DefaultMinAge = 10 * time.Minute

// sweepBatch is the number of blocks deleted at once. A reader of one of them waits for a few
// milliseconds.
const sweepBatch = 64

// errOverrun aborts a collection during which more blocks were used than can be tracked.
var errOverrun = errors.New("too many concurrent reads and writes to track which blocks are in use: retry when the store is less busy")

// Kept lists what a collection must retain, in addition to leases, guards and holds.
type Kept struct {
	Roots []protocol.CID // DAGs, retained as far as they are stored
	Alone []protocol.CID // single blocks, without their descendants
	// IgnoredLeases lists the prefixes of the names of leases that retain nothing in this collection.
	IgnoredLeases []string
	// Now is the time by which leases expire. The default is the system's.
	Now time.Time
}

// CollectOptions configures Collect. The zero value of a field selects its default.
type CollectOptions struct {
	// MinAge is how long a block must have been unreferenced. The default is DefaultMinAge. A
	// negative value is equivalent to All.
	MinAge time.Duration
	// All deletes every unreferenced block immediately, unless it was used after this collection
	// began. Set it only at the user's request: it also deletes recently written blocks that no
	// root, lease, guard or Hold protects yet.
	All bool
	// DryRun counts what would be deleted and changes nothing.
	DryRun bool
	// Held first ends the leases on the content that a node keeps for other regions and for drained
	// nodes. A Store ignores it.
	Held bool `json:",omitempty"`
}

// Collected is the result of a collection.
type Collected struct {
	Blocks, Bytes int64 // deleted
	Kept          int64 // blocks retained
	Waiting       int64 // retained blocks that are unreferenced; a later collection may delete them
	// JobBytes is the size of the retained blocks that only jobs need. A node reports it for a dry run
	// with All, and a Store never does.
	JobBytes int64 `json:",omitempty"`
}

// Collect deletes the blocks that are not reachable from keep, a lease, a guard or a hold. It
// retains the reachable part of an incomplete DAG. A malformed block is treated as having no links.
//
// A block is deleted by the second collection that finds it unreferenced, at least MinAge after the
// first. The wait starts over if the block is written, read or passed to Has in between, or if a
// DAG that contains it is passed to Complete or Missing. This state is kept in memory, so the first
// collection after a restart deletes nothing. Blocks that are written, used, leased or guarded
// during a collection are retained.
//
// One collection runs at a time, and others wait. Readers and writers wait only for a block that is
// being deleted, and calls that take a root wait for the current small batch of deletions. If ctx
// is canceled, Collect returns the result so far. It is safe to repeat at any time, including after
// a crash. It returns ErrUnnamed until Named is true.
func (s *Store) Collect(ctx context.Context, keep Kept, o CollectOptions) (Collected, error) {
	return s.CollectFunc(ctx, func() (Kept, error) { return keep, nil }, o)
}

// CollectFunc is like Collect, but calls keep after the collection has begun. A block that passes from a
// guard or a hold to one of the caller's roots is then retained, whenever that happens.
func (s *Store) CollectFunc(ctx context.Context, keep func() (Kept, error), o CollectOptions) (Collected, error) {
	release, err := s.begin(ctx)
	if err != nil {
		return Collected{}, err
	}
	defer release()
	if !s.Named() {
		return Collected{}, ErrUnnamed
	}
	select {
	case s.usage.turn <- struct{}{}:
		defer func() { <-s.usage.turn }()
	case <-ctx.Done():
		return Collected{}, ctx.Err()
	}
	r := collection{store: s, usage: s.usage, options: o}
	if err = r.run(ctx, keep); err != nil {
		err = fmt.Errorf("collecting in the store in %s: %w", s.dir, wrapFull(err))
	}
	if !o.DryRun {
		s.tidyJoined(ctx)
	}
	return r.done, err
}

// Changes returns a number that grows with every write, and whenever a guard or a hold ends. While it stays the
// same, only the end of a lease and the caller's own roots can make a block unreferenced.
func (s *Store) Changes() uint64 { return s.flush.touches.Load() + s.usage.releases.Load() }

// collection is the state of one call to Collect.
type collection struct {
	store   *Store
	usage   *usage
	options CollectOptions
	since   time.Duration // candidates found at or before this time are deleted

	index index
	alone map[digest]struct{}
	late  map[digest]struct{} // reached blocks with links that are not in the index
	// reached, if it is set, is called when a block is first marked.
	reached func(digest)

	batch    []protocol.CID
	unmarked bool // completeness marks that deletions could invalidate have been cleared
	done     Collected
}

func (r *collection) run(ctx context.Context, kept func() (Kept, error)) (err error) {
	guarded, asked := r.begin()
	if !r.options.DryRun {
		defer func() { r.usage.end(err == nil) }()
	}
	keep, err := kept()
	if err != nil {
		return err
	}
	if err := r.list(ctx); err != nil {
		return err
	}
	leased, err := r.store.leased(cmp.Or(keep.Now, time.Now()), !r.options.DryRun, keep.IgnoredLeases...)
	if err != nil {
		return err
	}
	for _, roots := range [][]protocol.CID{keep.Roots, leased.Roots, guarded, asked} {
		if err := r.mark(ctx, roots); err != nil {
			return err
		}
	}
	r.retainBlocks(keep.Alone, leased.Alone)
	return r.sweep(ctx)
}

// list fills the index with the stored blocks.
func (r *collection) list(ctx context.Context) error {
	defer r.index.done()
	return r.store.raw.eachBlock(ctx, func(c protocol.CID) error {
		r.index.add(c)
		return nil
	})
}

// begin computes the age threshold and starts tracking the use of blocks.
func (r *collection) begin() (guarded, asked []protocol.CID) {
	r.late, r.alone = map[digest]struct{}{}, map[digest]struct{}{}
	if r.options.DryRun {
		r.usage.mu.Lock()
		guarded, asked = r.usage.roots()
		r.usage.mu.Unlock()
	} else {
		guarded, asked = r.usage.begin()
	}
	switch age := r.options.MinAge; {
	case r.options.All || age < 0:
		r.since = always
		asked = nil // they were requested before this collection began
	case age == 0:
		r.since = r.usage.now() - DefaultMinAge
	default:
		r.since = r.usage.now() - age
	}
	return guarded, asked
}

// retainBlocks retains blocks without their descendants.
func (r *collection) retainBlocks(lists ...[]protocol.CID) {
	for _, list := range lists {
		for _, c := range list {
			if c.Defined() {
				r.alone[digestOf(c)] = struct{}{}
			}
		}
	}
}

// mark marks the stored blocks of the DAGs under roots.
func (r *collection) mark(ctx context.Context, roots []protocol.CID) error {
	var todo []protocol.CID
	for _, root := range roots {
		err := r.reach(ctx, root, &todo)
		for err == nil && len(todo) > 0 {
			c := todo[len(todo)-1]
			todo = todo[:len(todo)-1]
			err = r.follow(ctx, c, &todo)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reach marks c and, the first time, queues it so that its links are followed. It records only
// stored blocks, so a block with very many dangling links costs no memory.
func (r *collection) reach(ctx context.Context, c protocol.CID, todo *[]protocol.CID) error {
	if !c.Defined() {
		return nil
	}
	d, leaf := digestOf(c), c.Codec() == protocol.CodecRaw
	known, first := r.index.reach(d)
	if !known && !leaf { // a new block is retained anyway, but it may link to old ones
		if _, seen := r.late[d]; seen {
			return nil
		}
		here, err := r.store.has(ctx, c)
		if err != nil || !here {
			return err
		}
		r.late[d] = struct{}{}
		first = true
	}
	if first && r.reached != nil {
		r.reached(d)
	}
	if first && !leaf {
		*todo = append(*todo, c)
	}
	return nil
}

// follow marks the blocks that c links to.
func (r *collection) follow(ctx context.Context, c protocol.CID, todo *[]protocol.CID) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	links, here, err := r.store.linksHere(ctx, c)
	if err != nil {
		return err
	}
	if !here { // deleted or corrupt; if it is stored again, it is followed again
		delete(r.late, digestOf(c))
		r.index.leave(digestOf(c))
	}
	for _, l := range links {
		if err := r.reach(ctx, l, todo); err != nil {
			return err
		}
	}
	return nil
}
