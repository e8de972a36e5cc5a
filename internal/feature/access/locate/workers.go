package locate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/protocol"
)

// workers returns the nodes that may be running a job's scripts.
func (f *Finder) workers(st api.JobStatus) []peer.ID {
	if st.Running == 0 {
		return nil
	}
	if complete := len(st.Nodes) > 0 && len(st.Nodes) < protocol.MaxSources; complete {
		return st.Nodes
	}
	nodes := slices.Concat(st.Nodes, f.Cluster.Witnesses(st.Region, st.Job))
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// nodesOfRank returns the nodes on which a rank other than the first may be running.
func (f *Finder) nodesOfRank(ctx context.Context, st api.JobStatus, k protocol.Key, rank int) (nodes []peer.ID) {
	for _, a := range f.attempts(ctx, st) {
		if a.Task == k.String() && rank < len(a.Ranks) {
			nodes = append(nodes, a.Ranks[rank].Node)
		}
	}
	return nodes
}

// respondingNodes returns the nodes that may be running any rank of a job.
func (f *Finder) respondingNodes(st api.JobStatus) []peer.ID {
	nodes := slices.Clone(f.workers(st))
	for _, a := range st.Attempts {
		for _, r := range a.Ranks {
			if r.State != api.RankUnreachable && !slices.Contains(nodes, r.Node) {
				nodes = append(nodes, r.Node)
			}
		}
	}
	return nodes
}

// ask sends sshserver.Call to nodes. The response of one that is silent, or is lite, is nil.
func (f *Finder) ask(ctx context.Context, nodes []peer.ID, q sshserver.Request) []*sshserver.Response {
	responses := make([]*sshserver.Response, len(nodes))
	fanout.Each(len(nodes), nodes, func(i int, id peer.ID) {
		if f.lacksAccess(id) {
			return
		}
		if a, err := rpc.Ask(ctx, f.Cluster.Wire, id, sshserver.Call, &q, cluster.BroadcastWait); err == nil {
			responses[i] = a
		}
	})
	return responses
}

// lacksAccess reports whether a node is lite. It would count a call about scripts as malformed.
func (f *Finder) lacksAccess(id peer.ID) bool {
	return id != f.Cluster.ID() && f.Cluster.Connected(id) && !f.Cluster.Wire.Lists(id, protocol.AccessProtocol)
}

// attempts asks a job's workers for the ranks of its scripts.
func (f *Finder) attempts(ctx context.Context, st api.JobStatus) []api.Attempt {
	return f.Attempts(ctx, st.Job, slices.DeleteFunc(slices.Clone(f.workers(st)), f.lacksAccess))
}

// nodeOf returns the node on which a task can be entered. It fails with sshserver.ErrNotRunning and api.ErrNoAccess.
func (f *Finder) nodeOf(ctx context.Context, st api.JobStatus, k protocol.Key, rank int) (peer.ID, error) {
	nodes := f.workers(st)
	if rank > 0 {
		nodes = f.nodesOfRank(ctx, st, k, rank)
	}
	var doubtful []peer.ID
	for i, a := range f.ask(ctx, nodes, sshserver.Request{Job: st.Job, Task: k, Rank: rank}) {
		if a == nil || a.Closed {
			doubtful = append(doubtful, nodes[i])
		} else if a.Running {
			return nodes[i], nil
		}
	}
	for id, a := range f.Cluster.Probe(ctx, doubtful, cluster.BroadcastWait) {
		closed := a.Can != nil && !slices.Contains(a.Capabilities().Labels, protocol.LabelAccess)
		if closed && (rank > 0 || f.runs(ctx, id, st.Job, k)) {
			return "", fmt.Errorf("%w: it runs on node %s, which was started with --no-access or needs an update; "+
				"a job with --port avoids such nodes", api.ErrNoAccess, cmp.Or(f.nameOf(id), id.String()))
		}
	}
	return "", sshserver.ErrNotRunning
}

// runs reports whether a node runs a script, in a way that earlier releases understand.
func (f *Finder) runs(ctx context.Context, node peer.ID, job protocol.CID, k protocol.Key) bool {
	a, err := rpc.Ask(ctx, f.Cluster.Wire, node, livelog.OutputCall, &livelog.Request{Job: job}, rpc.CallWait)
	return err == nil && slices.ContainsFunc(a.Chunks, func(c livelog.Chunk) bool { return c.Task == k })
}

// nameOf returns the name of a member of this region, or "".
func (f *Finder) nameOf(id peer.ID) string {
	for _, m := range f.Cluster.Members() {
		if m.ID == id {
			return m.Name
		}
	}
	return ""
}

// AddAttempts adds the running attempts to the status of a job with ranks.
func (f *Finder) AddAttempts(ctx context.Context, st *api.JobStatus) {
	if st.Ranks.Nodes > 0 && !st.State.Ended() {
		st.Attempts = f.attempts(ctx, *st)
	}
}

// Annotate adds the port, the attempts and the sessions to the status of a job of scripts that has not ended. It
// omits what it cannot learn quickly.
func (f *Finder) Annotate(ctx context.Context, st *api.JobStatus) {
	if !st.Kind().Traits().Scripts || st.State.Ended() {
		return
	}
	f.AddAttempts(ctx, st)
	ctx, cancel := context.WithTimeout(ctx, cluster.BroadcastWait)
	defer cancel()
	if m, err := f.manifest(ctx, *st); err == nil {
		st.Port = m.Access.Port
	}
	for _, a := range f.ask(ctx, f.respondingNodes(*st), sshserver.Request{Job: st.Job}) {
		if a == nil {
			continue
		}
		for _, s := range a.Sessions {
			session := api.Session{Member: s.Member, MemberName: f.nameOf(s.Member), Kind: s.Kind, Task: s.Task.String(), Since: s.Since}
			st.Sessions = append(st.Sessions, session)
		}
	}
	slices.SortFunc(st.Sessions, func(a, b api.Session) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Task, b.Task), cmp.Compare(a.Member, b.Member), cmp.Compare(a.Kind, b.Kind))
	})
}
