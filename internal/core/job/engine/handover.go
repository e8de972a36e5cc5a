package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// This file has the engine's part in the comparison of catalogs; see package reconcile.

// Compare compares a peer's versions of jobs with this node's. It loads no job. A job whose end this node knows, but not
// its result, counts as unknown, because the node is no copy of it. So does a job that this node holds, unless the peer
// knows its end.
//
// No ledger has the version of a tombstone. So the peer is sent the removal of an erased job, and then counts as agreeing
// if it knows that the job has ended.
func (e *Engine) Compare(ctx context.Context, from peer.ID, theirs []protocol.JobVersion) (*protocol.Comparison, error) {
	type copyOfJob struct {
		version     protocol.Digest
		lacksResult bool
	}
	inLoop := make(map[protocol.CID]copyOfJob, len(theirs))
	err := e.do(ctx, func(time.Time) {
		for _, v := range theirs {
			if j := e.loop.jobs[v.Job]; j != nil && j.ended {
				inLoop[v.Job] = copyOfJob{j.coordinator.Ending().Version(), j.lacksResult()}
			} else if j != nil || e.loop.parking.IsParked(v.Job) {
				inLoop[v.Job] = copyOfJob{}
			}
		}
	})

	c := &protocol.Comparison{}
	for _, v := range theirs {
		own, known := inLoop[v.Job]
		if !known {
			s := e.catalog.Summary(v.Job)
			if s.Erased() && v.Digest != (protocol.Digest{}) {
				e.tellRemoval(from, v.Job)
				continue
			}
			if s != nil {
				row := catalog.EntryOf(s).Row
				own, known = copyOfJob{row.Version, row.LacksResult}, true
			}
		}
		switch {
		case known && own.version != v.Digest:
			c.Different = append(c.Different, v.Job)
		case !known || own.lacksResult, own.version == (protocol.Digest{}) && e.Holds(v.Job):
			c.Unknown = append(c.Unknown, v.Job)
		}
	}
	return c, err
}

// WithoutLoaded implements reconcile.Jobs.
func (e *Engine) WithoutLoaded(ctx context.Context, jobs []protocol.CID) []protocol.CID {
	e.loop.Do(ctx, func(time.Time) {
		jobs = slices.DeleteFunc(jobs, func(id protocol.CID) bool { return e.loop.open.byID[id] != nil })
	})
	return jobs
}

// Exchange implements reconcile.Jobs.
func (e *Engine) Exchange(ctx context.Context, id protocol.CID, with peer.ID) {
	e.withJob(ctx, id, func(now time.Time, j *job) {
		l := e.loop
		l.refreshIfStale(now)
		l.setNodes(now, j)
		if !j.ended {
			l.send(with, j.plan.Ledger.Announce(true, true))
			return
		}
		l.perform(now, j.coordinator.Ending().Announce(with, slices.Contains(j.coordinator.Stewards(), l.id), true))
	})
}

// Pack implements reconcile.Jobs.
func (e *Engine) Pack(ctx context.Context, id protocol.CID) (protocol.HandedJob, bool) {
	doc, err := e.Store.Get(ctx, id)
	if err != nil {
		return protocol.HandedJob{}, false
	}
	m, manifestErr := protocol.ReadManifest(doc)
	records, ledgerErr := e.Ledgers.Read(ctx, id)
	if manifestErr != nil || ledgerErr != nil {
		return protocol.HandedJob{}, false
	}

	handed := protocol.HandedJob{Job: id, Sent: protocol.Sent{{CID: id, Data: doc}}}
	if hasNoInputs(m) {
		table, _ := e.Replicas.Inline(ctx, m.Bundle()) // an ended job may have released it
		handed.Sent = append(handed.Sent, table...)
	}
	for _, f := range records.Facts {
		handed.Facts = append(handed.Facts, f.Signed)
	}
	for _, r := range records.Receipts {
		handed.Receipts = append(handed.Receipts, r.Signed)
	}
	return handed, handed.Bounded()
}

// acceptJobs stores the jobs that a peer hands over. It skips those that it must refuse, which the peer's next
// comparison shows.
func (e *Engine) acceptJobs(ctx context.Context, from peer.ID, q *protocol.HandJobs) (*protocol.PlainAnswer, error) {
	answer := &protocol.PlainAnswer{Answerer: e.Replicas.Room()}
	if e.Cluster.Leaving() {
		return answer, replica.ErrDraining
	}
	if !e.Cluster.HasRole(from, protocol.RoleStore) && !e.Cluster.HasRole(from, protocol.RoleWork) {
		return answer, fmt.Errorf("node %s may not hand over jobs: its membership has neither the role store nor work", from)
	}

	for _, handed := range q.Jobs {
		if isErased := e.tellRemoval(from, handed.Job); isErased {
			continue
		}
		if err := e.Replicas.StoreInline(ctx, handed.Sent); err != nil {
			return answer, fmt.Errorf("storing job %s: %w", handed.Job, err)
		}
		if err := e.acceptJob(ctx, from, handed); err != nil && ctx.Err() == nil {
			e.Cluster.RefuseErr(err)
			e.Logger.Debug("refused a job that was handed over", "job", handed.Job, "peer", from, "error", err)
		}
	}

	var isUnwritten bool
	if err := e.do(ctx, func(time.Time) { isUnwritten = e.loop.writer.unwritten }); err != nil {
		return answer, err
	}
	if isUnwritten {
		return answer, fmt.Errorf("storing the jobs: %w", storage.ErrFull)
	}
	return answer, e.Store.Sync()
}

func (e *Engine) acceptJob(ctx context.Context, from peer.ID, handed protocol.HandedJob) error {
	if err := e.ensureJobFor(ctx, handed.Job, from, forHandover); err != nil {
		return err
	}
	d := &protocol.Done{Job: handed.Job, Facts: handed.Facts, Receipts: handed.Receipts}
	b, err := e.verify.OpenFrom(ctx, from, d)
	if err != nil {
		return err
	}

	e.loop.Post(ctx, func(now time.Time) {
		j := e.loop.jobs[d.Job]
		if j == nil {
			return
		}
		e.loop.dispatcher.onDone(now, from, d, b)
		if j.isHandedOver && !j.ended && j.coordinator.Acting() { // the sender may have missed its end
			e.loop.announce(j)
		}
		j.isHandedOver = false
	})
	return nil
}

// HandOverJobs is reconcile.Reconciler.Leave.
func (e *Engine) HandOverJobs(ctx context.Context, forGood bool, progress func(done, total int)) (stranded int, why error) {
	if err := e.do(ctx, func(time.Time) { e.loop.writer.archiveEnded(e.loop.jobs) }); err != nil {
		return 0, err
	}
	stranded, why = e.reconciler.Leave(ctx, forGood, progress)
	if held := e.heirs.Len(); forGood && held > 0 && why == nil {
		return held, fmt.Errorf("%d of its jobs wait for the nodes that took them over; see meshnode job ls", held)
	}
	return stranded, why
}

// Shortage is reconcile.Reconciler.Shortage.
func (e *Engine) Shortage() protocol.Short { return e.reconciler.Shortage() }
