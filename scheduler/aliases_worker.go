package scheduler

import (
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// This file exports the description of a node, and the worker. Packages member and worker have their code.

// Node is a live member as a coordinator sees it.
type Node = member.Node

const (
	// DrainRefusal is the reason that a draining node gives for refusing work.
	DrainRefusal = member.DrainRefusal
	// PauseRefusal is the reason that a paused node gives for refusing work.
	PauseRefusal = member.PauseRefusal
)

// LargestOffer names the node that comes closest to a need that none of the nodes meets.
func LargestOffer(nodes []Node, needs protocol.Needs) string {
	return member.LargestOffer(nodes, needs)
}

// NeedsOf returns what a node needs to run the tasks of a stage.
func NeedsOf(m *protocol.Manifest, stage int) protocol.Needs { return member.NeedsOf(m, stage) }

// SameStanding reports whether two views have the same nodes, apart from their loads and the speeds of their links.
// A coordinator that is resting needs no such view before its next Tick.
func SameStanding(a, b []Node) bool { return member.SameStanding(a, b) }

// MemoryCeiling returns the most memory that another run of a stage's task could reserve on any of the nodes.
func MemoryCeiling(m *protocol.Manifest, stage int, nodes []Node) int64 {
	return member.MemoryCeiling(m, stage, nodes)
}

// Reasons lists a few nodes, each with the reason that it cannot run a task.
func Reasons(nodes []Node, why func(*Node) string) string { return member.Reasons(nodes, why) }

// NamesStage reports whether a message calls a stage by its name, which it does if the user has written several.
func NamesStage(m *protocol.Manifest, stage int) bool { return member.NamesStage(m, stage) }

// StageSubject returns what a message calls a stage: `stage "sort"`, or else "the job".
func StageSubject(m *protocol.Manifest, stage int) string { return member.StageSubject(m, stage) }

// Lacks returns what the nodes that [Reasons] lists lack for the given stages of a job, or for all of its stages
// if none is given.
func Lacks(nodes []Node, m *protocol.Manifest, stages ...int) (lacks []protocol.Lack) {
	return member.Lacks(nodes, m, stages...)
}

type (
	// Caller identifies the client of a call handler: one session of a peer.
	Caller = worker.Caller
	// Health derives the state of a replica from the results of its checks.
	Health = worker.Health
	// Restarts passes the tasks of a worker from one process of its node to the next.
	Restarts = worker.Restarts
	// Started describes a running task.
	Started = worker.Started
	// Use is what one task, rank or pool worker holds of a node.
	Use = worker.Use
	// Uses describes the running work of a worker, for accounting.
	Uses = worker.Uses
	// Worker decides which tasks run on this node, and when.
	Worker = worker.Worker
)

const (
	// SlowCheck is the duration of a check from which its replica gets no requests, and CheckTimeout the one from
	// which the check has failed.
	SlowCheck    = worker.SlowCheck
	CheckTimeout = worker.CheckTimeout
)

// NewHealth returns the health of a replica whose command has just started.
func NewHealth(now time.Time, spec protocol.Service) *Health {
	return worker.NewHealth(now, spec)
}

// RefuseSeat returns the effect that refuses a request for a seat.
func RefuseSeat(to peer.ID, m *protocol.Seat) Effect { return worker.RefuseSeat(to, m) }

// NewWorker returns a Worker with the given number of slots and bytes of memory for tasks.
func NewWorker(slots int, memory int64, rng *rand.Rand) *Worker {
	return worker.NewWorker(slots, memory, rng)
}

// NewWorkerWith returns a Worker for a node with the given slots, memory, GPUs and named resources.
func NewWorkerWith(has protocol.Needs, rng *rand.Rand) *Worker {
	return worker.NewWorkerWith(has, rng)
}
