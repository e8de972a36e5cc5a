package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// PinLease is how long a node keeps content that was placed for a pin that it does not store.
	// Garbage collection renews the lease for as long as the pin needs the copy.
	PinLease = time.Hour
	// defaultLease applies to copies that come without a time, such as those of another region.
	defaultLease = 7 * 24 * time.Hour
)

// Prefixes of the names of leases in the store. The root's CID follows.
const (
	PinLeasePrefix   = "pin/"
	HeldLeasePrefix  = "held/"
	BlockLeasePrefix = "alone/"
)

// Prefixes of the names of leases that belong to a job. The job's ID and a slash follow, so that jobs
// which share content each have a lease on it.
const (
	JobLeasePrefix        = "job/"
	ReportLeasePrefix     = "report/" // of a script's output during a restart
	CheckpointLeasePrefix = "checkpoint/"
)

func jobLeases(job protocol.CID) string { return JobLeasePrefix + job.String() + "/" }

// JobOfLease returns the job to which a lease belongs, if there is one.
func JobOfLease(name string) (job protocol.CID, ok bool) {
	kind, rest, _ := strings.Cut(name, "/")
	switch kind + "/" {
	case JobLeasePrefix, CheckpointLeasePrefix, ReportLeasePrefix:
		text, _, _ := strings.Cut(rest, "/")
		job, err := protocol.ParseCID(text)
		return job, err == nil
	}
	return "", false
}

// Leases keeps the copies that were placed on this node until their pin or their job no longer needs
// them. It sends no messages, and is safe for concurrent use.
//
// The name of a lease includes its owner, so ending the leases of one job or pin leaves those of others
// on the same content. A review never ends a lease that was taken while it ran.
type Leases struct {
	cluster   *cluster.Cluster
	store     *storage.Store
	segments  *Segments
	pinLeases pinLeases
}

