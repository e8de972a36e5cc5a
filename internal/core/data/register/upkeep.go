package register

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// sweepInterval is how often the records are compared with the membership, which needs no RPC.
	sweepInterval = 2 * time.Second
	// A record whose situation is unchanged gets an upkeep at each checkInterval.
	checkInterval = 10 * time.Minute
	// tombstoneLife is how long a register that had moved is reported as deleted. It is unreachable
	// afterward, unless its first replicas still respond.
	tombstoneLife = 30 * 24 * time.Hour
	// handOverAttempts bounds the upkeeps of a register in one HandOver. Another node's move may win.
	handOverAttempts = 3
)

// upkeepBackoff replaces checkInterval after an upkeep has failed.
var upkeepBackoff = backoff.Policy{First: sweepInterval, Max: time.Minute}

// situation is all that makes an upkeep necessary, as far as this node can tell without an RPC.
type situation struct {
	epoch     uint64
	role      consensus.Role
	sealed    bool
	standings [protocol.DefaultCopies]consensus.Standing
	online    [protocol.DefaultCopies]bool
	hasSpare  bool
}

func situationOf(r consensus.Record, v consensus.View, alive []peer.ID) situation {
	s := situation{epoch: r.Config.Epoch, role: r.Role, sealed: r.Next() != nil}
	for i, node := range r.Config.Nodes() {
		s.standings[i] = v.Standings[node]
		s.online[i] = slices.Contains(alive, node)
	}
	s.hasSpare = slices.ContainsFunc(v.Storing, func(id peer.ID) bool { return !r.Config.Has(id) })
	return s
}

// schedule says when a record gets its next upkeep, unless its situation changes first.
type schedule struct {
	token      string
	situation  situation
	due        time.Time
	retryDelay time.Duration
}

// Run replaces replicas, completes interrupted moves and drops obsolete records, until ctx is canceled.
func (s *Service) Run(ctx context.Context) {
	if !lifetime.Await(ctx, s.cluster.Ready()) {
		return
	}
	var schedules map[string]*schedule
	for lifetime.Sleep(ctx, sweepInterval) {
		schedules = s.sweep(ctx, schedules)
	}
}

// sweep runs the upkeeps that are due, and returns the new schedules.
func (s *Service) sweep(ctx context.Context, before map[string]*schedule) map[string]*schedule {
	records := s.records.list()
	if len(records) == 0 {
		return nil
	}
	now, view, alive := time.Now(), s.view(records), s.cluster.Alive()
	schedules := map[string]*schedule{}
	var due []*schedule
	for token, r := range records {
		if r.Role == consensus.Tombstone && now.Sub(r.DeletedAt) < tombstoneLife {
			continue
		}
		plan, current := before[token], situationOf(r, view, alive)
		if plan == nil || plan.situation != current {
			plan = &schedule{token: token, situation: current}
		}
		schedules[token] = plan
		if !now.Before(plan.due) {
			due = append(due, plan)
		}
	}
	fanout.Each(maxParallel, due, func(_ int, plan *schedule) {
		pause := checkInterval
		if err := s.upkeep(ctx, plan.token, view); err != nil {
			s.logger.Debug("failed to check the replicas of a register", "error", err)
			plan.retryDelay = upkeepBackoff.Next(plan.retryDelay)
			pause = plan.retryDelay
		}
		plan.due = time.Now().Add(pause)
	})
	return schedules
}

// upkeep runs one Upkeep. A record that does not know its replicas yet is left to the others.
func (s *Service) upkeep(ctx context.Context, token string, view consensus.View) error {
	record, err := s.records.load(ctx, token)
	if record == nil || len(record.Config.Replicas) == 0 {
		return err
	}
	u := consensus.NewUpkeep(s.network.env(token), record, view)
	if err := s.network.drive(ctx, u, callWait); err != nil {
		return err
	}
	if c := u.Config(); c.Epoch > record.Config.Epoch {
		s.logger.Info("a register has new replicas", "epoch", c.Epoch, "replicas", c.Nodes())
	}
	return u.Err()
}

