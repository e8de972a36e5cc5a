package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// usageWait bounds one usage RPC, which looks at every block.
const usageWait = 30 * time.Second

// usageCall asks a node what takes the space in its store.
var usageCall = protocol.Call[usageRequest, usageAnswer]{Number: 60, Name: "usage"}

type usageRequest struct{}

// Bounded implements protocol.Question.
func (usageRequest) Bounded() bool { return true }

type usageAnswer struct {
	protocol.Answerer
	Usage api.StoreUsage `cbor:"2,keyasint"`
}

// Bounded implements protocol.Answer.
func (a usageAnswer) Bounded() bool { return a.Usage.Bounded() }

// Usage returns what takes the space of each live member. It leaves out those that do not respond, or are
// of an earlier release.
func (c *Collector) Usage(ctx context.Context) []api.StoreUsage {
	alive := c.cfg.Cluster.Alive()
	all := make([]api.StoreUsage, len(alive))
	fanout.Each(len(alive), alive, func(i int, id peer.ID) {
		a, err := rpc.Ask(ctx, c.cfg.Cluster.Wire, id, usageCall, &usageRequest{}, usageWait)
		if err != nil {
			c.cfg.Logger.Debug("failed to ask for the use of a store", "node", id, "error", err)
			return
		}
		all[i] = a.Usage
		all[i].Node = id
	})
	return slices.DeleteFunc(all, func(u api.StoreUsage) bool { return u.Node == "" })
}

// owners holds what each kind of owner keeps on this node.
type owners struct {
	files, held, writes storage.Kept
	trash               storage.Kept
	smallJobs           storage.Kept          // see Jobs.Each
	inTrash             map[protocol.CID]bool // the roots that only the trash keeps
	jobs                map[protocol.CID]*storage.Kept
}

func (o *owners) job(id protocol.CID) *storage.Kept {
	if o.jobs[id] == nil {
		o.jobs[id] = &storage.Kept{}
	}
	return o.jobs[id]
}

func (o *owners) ofFile(root protocol.CID) *storage.Kept {
	if o.inTrash[root] {
		return &o.trash
	}
	return &o.files
}

// localUsage measures this node's store. Caches are what a collection with All would remove, but for readers
// and environments.
func (c *Collector) localUsage(ctx context.Context) (api.StoreUsage, error) {
	if err := c.cfg.Store.Integrity().FindMissing(ctx); err != nil { // they would still count as used
		return api.StoreUsage{}, err
	}
	o, err := c.owners(ctx)
	if err != nil {
		return api.StoreUsage{}, err
	}
	jobs := slices.Sorted(maps.Keys(o.jobs))
	order := []storage.Kept{o.files, o.held, o.smallJobs}
	firstJob := len(order)
	for _, id := range jobs {
		order = append(order, *o.jobs[id])
	}
	m, err := c.cfg.Store.Measure(ctx, append(order, o.writes, storage.Kept{Roots: c.envRoots()}, o.trash))
	if err != nil {
		return api.StoreUsage{}, err
	}
	space := c.cfg.Store.Space()
	u := api.StoreUsage{
		Files: m.Owned[0], Held: m.Owned[1], Jobs: m.Owned[2] + m.Scratch, Writes: m.Owned[len(order)] + m.Held, Caches: m.Unowned,
		Free: space.Free, Reserve: space.Reserve,
	}
	u.StoredEnvs = m.Owned[len(order)+1]
	u.Caches += u.StoredEnvs
	u.Trash = m.Owned[len(order)+2]
	if c.Envs != nil {
		u.Envs, _ = c.Envs.Size() // an unreadable cache must not hide the store's figures
	}
	for i, id := range jobs {
		if size := m.Owned[firstJob+i]; size > 0 {
			u.Jobs += size
			u.LargestJobs = append(u.LargestJobs, api.JobBytes{Job: id, Bytes: size})
		}
	}
	slices.SortStableFunc(u.LargestJobs, func(a, b api.JobBytes) int { return cmp.Compare(b.Bytes, a.Bytes) })
	u.LargestJobs = u.LargestJobs[:min(len(u.LargestJobs), api.MaxLargestJobs)]
	return u, nil
}

func (c *Collector) owners(ctx context.Context) (*owners, error) {
	files, awaited, err := c.fileRoots(ctx, storage.CollectOptions{All: true, DryRun: true})
	if err != nil {
		return nil, err
	}
	o := &owners{writes: storage.Kept{Roots: awaited}, jobs: map[protocol.CID]*storage.Kept{}, inTrash: map[protocol.CID]bool{}}
	items, err := c.heldTrash(ctx)
	if err != nil {
		return nil, err
	}
	for _, item := range items {
		o.inTrash[item.Info.CID] = true
	}
	for _, root := range files {
		kept := o.ofFile(root)
		kept.Roots = append(kept.Roots, root)
	}
	jobs, err := keepSmallJobs(c.cfg.Jobs, &o.smallJobs)
	if err != nil {
		return nil, err
	}
	for _, id := range jobs {
		if err := c.cfg.Retention.Keep(ctx, id, o.job(id)); err != nil {
			return nil, err
		}
	}
	now := c.leaseTime()
	err = c.cfg.Store.Leases(func(l storage.Lease) error {
		if kept := o.ofLease(l.Name); kept != nil && l.Until.After(now) {
			kept.Roots = append(kept.Roots, l.Roots...)
			kept.Alone = append(kept.Alone, l.Alone...)
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	return o, c.cfg.Replicas.Segments.Each(o.addPiece)
}

// ofLease returns the owner of a lease, or nil for those of pins and pieces, whose names do not tell.
func (o *owners) ofLease(name string) *storage.Kept {
	if job, ok := replica.JobOfLease(name); ok {
		return o.job(job)
	}
	kind, _, _ := strings.Cut(name, "/")
	switch kind + "/" {
	case replica.PinLeasePrefix, replica.SegmentLeasePrefix:
		return nil
	case replica.HeldLeasePrefix, replica.BlockLeasePrefix:
		return &o.held
	case lease.OpenPrefix: // it has no name or pin that a user could remove
		return &o.writes
	}
	return &o.files // an earlier release has stored it
}

func (o *owners) addPiece(item scheduler.Item) {
	kept := &o.writes
	if item.Primary {
		kept = o.ofFile(item.Owner)
	} else if replica.ForJob(item) {
		kept = o.job(item.Owner)
	}
	if item.Kind == scheduler.ItemBlock {
		kept.Alone = append(kept.Alone, item.Root)
	} else {
		kept.Roots = append(kept.Roots, item.Root)
	}
}
