package scheduler

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// If a job's policy requests it, a task that runs a program starts at most once (see
// decision 17 in docs/design/decisions.md). This needs no consensus. The manifest lists some nodes with the boot IDs
// that they had at submission, and the rendezvous hash of the job and the task selects one of them.
// Only that boot of that node may start the task, and it remembers in memory which tasks it
// started. After a restart it has a new boot ID and starts none. No coordinator, however mistaken,
// and no number of coordinators can make a task start twice. A shell differs; see shell.go.

// onceTimeout is how long a task's chosen node may be absent before the task is declared lost. It
// equals the wait of a coordinator that may itself be partitioned, so a partition that heals sooner
// loses nothing.
const onceTimeout = partitionWait

// maxWeight bounds the weight of a node. Slots beyond it attract no more tasks.
const maxWeight = 64

// isOnce reports whether a stage's tasks start at most once. That applies only to stages that run
// programs, because combining results has no side effects.
func isOnce(m *protocol.Manifest, stage int) bool {
	return m.Policy.Once && len(m.Stages[stage].Steps) > 0
}

// ChosenFor returns the only node that may run an at-most-once task. It is one of the nodes in the
// manifest, weighted by their slots.
func ChosenFor(job protocol.CID, m *protocol.Manifest, k protocol.Key) protocol.Chosen {
	var best [sha256.Size]byte
	var out protocol.Chosen
	key := fmt.Sprintf("%s %s ", string(job), k)
	for _, c := range m.Chosen {
		for i := range min(max(c.Slots, 1), maxWeight) {
			draw := sha256.Sum256(binary.BigEndian.AppendUint16([]byte(key+string(c.ID)), uint16(i)))
			if bytes.Compare(draw[:], best[:]) > 0 {
				best, out = draw, c
			}
		}
	}
	return out
}

// MayBegin reports whether the given boot of a node may run a task.
func MayBegin(job protocol.CID, m *protocol.Manifest, k protocol.Key, self peer.ID, boot uint64) bool {
	if !isOnce(m, k.Stage) || isShell(m) {
		return true
	}
	c := ChosenFor(job, m, k)
	return c.ID == self && c.Boot == boot
}

// onceState tracks the chosen nodes of at-most-once tasks.
//
// Invariants:
//   - cache holds only results of ChosenFor, which never change.
//   - A node is in away only if noteAbsences has missed its chosen boot at every call since that time.
type onceState struct {
	plan    *Plan
	cluster *cluster
	shell   *shellRun

	cache map[protocol.Key]protocol.Chosen
	away  map[peer.ID]time.Time // when each absent chosen node disappeared
}

func newOnceState(plan *Plan, cluster *cluster, shell *shellRun) *onceState {
	return &onceState{
		plan: plan, cluster: cluster, shell: shell,
		cache: map[protocol.Key]protocol.Chosen{}, away: map[peer.ID]time.Time{},
	}
}

// noteAbsences records which chosen nodes have disappeared or returned.
func (o *onceState) noteAbsences(now time.Time) {
	for _, c := range o.plan.Manifest.Chosen {
		if _, noted := o.away[c.ID]; o.cluster.isLive(c) {
			delete(o.away, c.ID)
		} else if !noted {
			o.away[c.ID] = now
		}
	}
}

// isBound reports whether only one node may run task k.
func (o *onceState) isBound(k protocol.Key) bool {
	if !isOnce(o.plan.Manifest, k.Stage) {
		return false
	}
	return !isShell(o.plan.Manifest) || o.shell.isBound()
}

// chosen returns the only node that may run task k, which must be bound.
func (o *onceState) chosen(k protocol.Key) protocol.Chosen {
	if o.shell.isBound() {
		return o.shell.node
	}
	c, known := o.cache[k]
	if !known {
		c = ChosenFor(o.plan.Job, o.plan.Manifest, k)
		o.cache[k] = c
	}
	return c
}

// closed reports whether task k must not be offered again. It was withdrawn, or it is an at-most-once task
// that has or may have failed, was declared lost, or has a result that is lost or outdated.
func (p *Plan) closed(k protocol.Key) bool {
	if p.withdrawn(k) {
		return true
	}
	if !isOnce(p.Manifest, k.Stage) {
		return false
	}
	mayHaveFailed := len(p.Ledger.Failures(k)) > 0 || p.mayLackFailure(k)
	return mayHaveFailed || p.tasks.get(k).lost || p.outdated(k)
}

// mayLackFailure reports whether task k is ready to run, but the ledger is so full of failures that it may have
// dropped the task's, or may drop the next.
func (p *Plan) mayLackFailure(k protocol.Key) bool {
	return p.Ledger.facts.failed >= maxFailures && !p.isDone(k) && p.ready(k)
}

// outdated reports whether task k has run on inputs that no longer count. An earlier merge may run
// twice, and its combiner may then produce a different result.
func (p *Plan) outdated(k protocol.Key) bool {
	return p.tasks.get(k).result == "" && len(p.Ledger.tasks.get(k).receipts) > 0 && p.ready(k)
}

func (p *Plan) whyClosed(k protocol.Key) string {
	if failures := p.Ledger.Failures(k); len(failures) > 0 {
		return fmt.Sprintf("task %s: %.500s", k, failures[0].Run.Text)
	}
	if p.outdated(k) {
		return fmt.Sprintf("task %s: its input was recomputed with a different result, and it must not run again", k)
	}
	if !p.tasks.get(k).lost && p.mayLackFailure(k) {
		return fmt.Sprintf("task %s: whether it ran is not known, because the job records only %d failures", k, maxFailures)
	}
	return fmt.Sprintf("task %s: its result was lost, and it must not run again", k)
}

// LostText returns the failure message for a task whose chosen node was lost.
func LostText(id peer.ID) string {
	return fmt.Sprintf("whether it ran is not known: node %s, the only node allowed to run it, was lost or restarted", id)
}

// LostFacts returns the facts that carry out an Unknown, one for each task.
func (p *Plan) LostFacts(e Unknown) []protocol.Fact {
	facts := make([]protocol.Fact, len(e.Tasks))
	for i, k := range e.Tasks {
		inputs, _ := p.InputsDigest(k)
		chosen := ChosenFor(p.Job, p.Manifest, k)
		run := &protocol.Failure{Task: k, Inputs: inputs, Kind: protocol.FailUnknown, Text: LostText(chosen.ID)}
		facts[i] = protocol.Fact{Job: p.Job, Kind: protocol.FailedRun, Run: run}
	}
	return facts
}

// narrowToChosen returns the tasks that have the same chosen node as the first, and that node. It
// returns no node while that node is absent.
func (o *onceState) narrowToChosen(keys []protocol.Key, capable []Node) ([]protocol.Key, []Node) {
	c := o.chosen(keys[0])
	var own []protocol.Key
	for _, k := range keys {
		if o.chosen(k).ID == c.ID {
			own = append(own, k)
		}
	}
	if n, live := member.Find(capable, c.ID); live && n.Boot == c.Boot {
		return own, []Node{n}
	}
	return own, nil
}
