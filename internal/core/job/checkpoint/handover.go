package checkpoint

import (
	"context"
	"fmt"
	"sync"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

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
