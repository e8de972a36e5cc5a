package batch

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// outputPoll is how often a node that runs scripts of the job is asked for their output, and
	// idlePoll how often one is that runs none or does not respond.
	outputPoll = 200 * time.Millisecond
	idlePoll   = time.Second
)

// FollowOutput calls each with the live output of a job's scripts, one call at a time, until the job
// ends.
func (s *Service) FollowOutput(ctx context.Context, id protocol.CID, each func(api.OutputChunk) error) error {
	tracker := s.Jobs.Track(id)
	if err := tracker.Find(ctx); err != nil {
		return err
	}
	j, err := s.openAs(ctx, tracker.State)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var pollers sync.WaitGroup
	defer pollers.Wait()
	defer cancel(nil)
	var mu sync.Mutex // serializes each
	polled := map[peer.ID]bool{}
	deliver := func(c api.OutputChunk) {
		mu.Lock()
		defer mu.Unlock()
		if err := each(c); err != nil {
			cancel(err)
		}
	}
	for !tracker.State.State.Ended() {
		for _, worker := range s.Cluster.Witnesses(j.state.Region, id) {
			if !polled[worker] {
				polled[worker] = true
				pollers.Go(func() { s.pollOutput(ctx, j, worker, deliver) })
			}
		}
		if !lifetime.Sleep(ctx, idlePoll) {
			return context.Cause(ctx)
		}
		if err := tracker.Refresh(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pollOutput delivers the output of the job's scripts on one node until ctx is canceled.
func (s *Service) pollOutput(ctx context.Context, j *job, worker peer.ID, deliver func(api.OutputChunk)) {
	q := &livelog.Request{Job: j.state.Job}
	for pause := time.Duration(0); lifetime.Sleep(ctx, pause); {
		pause = idlePoll
		a, err := rpc.Ask(ctx, s.Cluster.Wire, worker, livelog.OutputCall, q, rpc.CallWait)
		if err != nil {
			continue
		}
		q = &livelog.Request{Job: j.state.Job}
		for _, c := range a.Chunks {
			q.Cursors = append(q.Cursors, livelog.Cursor{Run: c.Run, Offset: c.Offset + int64(len(c.Text))})
			pause = min(pause, outputPoll)
			if len(c.Text) == 0 || c.Task.Stage != 0 || !ledger.HasTask(j.manifest, c.Task) {
				continue
			}
			deliver(api.OutputChunk{Index: c.Task.Index, Worker: worker.String(), Run: c.Run, Offset: c.Offset, Data: c.Text})
			if a.More {
				pause = 0
			}
		}
	}
}
