// Package heirs keeps a node from repeating the jobs that others have finished while it was stopped (rule R30).
//
// A node that stops cleanly leaves its open jobs to its heirs: the eligible nodes that have them and are not stopping.
// When it starts again, it holds each of those jobs. It then decides nothing for the job and does not mention it to other
// nodes, until an eligible node that does not hold the job says what has become of it.
//
// For example, nodes a, b and c stop in that order, and c finishes a script in between. If a and b start first, both hold
// the script, and neither runs it. The last node to stop has no heirs, so the nodes never all wait for each other.
//
// Eligible are the stationary storing nodes, or the portable ones if there is no other. All methods are safe for
// concurrent use.
package heirs

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// askEvery is the least pause between two rounds of questions, unless the members change.
	askEvery = time.Second
	// askShare makes the pause so many times as long as the last round, which may have covered a million jobs.
	askShare = 4
	// maxExchanges bounds the ended jobs that one round fetches. The comparison of catalogs brings the others.
	maxExchanges = 256
)

// Jobs gives access to the jobs of a node; see engine.Engine.
type Jobs interface {
	// OpenJobs returns the open jobs of this region that the node has, loaded or not.
	OpenJobs(ctx context.Context) ([]protocol.CID, error)
	// Exchange loads a job, and starts to merge its ledger with a peer's.
	Exchange(ctx context.Context, job protocol.CID, with peer.ID)
	// HoldsChanged reports that Service.Of has changed for some jobs.
	HoldsChanged(ctx context.Context)
}

// Config holds the dependencies of a Service. Every field is required.
type Config struct {
	Cluster *cluster.Cluster
	Store   *storage.Store
	Jobs    Jobs
	Logger  *slog.Logger
}

// Service decides which jobs this node holds.
type Service struct {
	cfg      Config
	book     *book
	hasNamed atomic.Bool   // Name was called
	wake     chan struct{} // signals Run
}

// New reads the holds of the node's last stop. It starts nothing.
func New(cfg Config) (*Service, error) {
	b, err := openBook(cfg.Store)
	if err != nil {
		return nil, fmt.Errorf("reading which jobs other nodes have taken over: %w", err)
	}
	return &Service{cfg: cfg, book: b, wake: make(chan struct{}, 1)}, nil
}

// Of returns the heirs of a job that this node holds, or nil.
func (s *Service) Of(job protocol.CID) []peer.ID { return s.book.heirsOf(job) }

// Len returns the number of jobs that this node holds.
func (s *Service) Len() int { return s.book.len() }

// Name records the heirs of this node's open jobs. The node must be draining, and have handed its jobs over.
// A job without heirs keeps the hold that it has.
func (s *Service) Name(ctx context.Context) error {
	jobs, err := s.cfg.Jobs.OpenJobs(ctx)
	if err != nil {
		return err
	}
	s.hasNamed.Store(true)

	var heirs []peer.ID
	var inherited []protocol.CID
	for _, n := range s.ask(ctx, jobs) {
		heirs = append(heirs, n.from)
		inherited = slices.Concat(inherited, n.open, n.ended)
	}
	s.book.add(inherited, heirs)
	s.cfg.Jobs.HoldsChanged(ctx)
	lifetime.Signal(s.wake)
	return s.book.save()
}

// Heard ends the hold of a job whose records a peer has sent, if that peer is eligible. It reports whether it has.
func (s *Service) Heard(job protocol.CID, from peer.ID) bool {
	if s.Of(job) == nil || s.isStopping() || !slices.Contains(s.eligible(), from) {
		return false
	}
	s.Release(job)
	return true
}

// Release ends the hold of a job.
func (s *Service) Release(job protocol.CID) {
	s.book.remove([]protocol.CID{job})
	lifetime.Signal(s.wake)
}

// isStopping reports whether the holds are those for the node's next start. It may yet return to service.
func (s *Service) isStopping() bool { return s.hasNamed.Load() && s.cfg.Cluster.Leaving() }

func (s *Service) eligible() []peer.ID {
	stores := s.cfg.Cluster.Stores()
	if len(stores.Stationary) > 0 {
		return stores.Stationary
	}
	return stores.Portable
}

