package checkpoint

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// saveTimes holds when each live run on this node last saved a checkpoint. The times are only displayed:
// no record depends on a clock. It is safe for concurrent use.
type saveTimes struct {
	mu   sync.Mutex
	runs map[*publisher]time.Time
}

func (t *saveTimes) note(p *publisher, saved time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.runs == nil {
		t.runs = map[*publisher]time.Time{}
	}
	t.runs[p] = saved
}

// of returns the zero time if the run has saved no checkpoint.
func (t *saveTimes) of(p *publisher) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.runs[p]
}

func (t *saveTimes) forget(p *publisher) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.runs, p)
}

// age returns the value of findResponse.Age.
func (t *saveTimes) age(q findRequest) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, saved := range t.runs {
		if p.work.Job == q.Job && p.work.Task == q.Task {
			return max(time.Since(saved), time.Nanosecond)
		}
	}
	return 0
}

// SavedAt returns when a task's live run on one of the workers last saved a checkpoint, by this node's clock.
// It returns the zero time if no worker reports one. Those of earlier releases never do.
func (s *Service) SavedAt(ctx context.Context, job protocol.CID, k protocol.Key, workers []peer.ID) time.Time {
	for _, id := range workers {
		a, err := rpc.Ask(ctx, s.cfg.Cluster.Wire, id, findCall, &findRequest{job, k}, rpc.CallWait)
		if err == nil && a.Age > 0 {
			return time.Now().Add(-a.Age)
		}
	}
	return time.Time{}
}
