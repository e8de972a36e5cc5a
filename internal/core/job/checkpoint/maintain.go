package checkpoint

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maintainEvery is how often a node checks whether the jobs of its records have ended, or have
	// new witnesses.
	maintainEvery = 5 * time.Second
	// recheckEvery is how often a node checks whether an ended job has been removed or reopened.
	recheckEvery = 30 * time.Second
	// keepForRetry is how long the checkpoint of a task that did not succeed outlives its job. It
	// covers a weekend.
	keepForRetry = 3 * 24 * time.Hour
)

// upkeep is what Run remembers about a job that has records.
type upkeep struct {
	state protocol.JobState
	asked time.Time // when state was requested
	// settled means that the job has ended as state says, and that the records of its successful
	// tasks are gone.
	settled bool
	// wasOver means that the job was over already when state was requested, so nextState has verified the end.
	wasOver bool

	witnesses []peer.ID // of the last round
	retries   retries   // of replications to those witnesses
}

// isOver reports whether a job has ended and cannot reopen. Until then, a node that is out of reach may
// still run it.
func isOver(st protocol.JobState, now time.Time) bool {
	inTime := st.RunUntil.IsZero() || !now.After(st.RunUntil)
	mayReopen := st.Voidable && !st.Freed && inTime
	return st.State.Ended() && !mayReopen
}

// Run maintains this node's records until ctx is canceled. It drops those that no run or retry
// needs, and replicates the others again whenever their delivery is outdated.
func (s *Service) Run(ctx context.Context) {
	var before map[protocol.CID]upkeep
	// A random phase keeps nodes that have started together from asking the coordinators all at once.
	for pause := rand.N(maintainEvery); lifetime.Sleep(ctx, pause); pause = maintainEvery {
		after := map[protocol.CID]upkeep{}
		for job, until := range s.records.deadlines() {
			u := before[job]
			if err := s.maintain(ctx, job, until, &u); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Debug("failed to maintain checkpoints", "job", job, "error", err)
			}
			after[job] = u
		}
		before = after
	}
}

// EraseRemoved drops the records of removed jobs at once, which Run does within a minute.
func (s *Service) EraseRemoved(ctx context.Context) {
	for job := range s.records.deadlines() {
		if st, _ := s.cfg.JobState(ctx, job); st.Removal != nil { // in doubt, they stay
			_ = s.records.drop(job, func(protocol.Key) bool { return true }) // Run tries again
		}
	}
}

// maintain does one round of Run for a job that expires at until.
func (s *Service) maintain(ctx context.Context, job protocol.CID, until time.Time, u *upkeep) error {
	if err := s.dropUnneeded(ctx, job, until, u); err != nil {
		return err
	}

	witnesses := s.witnesses(job, u.state.Region, u.state.Wanted)
	if !slices.Equal(witnesses, u.witnesses) { // a new one may accept what the others have refused
		u.witnesses = witnesses
		u.retries = retries{}
	}
	if u.retries.isWaiting(time.Now()) {
		return nil
	}
	err := s.redeliver(ctx, job, u.state, witnesses)
	u.retries.note(time.Now(), resendRetry, err)
	return err
}

// dropUnneeded updates the state of a job, and drops the records that no run or retry needs.
func (s *Service) dropUnneeded(ctx context.Context, job protocol.CID, until time.Time, u *upkeep) (err error) {
	all := func(protocol.Key) bool { return true }
	now := s.cfg.Cluster.Clock.Now()
	tooLateForRetry := u.wasOver && now.Sub(u.state.Finished) > keepForRetry
	if now.After(until) || tooLateForRetry {
		return s.records.drop(job, all)
	}
	if !u.settled || time.Since(u.asked) >= recheckEvery {
		u.asked = time.Now()
		st, err := s.nextState(ctx, now, job, u)
		if err != nil {
			return err
		}
		isSameEnd := st.State.Ended() && st.Epoch == u.state.Epoch && st.Finished.Equal(u.state.Finished)
		if !isSameEnd {
			u.settled = false
		}
		u.state = st
		u.wasOver = isOver(st, now)
		if st.Removal != nil {
			return s.records.drop(job, all)
		}
	}
	if past := u.state.Schedule.Dropped; past.Before > 0 {
		if err := s.records.drop(job, past.Covers); err != nil {
			return err
		}
	}
	if isOver(u.state, now) {
		if err := s.records.drop(job, isInherited); err != nil {
			return err
		}
	}
	if !u.settled && u.state.State.Ended() {
		u.settled, err = s.dropSucceeded(ctx, job, u.state)
	}
	return err
}

// nextState returns the state of a job, given the last one. It believes a single coordinator, unless that newly shows
// the job as over without success. The job may have reopened elsewhere, and would then need the records.
func (s *Service) nextState(ctx context.Context, now time.Time, job protocol.CID, last *upkeep) (protocol.JobState, error) {
	st := s.cfg.StateFromOne(ctx, job)
	if st == nil {
		return s.cfg.JobState(ctx, job)
	}
	isKnownEnd := last.wasOver && st.Finished.Equal(last.state.Finished)
	if isOver(*st, now) && !isKnownEnd && !client.Succeeded(st) {
		return s.cfg.JobState(ctx, job)
	}
	return *st, nil
}

// dropSucceeded drops the records of an ended job's successful tasks, which stay so if it reopens. It reports
// whether that is done: a node can learn that a job is final before it knows all of its runs.
func (s *Service) dropSucceeded(ctx context.Context, job protocol.CID, st protocol.JobState) (done bool, err error) {
	// The state alone usually shows that all tasks have succeeded, or none.
	if client.Succeeded(&st) {
		err := s.records.drop(job, func(k protocol.Key) bool { return !isInherited(k) })
		return err == nil, err
	}
	mayLackRuns := st.State == protocol.StateFinal && st.CommandsDone < st.Parts
	if st.CommandsDone == st.Unwell && !mayLackRuns {
		return true, nil
	}

	succeeded := map[protocol.Key]bool{}
	for _, r := range s.cfg.Runs(ctx, st) {
		if r.Counts && r.Task.Stage == 0 {
			succeeded[r.Task] = r.Outcome().FailedItems == 0
		}
	}
	if err := s.records.drop(job, func(k protocol.Key) bool { return succeeded[k] }); err != nil {
		return false, err
	}
	return st.State != protocol.StateFinal || len(succeeded) >= st.Parts || s.cfg.Cluster.Clock.Now().Sub(st.Finished) > keepForRetry, nil
}

// redeliver replicates the records of a job whose delivery is outdated. It stops at the first failure.
func (s *Service) redeliver(ctx context.Context, job protocol.CID, st protocol.JobState, witnesses []peer.ID) error {
	copies := s.copiesToRestore(st.Region, witnesses, st.Wanted)
	for _, r := range s.records.of(job) {
		if !s.isOutdated(s.records.delivery(r), witnesses) {
			continue
		}
		if err := s.replicateIfHeld(ctx, r, witnesses, copies); err != nil {
			s.records.setDelivery(r, delivery{})
			return err
		}
		s.records.setDelivery(r, delivery{s.cfg.Cluster.ID(), witnesses})
	}
	return nil
}

// replicateIfHeld replicates a checkpoint whose content is on this node. Of any other it sends nothing, so that no
// witness gives up an older copy for a record that it cannot fetch.
func (s *Service) replicateIfHeld(ctx context.Context, r record, witnesses []peer.ID, copies int) error {
	local, err := s.cfg.Store.Complete(ctx, r.Root)
	if err != nil || !local {
		return err
	}
	return s.replicate(ctx, r, witnesses, r.copies(copies))
}
