package repair

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// This file has the collections that make room for something else.

// Evict removes the caches and the garbage for a copy that does not fit, and reports whether that has freed
// anything. While collections rest, it only asks for a later one.
func (c *Collector) Evict(ctx context.Context) (freed bool) {
	asked := time.Now()
	release, err := c.evicting.Take(ctx)
	if err != nil {
		return false
	}
	defer release()
	switch last := c.lastEviction; {
	case last.ended.After(asked):
		return last.freed
	case asked.Sub(last.ended) < fullRestFactor*last.took:
		c.DiskFull()
		return false
	}
	began := time.Now()
	done, _ := c.collectAndLog(ctx, storage.CollectOptions{All: true}) // no time for a second pass
	if c.yieldEnvs() {
		more, _ := c.collectAndLog(ctx, storage.CollectOptions{All: true})
		done.Blocks += more.Blocks
	}
	free := c.cfg.Store.FreeDisk()
	c.makeRoom(ctx, 0)
	c.lastEviction = eviction{ended: time.Now(), took: time.Since(began)}
	c.lastEviction.freed = done.Blocks > 0 || c.cfg.Store.FreeDisk() > free
	return c.lastEviction.freed
}

// yieldEnvs removes unused environments while they take more of the store than is free. It reports whether another
// collection is worthwhile.
func (c *Collector) yieldEnvs() bool {
	return c.Envs != nil && c.Envs.Yield(c.cfg.Store.FreeDisk())
}

// eviction is the outcome of a collection that a lack of space has caused.
type eviction struct {
	ended time.Time
	took  time.Duration
	freed bool
}

// restLeft returns the time until Evict collects again.
func (c *Collector) restLeft(ctx context.Context) time.Duration {
	release, err := c.evicting.Take(ctx)
	if err != nil {
		return 0
	}
	defer release()
	return fullRestFactor*c.lastEviction.took - time.Since(c.lastEviction.ended)
}

func (c *Collector) reclaim(ctx context.Context, _ peer.ID, q *replica.Reclaim) (*replica.Reclaimed, error) {
	answer := &replica.Reclaimed{}
	remove := func(shed map[protocol.CID]bool) error {
		_, err := c.collect(ctx, storage.CollectOptions{All: true}, q.Job, shed)
		if err == nil && c.yieldEnvs() {
			_, err = c.collect(ctx, storage.CollectOptions{All: true}, q.Job, shed)
		}
		answer.Trash = c.makeRoom(ctx, q.Need)
		return err
	}
	if !q.Job.Defined() {
		return answer, remove(nil)
	}
	list := func() ([]scheduler.Item, error) { return c.sheddable(ctx, q) }
	return answer, c.cfg.Replicas.Shedder.Shed(ctx, q.Job, list, remove)
}

// sheddable returns the copies that a job may give up. Once it has ended, it has no task to make room for.
func (c *Collector) sheddable(ctx context.Context, q *replica.Reclaim) ([]scheduler.Item, error) {
	items, _, err := c.cfg.Jobs.Items(ctx, q.Job)
	ended := slices.ContainsFunc(items, func(item scheduler.Item) bool { return item.Kind == scheduler.ItemLedger })
	if err != nil || ended {
		return nil, err
	}
	if q.Inputs {
		leased, err := c.cfg.Replicas.Leases.OfJob(q.Job)
		if err != nil {
			return nil, err
		}
		items = append(items, leased...)
	}
	return slices.DeleteFunc(items, func(item scheduler.Item) bool {
		_, absent := c.cfg.Store.Size(ctx, item.Root)
		wanted := item.Job != "" || q.Inputs
		return absent != nil || !wanted || item.Kind != scheduler.ItemDAG
	}), nil
}

// incompleteJoins returns the blocks that link the parts of a shedding job's result, and would otherwise keep those
// parts here. A join of which this node has every block is left out, because it may be a part itself.
func (c *Collector) incompleteJoins(ctx context.Context, job protocol.CID) map[protocol.CID]bool {
	if !job.Defined() {
		return nil
	}
	items, _, _ := c.cfg.Jobs.Items(ctx, job) // without them, the job only keeps more
	joins := map[protocol.CID]bool{}
	for _, item := range items {
		if item.Job == "" || item.Kind != scheduler.ItemBlock {
			continue
		}
		if isComplete, err := c.cfg.Store.Complete(ctx, item.Root); err == nil && !isComplete {
			joins[item.Root] = true
		}
	}
	return joins
}