// Run asks for news of the held jobs until ctx is canceled. The node must have loaded the jobs on its disk.
func (s *Service) Run(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		changed := s.cfg.Cluster.Changed()
		if s.Len() > 0 && !s.isStopping() {
			s.review(ctx)
		}
		err := s.book.save()
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Debug("failed to record the end of holds", "error", err)
		}
		if s.Len() == 0 && err == nil {
			lifetime.Await(ctx, s.wake)
			continue
		}

		lifetime.Sleep(ctx, lifetime.RestFor(askShare, time.Since(began)))
		pause, cancel := context.WithTimeout(ctx, askEvery)
		lifetime.Await(pause, changed)
		cancel()
	}
}

// review ends the holds that have lost their reason, and fetches the ends that other nodes know of.
func (s *Service) review(ctx context.Context) {
	open, err := s.cfg.Jobs.OpenJobs(ctx)
	if err != nil {
		return
	}
	slices.Sort(open)

	var held, free []protocol.CID
	for h, jobs := range s.book.byHandover() {
		mayReturn := slices.ContainsFunc(h.heirs, s.isMember)
		for _, job := range jobs {
			if _, isOpen := slices.BinarySearch(open, job); isOpen && mayReturn {
				held = append(held, job)
			} else {
				free = append(free, job)
			}
		}
	}

	hasEnded := map[protocol.CID]bool{}
	all := s.ask(ctx, held)
	for _, n := range all {
		for _, job := range n.ended {
			if !hasEnded[job] && len(hasEnded) < maxExchanges {
				s.cfg.Jobs.Exchange(ctx, job, n.from)
			}
			hasEnded[job] = true
		}
	}
	for _, n := range all {
		free = append(free, slices.DeleteFunc(n.open, func(job protocol.CID) bool { return hasEnded[job] })...)
	}

	if len(free) > 0 && !s.isStopping() {
		s.book.remove(free)
		s.cfg.Jobs.HoldsChanged(ctx)
	}
}

func (s *Service) isMember(id peer.ID) bool {
	isRemoved, _ := s.cfg.Cluster.Revoked(id)
	return !isRemoved
}

// news is what one node knows of some jobs. It leaves out the jobs that the node holds.
type news struct {
	from        peer.ID
	open, ended []protocol.CID
}

// ask returns the news of the eligible nodes that have one of some jobs, and are not stopping.
func (s *Service) ask(ctx context.Context, jobs []protocol.CID) []news {
	live := s.cfg.Cluster.Others(s.cfg.Cluster.Storing())
	asked := slices.DeleteFunc(s.eligible(), func(id peer.ID) bool { return !slices.Contains(live, id) })
	all := make([]news, len(asked))
	fanout.Each(len(asked), asked, func(i int, id peer.ID) { all[i] = s.askNode(ctx, id, jobs) })
	return slices.DeleteFunc(all, func(n news) bool { return len(n.open)+len(n.ended) == 0 })
}

func (s *Service) askNode(ctx context.Context, id peer.ID, jobs []protocol.CID) news {
	n := news{from: id}
	for some := range slices.Chunk(jobs, protocol.MaxEndedJobs) {
		q := &protocol.JobRef{Job: some[0], Ended: &protocol.EndedJobs{}}
		for _, job := range some {
			q.Ended.Jobs = append(q.Ended.Jobs, protocol.JobVersion{Job: job}) // the version of an open job is zero
		}
		a, err := rpc.Ask(ctx, s.cfg.Cluster.Wire, id, protocol.StatusCall, q, rpc.CallWait)
		if err != nil || a.Compared == nil {
			break
		}
		if a.Draining {
			return news{}
		}

		slices.Sort(a.Compared.Unknown)
		slices.Sort(a.Compared.Different)
		for _, job := range some {
			_, isUnknown := slices.BinarySearch(a.Compared.Unknown, job)
			_, hasEnded := slices.BinarySearch(a.Compared.Different, job)
			if hasEnded {
				n.ended = append(n.ended, job)
			} else if !isUnknown {
				n.open = append(n.open, job)
			}
		}
	}
	return n
}
