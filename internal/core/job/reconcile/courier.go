package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxHandedBytes is the size at which a request to hand jobs over is sent. One more job still fits in a message.
	maxHandedBytes = protocol.MaxMessage / 4
	// exchangeRest follows the start of a batch of exchanges, whose messages nothing else paces.
	exchangeRest = 100 * time.Millisecond
)

// courier brings jobs to one peer.
type courier struct {
	cfg       *Config
	peer      peer.ID
	isLeaving bool  // this node will not be there to announce its loaded jobs
	full      error // the peer's refusal for lack of space, during the last call of deliver
}

func (c *courier) askSums(ctx context.Context, buckets []protocol.JobBucket) ([]protocol.JobSum, error) {
	a, err := rpc.Ask(ctx, c.cfg.Cluster.Wire, c.peer, protocol.CompareJobsCall, &protocol.JobBuckets{Buckets: buckets}, rpc.HoldWait)
	if err != nil {
		return nil, err
	}
	if len(a.Sums) != len(buckets) {
		return nil, fmt.Errorf("got %d sums for %d buckets", len(a.Sums), len(buckets))
	}
	return a.Sums, nil
}

// deliver makes the peer agree on some jobs. It returns those on which the peer differed at first, and those on which it
// still may.
func (c *courier) deliver(ctx context.Context, rows []catalog.Row) (differed, disputed []catalog.Row, err error) {
	c.full = nil
	now := c.cfg.Cluster.Clock.Now()
	rows = slices.DeleteFunc(rows, func(r catalog.Row) bool { return now.After(r.KeepUntil) }) // no node accepts them
	if err := c.handTombstones(ctx, rows); err != nil {
		return nil, nil, err
	}

	rows = slices.DeleteFunc(rows, func(r catalog.Row) bool { return r.IsErased })
	for some := range slices.Chunk(rows, protocol.MaxEndedJobs) {
		different, unknown, err := c.compare(ctx, some)
		if err != nil {
			return nil, nil, err
		}
		differed = slices.Concat(differed, different, unknown)

		unknown = slices.DeleteFunc(unknown, func(r catalog.Row) bool { return isLeftToRepair(r) || c.isHeld(r) })
		for batch := range slices.Chunk(slices.Concat(different, unknown), protocol.MaxHandedJobs) {
			if !c.isLeaving {
				batch = c.withoutLoaded(ctx, batch)
			}
			rest, err := c.resolve(ctx, batch)
			if err != nil {
				return nil, nil, err
			}
			disputed = append(disputed, rest...)
		}
	}
	return differed, disputed, nil
}

// handTombstones delivers the erased jobs among some rows. They need no comparison, because they are small, and the
// peer keeps another version until it has erased the job too.
func (c *courier) handTombstones(ctx context.Context, rows []catalog.Row) error {
	var erased []protocol.CID
	for _, r := range rows {
		if r.IsErased {
			erased = append(erased, r.Job)
		}
	}
	if len(erased) == 0 {
		return nil
	}
	return c.cfg.Jobs.HandTombstones(ctx, erased, c.peer)
}

// isLeftToRepair reports whether repair gives a job to the nodes that lack it, together with its result.
func isLeftToRepair(r catalog.Row) bool { return !r.IsSelfContained && r.Phase != protocol.PhaseOpen }

func (c *courier) isHeld(r catalog.Row) bool {
	return r.Phase == protocol.PhaseOpen && c.cfg.Jobs.Holds(r.Job)
}

func (c *courier) withoutLoaded(ctx context.Context, rows []catalog.Row) []catalog.Row {
	jobs := make([]protocol.CID, len(rows))
	for i := range rows {
		jobs[i] = rows[i].Job
	}
	return among(rows, c.cfg.Jobs.WithoutLoaded(ctx, jobs))
}

// among returns the rows of some jobs.
func among(rows []catalog.Row, jobs []protocol.CID) (selected []catalog.Row) {
	isSelected := make(map[protocol.CID]bool, len(jobs))
	for _, job := range jobs {
		isSelected[job] = true
	}
	for _, r := range rows {
		if isSelected[r.Job] {
			selected = append(selected, r)
		}
	}
	return selected
}

// compare returns the jobs that the peer knows differently, and those that it does not know.
func (c *courier) compare(ctx context.Context, rows []catalog.Row) (different, unknown []catalog.Row, err error) {
	if len(rows) == 0 {
		return nil, nil, nil
	}
	versions := make([]protocol.JobVersion, len(rows))
	for i, r := range rows {
		versions[i] = protocol.JobVersion{Job: r.Job, Digest: r.Version}
	}
	q := &protocol.JobRef{Job: rows[0].Job, Ended: &protocol.EndedJobs{Jobs: versions}}
	a, err := rpc.Ask(ctx, c.cfg.Cluster.Wire, c.peer, protocol.StatusCall, q, rpc.HoldWait)
	if err != nil || a.Compared == nil {
		return nil, nil, err
	}
	return among(rows, a.Compared.Different), among(rows, a.Compared.Unknown), nil
}

// resolve hands over a few jobs on which the peer differs, and returns those for which that does not suffice. Either the
// peer is full, or it knows more or the ledger is long, in which case resolve starts an exchange.
func (c *courier) resolve(ctx context.Context, rows []catalog.Row) (disputed []catalog.Row, err error) {
	if err := c.handOver(ctx, rows); err != nil {
		return nil, err
	}
	different, unknown, err := c.compare(ctx, rows)
	if err != nil {
		return nil, err
	}
	if c.full != nil { // it may still know of ends
		disputed, unknown = unknown, nil
	}

	rows = slices.Concat(different, unknown)
	for _, r := range rows {
		c.cfg.Jobs.Exchange(ctx, r.Job, c.peer)
	}
	if len(rows) > 0 {
		lifetime.Sleep(ctx, exchangeRest)
	}
	return append(disputed, rows...), ctx.Err()
}

func (c *courier) handOver(ctx context.Context, rows []catalog.Row) error {
	q, size := &protocol.HandJobs{}, 0
	for i, r := range rows {
		if c.full != nil {
			break
		}
		if job, fits := c.cfg.Jobs.Pack(ctx, r.Job); fits {
			q.Jobs = append(q.Jobs, job)
			size += len(protocol.Encode(job))
		}
		isFull := size >= maxHandedBytes || i == len(rows)-1
		if !isFull || len(q.Jobs) == 0 {
			continue
		}
		answer, err := rpc.Ask(ctx, c.cfg.Cluster.Wire, c.peer, protocol.HandJobsCall, q, rpc.HoldWait)
		if err != nil && rpc.ReplyOf(answer).Full {
			c.full = err
		} else if err != nil {
			return err
		}
		q, size = &protocol.HandJobs{}, 0
	}
	return nil
}
