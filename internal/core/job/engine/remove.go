package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// A job is removed in two steps. The fact Removed hides it, and frees its data. A garbage collection then erases it: a
// tombstone replaces its ledger and its manifest. Until then, the jobs that wait for it can still copy its files.

var (
	errMayNotCancel = rpc.WithCause(api.RefusedCancel, errors.New("only its owner and members with the admin role may cancel or remove a job"))
	// errErased is the refusal to load a job that has a tombstone.
	errErased = errors.New("the job was removed")
)

// ApplyRemoval verifies the removal in a job's state, which another node may have reported, and acts on it.
func (e *Engine) ApplyRemoval(ctx context.Context, st protocol.JobState) error {
	_, err := e.applyRequest(ctx, &protocol.Cancel{Job: st.Job, Fact: *st.Removal}, st.Submitter)
	return err
}

// freeRemoved frees the inputs and logs that were placed here for a removed job.
func (e *Engine) freeRemoved(job protocol.CID) error {
	e.noteErasure()
	return e.Replicas.Leases.EndJob(job)
}

// freeUnknown is freeRemoved for a job that this node cannot load. It also deletes the receipts that have arrived with
// copies. Such a node could not revive the job, so it needs no tombstone.
//
// The submitter is the one that another node has reported, or "". It counts only if all nodes have erased the manifest.
func (e *Engine) freeUnknown(ctx context.Context, removal *protocol.Fact, submitter peer.ID) error {
	leasing, err := e.Replicas.Leases.Jobs()
	if err != nil {
		return err
	}
	if !slices.Contains(leasing, removal.Job) && !e.Ledgers.IsChanged(removal.Job) {
		e.noteErasure() // this node may have cached some of its blocks
		return nil
	}

	m, err := e.Replicas.Manifest(ctx, removal.Job, e.Cluster.Sources(nil))
	if err != nil && (submitter == "" || ctx.Err() != nil) {
		return err
	}
	if !e.verify.MayCancel(removal.By, cmp.Or(m, &protocol.Manifest{Submitter: submitter})) {
		return errMayNotCancel
	}
	if err := e.freeRemoved(removal.Job); err != nil {
		return err
	}
	stopped := e.do(ctx, func(time.Time) {
		if !e.loop.knows(removal.Job) {
			err = e.Ledgers.Delete(removal.Job)
		}
	})
	return cmp.Or(stopped, err)
}

func (d *deps) noteErasure() {
	if d.Erasing != nil {
		d.Erasing()
	}
}

// knows reports whether a job is loaded, parked or ended.
func (l *loop) knows(id protocol.CID) bool {
	return l.jobs[id] != nil || l.parking.IsParked(id) || l.catalog.Summary(id) != nil
}

// Erase replaces the records of a job with its tombstone, if the job was removed. Nothing keeps its manifest afterward.
func (ld *loader) Erase(ctx context.Context, id protocol.CID) (err error) {
	ld.noteErasure()
	stopped := ld.do(ctx, func(time.Time) {
		s := ld.catalog.Summary(id)
		if j := ld.loop.jobs[id]; j != nil && j.ended {
			s = j.summary()
		}
		if s.Removed() {
			err = ld.loop.erase(s.Tombstone())
		}
	})
	return cmp.Or(stopped, err)
}

// erase stores a tombstone, and forgets all else of its job.
func (l *loop) erase(tombstone *ledger.Summary) error {
	id := tombstone.State.Job
	if err := l.catalog.Erase(tombstone, !l.Cluster.IsLocal(tombstone.State.Region)); err != nil {
		return err
	}
	l.remove(id)
	l.worker.Forget(id)
	l.Repair.Forget(id)
	return nil
}

// tellRemoval sends a peer the removal of a job if that is erased here, and reports whether it is.
func (d *deps) tellRemoval(to peer.ID, id protocol.CID) (isErased bool) {
	s := d.catalog.Summary(id)
	if s.Erased() && to != d.id {
		d.Cluster.Wire.Send(to, &protocol.Done{Job: id, Facts: []protocol.Signed{*s.State.Removal}})
	}
	return s.Erased()
}

// answerErased responds to a peer's message about an erased job. The peer may have missed the removal.
func (d *deps) answerErased(from peer.ID, id protocol.CID, m protocol.Message) {
	done, hasRecords := m.(*protocol.Done)
	if hasRecords && done.Number > 0 { // no node needs these records
		d.Cluster.Wire.Send(from, &protocol.Ack{Job: id, Numbers: []uint64{done.Number}})
	}
	if !hasRecords || !slices.ContainsFunc(done.Facts, isRemoval) { // two nodes must not go on telling each other
		d.tellRemoval(from, id)
	}
}

func isRemoval(signed protocol.Signed) bool {
	var f protocol.Fact
	return protocol.Decode(signed.Body, &f) == nil && f.Kind == protocol.Removed
}
