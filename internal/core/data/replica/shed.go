package replica

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// maxShedJobs bounds the jobs of which a node remembers that they have run out of space.
const maxShedJobs = 256

var errShed = cause.Mark(errors.New("the job needs this node's space for its tasks"), storage.ErrFull)

// Shedder gives up this node's spare copies for a job that has run out of space. It is safe for
// concurrent use.
//
// While a node asks for the other copies of a root, it promises no node that its own will last. Once it has
// found one, it denies having the root at all. Two nodes therefore never drop their copies on each other's
// word, and the only copy of a result is never taken for lost.
type Shedder struct {
	service *Service
	cluster *cluster.Cluster
	turn    lifetime.Turn // held throughout Shed

	mu       sync.Mutex
	doubtful map[protocol.CID]bool // the roots whose other copies are being asked for
	spare    map[protocol.CID]bool // the roots that are being deleted
	jobs     []protocol.CID        // that get no more standby copies here, the latest first
}

func (s *Shedder) denies(root protocol.CID, mustLast bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.spare[root] || mustLast && s.doubtful[root]
}

func (s *Shedder) hasShed(job protocol.CID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.jobs, job)
}

func (s *Shedder) begin(job protocol.CID, items []scheduler.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.jobs, job) {
		s.jobs = slices.Insert(s.jobs[:min(len(s.jobs), maxShedJobs-1)], 0, job)
	}
	s.doubtful = map[protocol.CID]bool{}
	for _, item := range items {
		s.doubtful[item.Root] = true
	}
}

// decide replaces the doubtful roots with the spare ones, which may be nil.
func (s *Shedder) decide(spare map[protocol.CID]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.doubtful, s.spare = nil, spare
}

// Shed gives up this node's copies of the items that list returns, as far as another node confirms its own. It ends the
// job's leases on those, and passes them to remove, which must delete them before it returns. The node then
// refuses standby copies for the job, which would only fill it again.
func (s *Shedder) Shed(ctx context.Context, job protocol.CID, list func() ([]scheduler.Item, error), remove func(map[protocol.CID]bool) error) error {
	release, err := s.turn.Take(ctx)
	if err != nil {
		return err
	}
	defer release()
	items, err := list() // only now, because the job may have ended meanwhile
	if err != nil {
		return err
	}
	s.begin(job, items)
	defer s.decide(nil)

	spare := map[protocol.CID]bool{}
	for _, id := range s.cluster.Others(s.cluster.Storing()) {
		var rest []scheduler.Item
		for i, confirmed := range s.confirm(ctx, id, job, items) {
			if !confirmed {
				rest = append(rest, items[i])
				continue
			}
			if err := s.service.Leases.endItem(job, items[i]); err != nil {
				return err
			}
			spare[items[i].Root] = true
		}
		items = rest
	}
	s.decide(spare)
	return remove(spare)
}

// confirm reports which of a job's items a node keeps. A result is kept by its receipt, and a piece by its
// lease. Other copies may be only a cache, so they are leased for the job.
func (s *Shedder) confirm(ctx context.Context, id peer.ID, job protocol.CID, items []scheduler.Item) []bool {
	held, err := s.service.Inventory(ctx, id, items)
	if err != nil {
		return make([]bool, len(items))
	}
	for i, item := range items {
		if held[i] && item.Job == "" && item.Owner == "" {
			lease := s.service.Asker(Placement{Until: item.Until, For: job})
			r, err := lease(ctx, scheduler.Ask{To: id, Question: scheduler.AskHeld, Roots: []protocol.CID{item.Root}})
			held[i] = err == nil && slices.Contains(r.Held, true)
		}
	}
	return held
}
