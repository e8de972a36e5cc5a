package jobkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// parallelJobs bounds the jobs that a drain hands over at once.
	parallelJobs = 8
	// maxListed bounds the blocked jobs that it names.
	maxListed = 16
)

// handover is one run of Service.HandOver.
type handover struct {
	*Service
	local, remote func() []scheduler.Node // each asks the nodes only once
	silent        sync.Map                // peer.ID -> true for the nodes that have not responded
}

// HandOver makes sure that enough other live nodes have the keys of the open jobs that this node could run. It does not
// rely on the jobs' coordinators, which may be of an earlier release. It returns the jobs for which that is impossible,
// such as those with secrets that only this node can decrypt, or nil. It also fails if it may have missed a job.
func (s *Service) HandOver(ctx context.Context) (*api.BlockedJobs, error) {
	c := s.cfg.Cluster
	open, err := s.cfg.OpenJobs(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the open jobs: %w", err)
	}

	h := &handover{Service: s}
	h.remote = sync.OnceValue(func() []scheduler.Node { return RemoteNodes(ctx, c) })
	h.local = sync.OnceValue(func() []scheduler.Node {
		c.Discover(ctx)
		return c.Nodes()
	})
	isBlocked := make([]bool, len(open.Jobs))
	unread := make([]error, len(open.Jobs))
	fanout.Each(parallelJobs, open.Jobs, func(i int, st api.JobStatus) {
		j, err := h.readJob(ctx, st.Job, st.Region)
		if err != nil {
			unread[i] = fmt.Errorf("reading job %s: %w", st.Job, err)
			return
		}
		isBlocked[i] = h.concerns(j.Manifest) && !h.findSuccessors(ctx, j)
	})

	blocked := &api.BlockedJobs{}
	for i, st := range open.Jobs {
		if !isBlocked[i] {
			continue
		}
		blocked.Count++
		if len(blocked.Jobs) < maxListed {
			blocked.Jobs = append(blocked.Jobs, api.BlockedJob{Job: st.Job, Name: st.Name})
		}
	}
	missed := cmp.Or(jobquery.CheckWhole(open), cmp.Or(unread...))
	if blocked.Count == 0 {
		return nil, missed
	}
	return blocked, missed
}

func (h *handover) readJob(ctx context.Context, id protocol.CID, region string) (Job, error) {
	doc, err := h.read(ctx, id, region, id)
	if err != nil {
		return Job{}, err
	}
	m, err := protocol.OpenManifest(doc)
	return Job{ID: id, Manifest: m}, err
}

// concerns reports whether this node is one of the workers that can decrypt a job's secrets, or the submitter that
// has found none.
func (h *handover) concerns(m *protocol.Manifest) bool {
	if m.Secrets == nil || !h.cfg.Keyring.Has(m) {
		return false
	}
	self := h.cfg.Cluster.ID()
	isOwnWorker := func(n scheduler.Node) bool { return n.ID == self && isWorker(&n, m) }
	return slices.Equal(m.Secrets.Recipients, []peer.ID{self}) || slices.ContainsFunc(h.local(), isOwnWorker)
}

// findSuccessors reports whether enough other workers can decrypt a job's secrets, after passing them the key if it may.
func (h *handover) findSuccessors(ctx context.Context, j Job) bool {
	c, m := h.cfg.Cluster, j.Manifest
	missing := max(1, m.Ranks.Nodes, m.Policy.Quorum())
	for _, nodes := range []func() []scheduler.Node{h.local, h.remote} {
		for _, n := range nodes() {
			region := c.Region()
			if n.Guest {
				region = c.RegionOf(n.ID)
			}
			n.Guest = region != c.Home(m)
			isAvailable := n.ID != c.ID() && !n.Offline && !n.Draining
			isNearEnough := !n.Guest || MayBorrow(m)
			isSuccessor := isAvailable && isNearEnough && isWorker(&n, m)
			if isSuccessor && h.passKey(ctx, j, n.ID) {
				missing--
			}
			if missing == 0 {
				return true
			}
		}
	}
	return false
}

// passKey reports whether one of a job's workers has its key, after offering it this node's.
func (h *handover) passKey(ctx context.Context, j Job, to peer.ID) bool {
	if secret.IsSealedTo(j.Manifest, to) {
		return true
	}
	if _, isSilent := h.silent.Load(to); isSilent {
		return false
	}

	c := h.cfg.Cluster
	q := h.requestFor(j, []peer.ID{c.ID()})
	a, err := rpc.Ask(ctx, c.Wire, to, obtainCall, &q, obtainWait)
	if err != nil && !errors.As(err, new(rpc.RemoteError)) {
		h.silent.Store(to, true)
	}
	return err == nil && a.HasKey
}
