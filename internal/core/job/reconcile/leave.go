package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/protocol"
)

// leaveTries is how often a node that leaves delivers a job before it gives up.
const leaveTries = 5

// Leave gives the parked and the self-contained jobs of a draining node to those that should hold them now. Without
// forGood, one other holder is enough. It reports its progress as the numbers of jobs done and in all, and returns how
// many have no other holder, and why.
func (r *Reconciler) Leave(ctx context.Context, forGood bool, progress func(done, total int)) (stranded int, why error) {
	release, err := r.turn.Take(ctx)
	if err != nil {
		return 0, err
	}
	defer release()

	c := r.cfg.Cluster
	d := &departure{
		cfg: &r.cfg, forGood: forGood, failed: map[peer.ID]error{},
		members: catalog.Members{Live: c.Others(c.Storing()), Portables: c.PortableCoordinators()},
	}
	var rows []catalog.Row
	done, total, buckets := 0, r.cfg.Catalog.Count(0), r.cfg.Catalog.Buckets()
	for i, b := range buckets {
		sums, err := r.cfg.Catalog.Sums(b)
		if err == nil && (forGood || !r.isElsewhere(b, sums, d.members.Live)) {
			rows, err = d.appendRows(ctx, rows, b)
		}
		if err != nil {
			return stranded, err
		}

		done += sums.Rows
		if len(rows) >= rowsPerStep || i == len(buckets)-1 {
			stranded += d.deliver(ctx, rows)
			rows = nil
			progress(min(done, total), total)
		}
	}
	if stranded > 0 {
		return stranded, d.explain(stranded)
	}
	return 0, ctx.Err()
}

// isElsewhere reports whether every job of a bucket is known to be on another live node.
func (r *Reconciler) isElsewhere(b protocol.JobBucket, sums catalog.Sums, live []peer.ID) bool {
	for id := range sums.ByPeer {
		if p := r.peers[id]; p == nil || !p.agrees(b, sums) || !slices.Contains(live, id) {
			return false
		}
	}
	return sums.Alone == 0
}

// departure is one run of Leave.
type departure struct {
	cfg     *Config
	forGood bool
	members catalog.Members
	failed  map[peer.ID]error // the nodes that are not asked again
}

func (d *departure) appendRows(ctx context.Context, rows []catalog.Row, b protocol.JobBucket) ([]catalog.Row, error) {
	now := d.cfg.Cluster.Clock.Now()
	err := d.cfg.Catalog.EachIn(b, func(r *catalog.Row) error {
		if !isLeftToRepair(*r) && !r.IsRemote && !now.After(r.KeepUntil) {
			rows = append(rows, *r)
		}
		return ctx.Err()
	})
	return rows, err
}

// deliver gives some jobs to their holders, and returns the number that none has taken.
func (d *departure) deliver(ctx context.Context, rows []catalog.Row) (stranded int) {
	byPeer := map[peer.ID][]catalog.Row{}
	for _, r := range rows {
		for _, id := range d.members.Holders(&r) {
			byPeer[id] = append(byPeer[id], r)
		}
	}

	isHeld := map[protocol.CID]bool{}
	for _, id := range d.members.Live {
		wanted := slices.DeleteFunc(byPeer[id], func(r catalog.Row) bool { return isHeld[r.Job] && !d.forGood })
		missing := map[protocol.CID]bool{}
		for _, r := range d.deliverTo(ctx, id, wanted) {
			missing[r.Job] = true
		}
		for _, r := range wanted {
			if !missing[r.Job] {
				isHeld[r.Job] = true
			}
		}
	}
	return len(rows) - len(isHeld)
}

// deliverTo returns the jobs that a node has not taken.
func (d *departure) deliverTo(ctx context.Context, id peer.ID, rows []catalog.Row) []catalog.Row {
	c := &courier{cfg: d.cfg, peer: id, isLeaving: true}
	for try := 0; try < leaveTries && len(rows) > 0 && d.failed[id] == nil; try++ {
		lifetime.Sleep(ctx, exchangeRest*time.Duration(try))
		_, disputed, err := c.deliver(ctx, slices.Clone(rows))
		if err != nil {
			d.failed[id] = err
			break
		}
		rows = d.current(disputed)
		d.failed[id] = c.full
	}
	return rows
}

// current returns rows with the versions that exchanges have brought meanwhile.
func (d *departure) current(rows []catalog.Row) []catalog.Row {
	for i := range rows {
		if s := d.cfg.Catalog.Summary(rows[i].Job); s != nil {
			rows[i].JobBrief, rows[i].Version = s.State.Brief(), catalog.VersionOf(s)
		}
	}
	return rows
}

func (d *departure) explain(stranded int) error {
	for _, id := range d.members.Live {
		if err := d.failed[id]; err != nil {
			return fmt.Errorf("no other node has %d of its jobs: node %s: %w", stranded, id, err)
		}
	}
	return fmt.Errorf("no other node has taken %d of its jobs", stranded)
}