// view returns the standing of the records' replicas. A draining node counts as staying, because a
// node also drains before an orderly stop, and stopping a mesh must not shrink every register to one
// node. A node that leaves permanently calls HandOver.
func (s *Service) view(records map[string]consensus.Record) consensus.View {
	v := consensus.View{Standings: map[peer.ID]consensus.Standing{}, Storing: s.cluster.Storing()}
	alive := s.cluster.Alive()
	var offline []peer.ID
	for _, r := range records {
		for _, node := range r.Config.Nodes() {
			switch {
			case !s.cluster.HasRole(node, protocol.RoleStore):
				v.Standings[node] = consensus.Leaving
			case !slices.Contains(alive, node):
				offline = append(offline, node)
			}
		}
	}
	for _, node := range s.absences.overdue(time.Now(), offline, s.scale(scheduler.RepairGrace)) {
		v.Standings[node] = consensus.Overdue
	}
	return v
}

// absences holds when this node first saw each offline replica so. Time in which this node was itself
// stopped does not count, so nothing moves while a whole mesh starts again.
type absences struct {
	mu    sync.Mutex
	since map[peer.ID]time.Time
}

// overdue records the nodes that are offline now, and returns those that have been for the grace period.
func (a *absences) overdue(now time.Time, offline []peer.ID, grace time.Duration) (overdue []peer.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.since
	a.since = map[peer.ID]time.Time{}
	for _, node := range offline {
		since, known := before[node]
		if !known {
			since = now
		}
		a.since[node] = since
		if now.Sub(since) >= grace {
			overdue = append(overdue, node)
		}
	}
	return overdue
}

// HandOver moves the replicas of this draining node to others. It returns the number of registers that
// still lack a majority without this node, and the reason for one of them.
func (s *Service) HandOver(ctx context.Context) (stranded int, why error) {
	tokens := slices.Sorted(maps.Keys(s.records.list()))
	failures := make([]error, len(tokens))
	fanout.Each(maxParallel, tokens, func(i int, token string) { failures[i] = s.handOver(ctx, token) })
	records := s.records.list()
	for i, token := range tokens {
		if s.isNeeded(records[token]) {
			why = cmp.Or(why, failures[i])
		}
	}
	return s.Dependent(), why
}

// Dependent counts the registers that would lack a majority without this node.
func (s *Service) Dependent() (count int) {
	for _, r := range s.records.list() {
		if s.isNeeded(r) {
			count++
		}
	}
	return count
}

func (s *Service) handOver(ctx context.Context, token string) (err error) {
	for range handOverAttempts {
		records := s.records.list()
		r := records[token]
		if r.Role == consensus.Tombstone || !r.Config.Has(s.cluster.ID()) {
			return nil
		}
		view := s.view(records)
		for _, node := range r.Config.Nodes() {
			if s.cluster.Draining(node) {
				view.Standings[node] = consensus.Leaving
			}
		}
		err = s.upkeep(ctx, token, view)
		mayPass := errors.Is(err, api.ErrUnreachable) || errors.Is(err, api.ErrMaybe)
		if err != nil && (!mayPass || !lifetime.Sleep(ctx, time.Second)) {
			return err
		}
	}
	return err
}

// isNeeded reports whether a register lacks a majority without this node and the others that drain. A
// record that holds a seal is needed in any case, because the next epoch may not have the value yet.
func (s *Service) isNeeded(r consensus.Record) bool {
	if r.Role == consensus.Tombstone || !r.Config.Has(s.cluster.ID()) {
		return false
	}
	staying := slices.DeleteFunc(s.cluster.Others(s.cluster.Storing()), func(id peer.ID) bool { return !r.Config.Has(id) })
	return r.Next() != nil || !r.Config.IsMajority(len(staying))
}
