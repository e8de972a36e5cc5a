package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

const (
	// recheckAfter is how long after a node has joined the ends that it may have voided are compared again.
	recheckAfter = 15 * time.Second
	// maxRanked bounds the jobs whose coordinators one call of Due computes. Each hashes all members.
	maxRanked = 1024
)

// compareBackoff spaces the repetitions of a comparison that did not agree.
var compareBackoff = backoff.Policy{First: time.Second, Max: 30 * time.Minute}

// Reconciler schedules anti-entropy for ended jobs. A node compares its version of a job with each of
// the job's coordinators until they agree. It compares again only when its version changes or a node
// becomes a coordinator, so jobs cost nothing while neither happens. An end that a returning node may void is
// also compared once after each return.
//
// Deprecated: A Reconciler takes memory for each job, so nodes compare digests of many jobs instead.
type Reconciler struct {
	self      peer.ID
	members   []peer.ID
	portables Portables // those that rank last
	joined    bool      // a node has joined since the last call of Due
	jobs      map[protocol.CID]*endedJob
	unranked  []protocol.CID        // the jobs whose coordinators may have changed
	pending   map[protocol.CID]bool // the jobs that may have a comparison left
	soonest   time.Time             // no comparison is due before then
}

type endedJob struct {
	version  protocol.Digest
	copies   int
	unranked bool
	voidable bool
	peers    []comparison // one for each other coordinator
}

type comparison struct {
	with   peer.ID
	agreed bool
	next   time.Time
	wait   time.Duration
}

// NewReconciler returns the Reconciler of node self, without any jobs.
func NewReconciler(self peer.ID) *Reconciler {
	return &Reconciler{self: self, jobs: map[protocol.CID]*endedJob{}, pending: map[protocol.CID]bool{}}
}

// Set records this node's version of an ended job that has the given number of coordinators; see
// [Ending.Version].
func (r *Reconciler) Set(job protocol.CID, copies int, version protocol.Digest) {
	j := r.jobs[job]
	if j == nil {
		j = &endedJob{copies: copies}
		r.jobs[job] = j
	} else if j.version == version {
		return
	}
	j.version, j.peers = version, nil
	r.rankLater(job)
}

// SetVoidable records whether the version that was set for a job may become void; see protocol.Fact.Voidable.
func (r *Reconciler) SetVoidable(job protocol.CID, voidable bool) {
	if j := r.jobs[job]; j != nil {
		j.voidable = voidable
	}
}

// Version returns the version that was set for a job.
func (r *Reconciler) Version(job protocol.CID) (version protocol.Digest, known bool) {
	if j := r.jobs[job]; j != nil {
		return j.version, true
	}
	return version, false
}

// Forget removes a job.
func (r *Reconciler) Forget(job protocol.CID) {
	delete(r.jobs, job)
	delete(r.pending, job)
}

// SetMembers sets the live nodes that may be coordinators.
func (r *Reconciler) SetMembers(ids []peer.ID) {
	if ids = slices.Sorted(slices.Values(ids)); slices.Equal(ids, r.members) {
		return
	}
	if len(lists.Without(ids, r.members...)) > 0 {
		r.joined = true
	}
	r.members = ids
	r.rankAllLater()
}

// SetPortables sets the nodes that rank last as coordinators.
func (r *Reconciler) SetPortables(p Portables) {
	if !maps.Equal(p, r.portables) {
		r.portables = p
		r.rankAllLater()
	}
}

// recheck makes the voidable ends due again, a while after a node has joined.
func (r *Reconciler) recheck(now time.Time) {
	for job, j := range r.jobs {
		if !j.voidable {
			continue
		}
		for i := range j.peers {
			if c := &j.peers[i]; c.agreed {
				*c = comparison{with: c.with, next: now.Add(recheckAfter)}
			}
		}
		r.pending[job] = true
		r.soonest = time.Time{}
	}
}

func (r *Reconciler) rankAllLater() {
	for _, job := range slices.Sorted(maps.Keys(r.jobs)) {
		r.rankLater(job)
	}
}

func (r *Reconciler) rankLater(job protocol.CID) {
	if j := r.jobs[job]; !j.unranked {
		j.unranked = true
		r.unranked = append(r.unranked, job)
	}
}

// rank updates a job's coordinators, and keeps the comparisons with those that remain.
func (r *Reconciler) rank(job protocol.CID, j *endedJob) {
	before := j.peers
	j.unranked, j.peers = false, nil
	for _, id := range r.portables.Stewards(job, j.copies, r.members) {
		if at := slices.IndexFunc(before, func(c comparison) bool { return c.with == id }); at >= 0 {
			j.peers = append(j.peers, before[at])
		} else if id != r.self {
			j.peers = append(j.peers, comparison{with: id})
			r.pending[job], r.soonest = true, time.Time{}
		}
	}
}

// Due returns the versions to compare now, by peer. Each is returned again later, unless the caller
// passes it to Agreed.
func (r *Reconciler) Due(now time.Time) map[peer.ID][]protocol.JobVersion {
	if r.joined {
		r.joined = false
		r.recheck(now)
	}
	batch := lists.First(maxRanked, r.unranked)
	r.unranked = r.unranked[len(batch):]
	for _, job := range batch {
		if j := r.jobs[job]; j != nil {
			r.rank(job, j)
		}
	}
	if len(r.pending) == 0 || now.Before(r.soonest) {
		return nil
	}
	due := map[peer.ID][]protocol.JobVersion{}
	r.soonest = now.Add(compareBackoff.Max)
	for _, job := range slices.Sorted(maps.Keys(r.pending)) {
		j := r.jobs[job]
		delete(r.pending, job)
		for i := range j.peers {
			c := &j.peers[i]
			if c.agreed {
				continue
			}
			if !now.Before(c.next) && len(due[c.with]) < protocol.MaxEndedJobs {
				due[c.with] = append(due[c.with], protocol.JobVersion{Job: job, Digest: j.version})
				c.wait = compareBackoff.Next(c.wait)
				c.next = now.Add(c.wait)
			}
			r.pending[job] = true
			if c.next.Before(r.soonest) {
				r.soonest = c.next
			}
		}
	}
	return due
}

// Agreed records that a peer has the given version of a job.
func (r *Reconciler) Agreed(with peer.ID, v protocol.JobVersion) {
	if j := r.jobs[v.Job]; j != nil && j.version == v.Digest {
		for i := range j.peers {
			j.peers[i].agreed = j.peers[i].agreed || j.peers[i].with == with
		}
	}
}
