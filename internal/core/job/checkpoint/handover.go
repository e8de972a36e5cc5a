package checkpoint

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// pruneWait bounds Prune, because a coordinator that is out of reach must not delay a drain.
const pruneWait = 5 * time.Second

// Prune drops the records that no run or retry needs, without waiting for Run to notice them. For example, a drain
// has usually just waited for a script to succeed. The records of a job whose state is unknown stay.
func (s *Service) Prune(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pruneWait)
	defer cancel()
	deadlines := s.records.deadlines()
	fanout.Each(maxFetches, slices.Collect(maps.Keys(deadlines)), func(_ int, job protocol.CID) {
		if err := s.dropUnneeded(ctx, job, deadlines[job], &upkeep{}); err != nil {
			s.cfg.Logger.Debug("failed to prune checkpoints", "job", job, "error", err)
		}
	})
}

// IsCheckpoint reports whether a local root is the file set of a checkpoint, or of a rank's part of one.
func (s *Service) IsCheckpoint(ctx context.Context, root protocol.CID) bool {
	e, err := unixfs.NewFinder(s.cfg.Store, root).Find(ctx, doubtsName)
	return err == nil && e != nil
}

// HandOver sends the records of a draining node to the witnesses that remain, without waiting for Run to
// notice them. With makeCopies, they also fetch the content, which otherwise must be on other nodes already.
// It returns the number of jobs for which that has failed, and one of the errors.
func (s *Service) HandOver(ctx context.Context, makeCopies bool) (failed int, why error) {
	var jobs []protocol.CID
	for job, until := range s.records.deadlines() {
		if until.After(s.cfg.Cluster.Clock.Now()) {
			jobs = append(jobs, job)
		}
	}

	var mu sync.Mutex
	fanout.Each(maxFetches, jobs, func(_ int, job protocol.CID) {
		if err := s.handOverJob(ctx, job, makeCopies); err != nil {
			mu.Lock()
			defer mu.Unlock()
			failed++
			why = fmt.Errorf("handing over the checkpoints of job %s: %w", job, err)
		}
	})
	return failed, why
}

func (s *Service) handOverJob(ctx context.Context, job protocol.CID, makeCopies bool) error {
	m, err := s.cfg.Replicas.Manifest(ctx, job, s.cfg.Cluster.Sources(nil))
	if err != nil {
		return err
	}
	witnesses := s.cfg.Cluster.Others(s.witnesses(job, m.Region, m.Copies))
	copies := 0
	if makeCopies {
		copies = s.copiesToRestore(m.Region, witnesses, m.Copies)
	}
	for _, r := range s.records.of(job) {
		if err := s.replicateIfHeld(ctx, r, witnesses, copies); err != nil {
			return err
		}
	}
	return nil
}
