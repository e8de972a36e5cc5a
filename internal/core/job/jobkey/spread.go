package jobkey

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/scheduler"
)

// Mark returns a coordinator's view of a job's nodes, in which the live ones that have not confirmed the job's key
// have LacksKey set. It does not block, and does not change the given slice. The receiver may be nil unless the job's
// variables follow it.
func (s *Service) Mark(plan *scheduler.Plan, nodes []scheduler.Node) []scheduler.Node {
	m := plan.Manifest
	if !m.Secrets.KeyFollows() {
		return nodes
	}

	s.hasJobs.Store(true)
	marked := slices.Clone(nodes)
	for i := range marked {
		n := &marked[i]
		if n.Offline || n.NoWork || secret.IsSealedTo(m, n.ID) {
			continue
		}
		e, wasAsked := s.known.get(plan.Job, n.ID)
		n.LacksKey = !e.hasKey
		if !wasAsked && isWorker(n, m) {
			s.wakeUp()
		}
	}
	return marked
}

// IsSpreading reports whether a node that could run a job has yet to confirm its key. The receiver may be nil as for Mark.
func (s *Service) IsSpreading(plan *scheduler.Plan, nodes []scheduler.Node) bool {
	awaitsKey := func(n scheduler.Node) bool { return n.LacksKey && isWorker(&n, plan.Manifest) }
	return slices.ContainsFunc(s.Mark(plan, nodes), awaitsKey)
}

// delivery is a request that is due.
type delivery struct {
	to      scheduler.Node
	request obtainRequest
}

// spread sends the requests that are due, in the background. Each node gets one at a time.
func (s *Service) spread(ctx context.Context) {
	jobs := s.Coordinators.FollowedJobs(ctx)
	s.known.setJobs(jobs)
	if len(jobs) > 0 {
		s.hasJobs.Store(true)
	}

	remote := sync.OnceValue(func() []scheduler.Node { return RemoteNodes(ctx, s.cfg.Cluster) })
	due := map[peer.ID][]delivery{}
	for _, j := range jobs {
		if !s.hasOwnWorker(j) && MayBorrow(j.Manifest) { // other regions may have its only holders, and their successors
			j.Nodes = withLive(j.Nodes, remote())
		}
		for _, d := range s.deliveries(time.Now(), j) {
			due[d.to.ID] = append(due[d.to.ID], d)
		}
	}

	for id, deliveries := range due {
		if _, busy := s.asking.LoadOrStore(id, true); busy {
			continue
		}
		s.cfg.Group.Run(func(ctx context.Context) {
			defer s.wakeUp() // the node may be a new holder, or have more requests waiting
			defer s.asking.Delete(id)
			s.deliver(ctx, deliveries)
		})
	}
}

// withLive returns nodes, followed by the live ones among more that it lacks.
func withLive(nodes, more []scheduler.Node) []scheduler.Node {
	all := slices.Clone(nodes)
	for _, n := range more {
		isListed := slices.ContainsFunc(nodes, func(listed scheduler.Node) bool { return listed.ID == n.ID })
		if !n.Offline && !isListed {
			all = append(all, n)
		}
	}
	return all
}

// isHolder reports whether a node is known to have a job's key.
func (s *Service) isHolder(j Job, n *scheduler.Node) bool {
	if secret.IsSealedTo(j.Manifest, n.ID) {
		return true
	}
	e, _ := s.known.get(j.ID, n.ID)
	return e.hasKey
}

// hasOwnWorker reports whether a job's own region has a worker in service that holds its key.
func (s *Service) hasOwnWorker(j Job) bool {
	return slices.ContainsFunc(j.Nodes, func(n scheduler.Node) bool {
		servesHere := !n.Guest && !n.Draining
		return servesHere && s.isHolder(j, &n) && isWorker(&n, j.Manifest)
	})
}

// deliveries returns the requests that are due for a job.
//
// Each live node that meets the requirements and is no recipient is asked once for each boot. That includes
// borrowed workers, and all regions while the job's own has no worker with the key. A node that lacks the key
// is asked again only while a holder is live. Tasks are offered to every node that has confirmed the key, but
// only recipients steal them.
func (s *Service) deliveries(now time.Time, j Job) (due []delivery) {
	var holders []peer.ID
	for i := range j.Nodes {
		if n := &j.Nodes[i]; s.isHolder(j, n) {
			holders = append(holders, n.ID)
		}
	}
	for i := range j.Nodes {
		n := &j.Nodes[i]
		if secret.IsSealedTo(j.Manifest, n.ID) {
			continue
		}
		e, _ := s.known.get(j.ID, n.ID)
		if e.isDue(now, n, len(holders) > 0) && isWorker(n, j.Manifest) {
			due = append(due, delivery{to: *n, request: s.requestFor(j, holders)})
		}
	}
	return due
}

// requestFor returns a request that names a few of a job's holders. They are random, so that a retry asks others.
func (s *Service) requestFor(j Job, holders []peer.ID) obtainRequest {
	c := s.cfg.Cluster
	q := obtainRequest{Job: j.ID, Region: c.Home(j.Manifest)}
	for _, i := range rand.Perm(len(holders))[:min(len(holders), maxHolders)] {
		h := holder{ID: holders[i], Region: c.Region()}
		if c.IsRemote(h.ID) {
			h.Region = c.RegionOf(h.ID)
		}
		q.Holders = append(q.Holders, h)
	}
	return q
}

// deliver sends requests to one node, and tells the coordinators of each key that it confirms. Once the node has not
// responded, the remaining requests fail too.
func (s *Service) deliver(ctx context.Context, deliveries []delivery) {
	isSilent := false
	for _, d := range deliveries {
		job := d.request.Job
		if isSilent {
			s.known.record(time.Now(), job, &d.to, nil)
			continue
		}

		a, err := rpc.Ask(ctx, s.cfg.Cluster.Wire, d.to.ID, obtainCall, &d.request, obtainWait)
		isSilent = err != nil && !errors.As(err, new(rpc.RemoteError))
		if err != nil || !a.HasKey && len(d.request.Holders) > 0 {
			s.cfg.Logger.Info("a node did not get the key of a job's variables", "job", job, "peer", d.to.ID, "error", err)
			s.known.record(time.Now(), job, &d.to, nil)
			continue
		}
		s.known.record(time.Now(), job, &d.to, a)
		if a.HasKey {
			s.Coordinators.SyncLedger(ctx, job)
		}
	}
}
