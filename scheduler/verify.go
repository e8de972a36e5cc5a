package scheduler

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// A verified job gives each task a quorum: the number of different nodes that must agree before a
// result counts. Below its quorum a task has no result, so nothing can read one, and the task is
// offered to the nodes that have not run it. Disagreements are decided as in any strict job; see
// votes.go.
//
// With Policy.Verify, all tasks have the same quorum. With Policy.SpotCheck, they have a quorum of
// one until the root is known. A coordinator then records a Sampled fact with that root and a random
// seed, which raises the quorum of the tasks that the seed selects. The root counts only if the
// ledger has a sample for it. A result that changes the root later therefore needs a new sample, and
// no worker can know the sample that checks its result when it signs.

// quorums holds the number of nodes that must agree on each task. It is derived from the manifest
// and the ledger's facts.
type quorums struct {
	policy  *protocol.Policy
	tasks   []int                 // by stage
	sampled map[protocol.Key]bool // by any Sampled fact
	roots   map[protocol.CID]bool // those with a Sampled fact
}

// of returns the quorum of task k.
func (q *quorums) of(k protocol.Key) int {
	if q.sampled[k] {
		return q.policy.Quorum()
	}
	return max(1, q.policy.Verify)
}

// awaitsSample reports whether a root may not count because no sample has been drawn for it.
func (q *quorums) awaitsSample(root protocol.CID) bool {
	return q.policy.SpotCheck > 0 && root.Defined() && !q.roots[root]
}

// resample derives the sampled tasks from the Sampled facts, and returns the tasks whose quorum may
// have changed.
func (q *quorums) resample(facts []statement) []protocol.Key {
	changed := map[protocol.Key]bool{}
	maps.Copy(changed, q.sampled)
	q.sampled, q.roots = map[protocol.Key]bool{}, map[protocol.CID]bool{}
	for _, f := range facts {
		q.roots[f.open.Root] = true
		for _, k := range q.sample(f.open.Seed) {
			q.sampled[k], changed[k] = true, true
		}
	}
	return sortedKeys(changed)
}

// sample returns the job's share of its tasks, rounded up, with each subset equally likely (Floyd's
// algorithm). All nodes must derive the same tasks from a seed, so this is part of the protocol.
func (q *quorums) sample(seed protocol.Digest) []protocol.Key {
	total := 0
	for _, n := range q.tasks {
		total += n
	}
	const slack = 1e-9 // 7% of 100 is slightly more than 7 in floating point
	size := min(max(1, int(math.Ceil(float64(q.policy.SpotCheck*float64(total))-slack))), total)
	chosen := make(map[int]bool, size)
	out := make([]protocol.Key, 0, size)
	for last := total - size; last < total; last++ {
		sum := sha256.Sum256(binary.BigEndian.AppendUint64(seed[:], uint64(last)))
		i := int(binary.BigEndian.Uint64(sum[:]) % uint64(last+1))
		if chosen[i] {
			i = last
		}
		chosen[i] = true
		k := protocol.Key{Index: i}
		for k.Index >= q.tasks[k.Stage] {
			k.Stage, k.Index = k.Stage+1, k.Index-q.tasks[k.Stage]
		}
		out = append(out, k)
	}
	return out
}

// drawSample returns the effect that starts the spot check of the current root.
func (p *Plan) drawSample() Effect {
	if len(p.Ledger.facts.job[protocol.Sampled]) >= maxFactsOfKind { // the ledger might not keep another
		return Conclude{
			Job: p.Job, Text: fmt.Sprintf("the result changed after each of %d spot checks, so the job's programs are not deterministic", maxFactsOfKind),
		}
	}
	return Sample{Job: p.Job, Root: p.lastResult()}
}

// eligible returns those of the nodes whose run of task k would add a vote.
func (v *voteCounter) eligible(k protocol.Key, nodes []Node) []Node {
	if len(v.voters[k]) == 0 {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return slices.Contains(v.voters[k], n.ID) })
}

// sameVoters returns the tasks that have the same voters as the first, and can therefore be offered
// to the same nodes.
func (v *voteCounter) sameVoters(keys []protocol.Key) []protocol.Key {
	if len(v.voters) == 0 {
		return keys
	}
	voters := v.voters[keys[0]]
	return slices.DeleteFunc(keys, func(k protocol.Key) bool { return !slices.Equal(v.voters[k], voters) })
}

// describeNoVoter explains why a task that lacks votes cannot run.
func (v *voteCounter) describeNoVoter(k protocol.Key) string {
	why := fmt.Sprintf("needs %d nodes to agree on its result", v.quorums.of(k))
	if v.contested[k] {
		why = "has different results"
	}
	return fmt.Sprintf("%s %s, and every live node that may run it already has; the job continues when another such node joins or returns",
		member.TaskSubject(v.manifest, k), why)
}