// Jobs returns the jobs for which other nodes have placed content here; see Placement.For.
func (s *Leases) Jobs() (jobs []protocol.CID, err error) {
	last := ""
	err = s.store.Leases(func(l storage.Lease) error {
		rest, ofJob := strings.CutPrefix(l.Name, JobLeasePrefix)
		if text, _, _ := strings.Cut(rest, "/"); ofJob && text != last { // the leases of a job are adjacent
			last = text
			if job, err := protocol.ParseCID(text); err == nil {
				jobs = append(jobs, job)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = s.segments.Each(func(item scheduler.Item) {
		if ForJob(item) && !slices.Contains(jobs, item.Owner) {
			jobs = append(jobs, item.Owner)
		}
	})
	return jobs, err
}

// JobsByRoot returns the jobs for which each whole DAG is leased here.
func (s *Leases) JobsByRoot() (map[protocol.CID][]protocol.CID, error) {
	jobs := map[protocol.CID][]protocol.CID{}
	err := s.store.LeasesUnder(JobLeasePrefix, func(l storage.Lease) error {
		text, _, _ := strings.Cut(strings.TrimPrefix(l.Name, JobLeasePrefix), "/")
		if job, err := protocol.ParseCID(text); err == nil {
			for _, root := range l.Roots {
				jobs[root] = append(jobs[root], job)
			}
		}
		return nil
	})
	return jobs, err
}

// OfJobsAlone returns the jobs of each whole DAG whose leases all belong to jobs, including those of checkpoints.
func (s *Leases) OfJobsAlone() (map[protocol.CID][]protocol.CID, error) {
	jobs, hasOtherLease := map[protocol.CID][]protocol.CID{}, map[protocol.CID]bool{}
	err := s.store.Leases(func(l storage.Lease) error {
		job, ofJob := JobOfLease(l.Name)
		for _, root := range l.Roots {
			if ofJob {
				jobs[root] = append(jobs[root], job)
			} else {
				hasOtherLease[root] = true
			}
		}
		return nil
	})
	maps.DeleteFunc(jobs, func(root protocol.CID, _ []protocol.CID) bool { return hasOtherLease[root] })
	for root, all := range jobs { // a job may have several leases on a root
		jobs[root] = slices.Compact(slices.Sorted(slices.Values(all)))
	}
	return jobs, err
}

// endItem ends a job's lease on one item. A result has none.
func (s *Leases) endItem(job protocol.CID, item scheduler.Item) error {
	switch {
	case item.Owner != "":
		items := []scheduler.Item{item}
		return s.segments.Drop(items, func() []scheduler.Item { return items })
	case item.Job == "":
		return s.store.Unlease(jobLeases(job) + HeldLeasePrefix + item.Root.String())
	}
	return nil
}

// OfJob returns the DAGs and segments that this node has leased for a job.
func (s *Leases) OfJob(job protocol.CID) (items []scheduler.Item, err error) {
	err = s.store.LeasesUnder(jobLeases(job)+HeldLeasePrefix, func(l storage.Lease) error {
		for _, root := range l.Roots {
			items = append(items, scheduler.Item{Root: root, Until: l.Until})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = s.segments.Each(func(item scheduler.Item) {
		if item.Owner == job && item.Kind == scheduler.ItemDAG {
			items = append(items, item)
		}
	})
	return items, err
}

// EndJob ends the leases on the content that was placed here for a job.
func (s *Leases) EndJob(job protocol.CID) error {
	return errors.Join(s.store.UnleasePrefix(jobLeases(job)), s.segments.Renew(job, time.Time{}))
}

// PinEnd returns the end of a new lease for pinned content. It is rounded so that repeated
// placements seldom rewrite a lease.
func (s *Leases) PinEnd() time.Time {
	return s.cluster.Clock.Now().Add(PinLease).Truncate(PinLease / 6)
}

// TakeForPin keeps a local DAG for PinLease.
func (s *Leases) TakeForPin(root protocol.CID) error {
	s.pinLeases.taken(root)
	return s.store.Lease(PinLeasePrefix+root.String(), []protocol.CID{root}, nil, s.cluster.Clock.Now().Add(PinLease))
}

// EndPin ends the lease of TakeForPin. Any remaining pin keeps the DAG without it.
func (s *Leases) EndPin(root protocol.CID) error {
	return s.store.Unlease(PinLeasePrefix + root.String())
}

// EndHeld ends the leases that belong to no pin and no job.
func (s *Leases) EndHeld() error {
	return errors.Join(s.store.UnleasePrefix(HeldLeasePrefix), s.store.UnleasePrefix(BlockLeasePrefix))
}

// pinLeases records the roots that are leased during a review.
type pinLeases struct {
	reviewing lifetime.Turn // held throughout ReviewPins

	mu      sync.Mutex
	renewed map[protocol.CID]bool // nil between reviews
}

// taken must be called before the roots are leased.
func (p *pinLeases) taken(roots ...protocol.CID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, root := range roots {
		if p.renewed != nil {
			p.renewed[root] = true
		}
	}
}

// ReviewPins ends the leases on the roots that unneeded returns, except those that were taken again
// while it ran. It thus never acts on what was true before a write.
func (s *Leases) ReviewPins(ctx context.Context, unneeded func() []protocol.CID) error {
	p := &s.pinLeases
	release, err := p.reviewing.Take(ctx)
	if err != nil {
		return err
	}
	defer release()
	p.mu.Lock()
	p.renewed = map[protocol.CID]bool{}
	p.mu.Unlock()

	roots := unneeded()

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, root := range roots {
		if err == nil && !p.renewed[root] {
			err = s.EndPin(root)
		}
	}
	p.renewed = nil
	return err
}

// take keeps the copies that another node placed here. Until is a Unix time, or 0 for the default.
// The job may be empty.
func (s *Leases) take(roots, blocks []protocol.CID, until int64, job protocol.CID) error {
	now := s.cluster.Clock.Now()
	end := time.Unix(min(until, now.Add(protocol.MaxLife).Unix()), 0)
	prefix, blockPrefix := HeldLeasePrefix, BlockLeasePrefix
	if until == 0 {
		end = now.Add(defaultLease)
	}
	switch {
	case job.Defined():
		prefix, blockPrefix = jobLeases(job)+prefix, jobLeases(job)+blockPrefix
	case end.Before(now.Add(PinLease + time.Minute)):
		prefix = PinLeasePrefix
		s.pinLeases.taken(roots...)
	}
	var leases []storage.Lease
	for _, c := range roots {
		leases = append(leases, storage.Lease{Name: prefix + c.String(), Roots: []protocol.CID{c}, Until: end})
	}
	for _, c := range blocks {
		leases = append(leases, storage.Lease{Name: blockPrefix + c.String(), Alone: []protocol.CID{c}, Until: end})
	}
	return s.store.LeaseAll(leases)
}
