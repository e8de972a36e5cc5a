package repair

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// lossDebounce delays the reaction to a lost block, because its reader may find more.
	lossDebounce = time.Second
	// maxLossRetry bounds the delay between attempts to fetch a block that no live node has.
	maxLossRetry = 10 * time.Minute
	// maxRecounted bounds the groups in one recountCall.
	maxRecounted = 1024
)

// recountCall tells a node that the caller has lost or restored copies in some groups.
var recountCall = protocol.Call[recountRequest, protocol.PlainAnswer]{Number: 56, Name: "recount"}

type recountRequest struct {
	Keys [][]byte `cbor:"1,keyasint"` // a job's key is not text
}

// Bounded implements protocol.Question.
func (q recountRequest) Bounded() bool { return len(q.Keys) <= maxRecounted }

func (l *Loop) recount(_ context.Context, _ peer.ID, q *recountRequest) (*protocol.PlainAnswer, error) {
	l.update(func(now time.Time, m *scheduler.Repair) {
		for _, key := range q.Keys {
			m.Recount(now, string(key))
		}
	})
	return &protocol.PlainAnswer{}, nil
}

// announce makes all storing nodes survey some groups. The audit covers a node that misses it.
func (l *Loop) announce(ctx context.Context, keys []string) {
	nodes := l.cfg.Cluster.Storing()
	for some := range slices.Chunk(keys, maxRecounted) {
		q := &recountRequest{}
		for _, key := range some {
			q.Keys = append(q.Keys, []byte(key))
		}
		fanout.Each(len(nodes), nodes, func(_ int, id peer.ID) {
			if _, err := rpc.Ask(ctx, l.cfg.Cluster.Wire, id, recountCall, q, rpc.CallWait); err != nil {
				l.cfg.Logger.Debug("failed to announce lost copies", "node", id, "error", err)
			}
		})
	}
}

// restorer acts on the store's lost blocks. It announces the copies that they belong to, which repair then
// counts and replaces like any other. It also fetches the blocks, which restores the copies where they are,
// including those that no coordinator restores.
type restorer struct {
	loop      *Loop
	announced []string              // the groups that had lost blocks in the last pass
	verified  map[protocol.CID]bool // the roots that were read since the store last had no losses
}

// damage is what some lost blocks mean for the copies that this node keeps.
type damage struct {
	blocks map[protocol.CID]bool // the lost blocks that a copy needs
	dags   map[protocol.CID]bool // the roots above them
	groups map[string]bool
}

// run restores lost blocks until ctx is canceled.
func (r *restorer) run(ctx context.Context) {
	cfg := r.loop.cfg
	losses := cfg.Store.Integrity()
	retries := backoff.Policy{First: cfg.Scale(retryDelay), Max: cfg.Scale(maxLossRetry)}
	delay, rest := retries.First, lossDebounce
	for lifetime.Sleep(ctx, rest) {
		began := time.Now()
		if err := r.pass(ctx); err != nil && ctx.Err() == nil {
			cfg.Logger.Warn("failed to restore damaged or missing blocks; retrying later", "error", err)
		}
		rest = max(lossDebounce, min(restFactor*time.Since(began), maxRest))
		if len(losses.Lost()) == 0 {
			delay = retries.First
			lifetime.Await(ctx, losses.Changed())
			continue
		}
		lifetime.Rest(ctx, delay, losses.Changed())
		delay = retries.Next(delay)
	}
}

// pass makes one attempt. Whatever it restores or finds changes the store's losses, so another one follows.
func (r *restorer) pass(ctx context.Context) error {
	cfg := r.loop.cfg
	lost := cfg.Store.Integrity().Lost()
	if len(lost) == 0 {
		r.loop.announce(ctx, r.announced)
		r.announced = nil
		clear(r.verified)
		return nil
	}
	d, err := r.assess(ctx, lost)
	if err != nil {
		return err
	}
	keys := slices.AppendSeq(r.announced, maps.Keys(d.groups))
	slices.Sort(keys)
	r.loop.announce(ctx, slices.Compact(keys))
	r.announced = slices.Collect(maps.Keys(d.groups))

	needed := slices.Collect(maps.Keys(d.blocks))
	hidesOthers := slices.ContainsFunc(needed, func(c protocol.CID) bool { return c.Codec() != protocol.CodecRaw })
	for _, c := range lost {
		if !d.blocks[c] && !hidesOthers {
			if err := cfg.Store.Integrity().Forget(c); err != nil {
				return err
			}
		}
	}
	failure := r.fetch(ctx, needed)
	for root := range d.dags {
		if err := r.verify(ctx, root); err != nil {
			return err
		}
	}
	return failure
}

// assess finds the copies that lack some of the lost blocks.
func (r *restorer) assess(ctx context.Context, lost []protocol.CID) (damage, error) {
	cfg := r.loop.cfg
	d := damage{blocks: map[protocol.CID]bool{}, dags: map[protocol.CID]bool{}, groups: map[string]bool{}}
	pinned, err := localPins(ctx, cfg)
	if err != nil {
		return d, err
	}
	isLost := map[protocol.CID]bool{}
	for _, c := range lost {
		isLost[c] = true
	}
	jobs, err := readJobs(cfg.Jobs, func(_ protocol.CID, item scheduler.Item) {
		if isLost[item.Root] {
			d.blocks[item.Root] = true
		}
	})
	if err != nil {
		return d, err
	}
	surveys, _, err := r.loop.wanted(ctx, jobs, pinned, false)
	if err != nil {
		return d, err
	}
	for _, job := range jobs { // a job that has lost its manifest does not list it
		surveys = append(surveys, &scheduler.Survey{Key: string(job), Items: []scheduler.Item{{Root: job, Kind: scheduler.ItemBlock}}})
	}
	for _, s := range surveys {
		for _, item := range s.Items {
			missing, err := r.missing(ctx, item)
			if err != nil {
				return d, err
			}
			missing = slices.DeleteFunc(missing, func(c protocol.CID) bool { return !isLost[c] })
			for _, c := range missing {
				d.blocks[c] = true
				d.groups[s.Key] = true
			}
			if len(missing) > 0 && item.Kind == scheduler.ItemDAG {
				d.dags[item.Root] = true
			}
		}
	}
	return d, nil
}

// missing returns the blocks that this node's copy of an item lacks.
func (r *restorer) missing(ctx context.Context, item scheduler.Item) ([]protocol.CID, error) {
	store := r.loop.cfg.Store
	if item.Kind == scheduler.ItemDAG {
		return store.Missing(ctx, item.Root, storage.MaxLost)
	}
	if here, err := store.Has(ctx, item.Root); here || err != nil {
		return nil, err
	}
	return []protocol.CID{item.Root}, nil
}

// fetch stores as many of some blocks as other nodes have, and returns the last failure.
func (r *restorer) fetch(ctx context.Context, blocks []protocol.CID) (failure error) {
	cfg := r.loop.cfg
	for some := range slices.Chunk(blocks, replica.MaxRoots) {
		if err := cfg.Replicas.FetchBlocks(ctx, some); err != nil {
			failure = err
		}
	}
	if failure == nil && len(blocks) > 0 {
		cfg.Logger.Warn("replaced damaged or missing blocks with copies from other nodes", "blocks", len(blocks))
	}
	return failure
}

// verify reads what is here of a DAG, unless it did so recently. Damage is seldom confined to one block.
func (r *restorer) verify(ctx context.Context, root protocol.CID) error {
	if r.verified[root] {
		return nil
	}
	r.verified[root] = true
	return r.loop.cfg.Store.Integrity().VerifyDAG(ctx, root)
}
