package kill

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// fault is a kind of failure that a trial injects.
type fault int

const (
	noFault     fault = iota
	killed            // SIGKILL
	stopped           // SIGSTOP
	cutOff            // the node's link is down; this fault and the following need network namespaces
	partitioned       // the victims can reach only each other
	muted             // the node receives packets, but those it sends are lost
)

// baselineCase is the name of the case without a fault.
const baselineCase = "none"

// scenario is one case: which nodes fail, how and when.
type scenario struct {
	name, about  string
	copies       int // of the job; 0 means the default
	minNodes     int // minimum mesh size
	fault        fault
	heals        bool // the fault is healed after --away
	restart      bool // killed nodes restart before the next round
	firstFaultAt int  // percent of the tasks done at the first fault; 0 means --at
	attached     bool // the job starts before its commit; see submitAttached
	mayLose      bool // the job may be lost, provided that its status explains why
	target       target
	// victims returns the nodes to fail, one slice per round. Each round after the first waits
	// until the job has replaced its failed coordinators.
	victims func(roles) [][]int
}

// roles holds the indexes of the nodes that have a role in a job.
type roles struct {
	nodes        int
	submitter    int
	coordinators []int // in rank order
	busy         []int // candidates for failure, ordered by completed tasks, most first
}

// target holds upper limits for the median of a case's trials. Zero means no limit.
type target struct {
	capacity     float64 // makespan divided by the expected makespan on the remaining capacity
	over         float64 // seconds beyond the baseline
	overCapacity float64 // seconds beyond the expected makespan on the remaining capacity
	noticed      float64 // seconds
}

// The targets. After a fault, a job should run as if the mesh had always been that small.
const (
	workerKill    = 1.15
	killCost      = 3.0 // seconds: the next coordinator's rank delay plus its takeover
	hangCost      = 8.0 // seconds: killCost plus the time for claims to expire
	killDetection = 0.5 // seconds: a killed node's connections close at once
	hangDetection = 3.0 // seconds: claims expire after 2 s
	acceptWithin  = 1.0 // seconds: what a user perceives as immediate
)

// manyCopies is more than 30 % of 20 nodes.
const manyCopies = 7

func scenarios() []scenario {
	kill, hang := target{over: killCost, noticed: killDetection}, target{over: hangCost, noticed: hangDetection}
	twoKills := target{over: 2 * killCost, noticed: killDetection}
	manyHangs := target{overCapacity: hangCost, noticed: hangDetection}
	all := []scenario{
		{name: baselineCase, about: "no fault", victims: func(roles) [][]int { return nil }},
		{name: "worker", about: "SIGKILL of a worker that has no other role",
			fault: killed, victims: oneWorker, target: target{capacity: workerKill, noticed: killDetection}},
		{name: "stop-worker", about: "SIGSTOP of a worker",
			fault: stopped, victims: oneWorker, target: target{noticed: hangDetection}},
		{name: "submitter", about: "SIGKILL of the submitter", fault: killed, victims: theSubmitter, target: kill},
		{name: "attached", about: "SIGKILL of the submitter of meshnode run on a local file, once the job is safe",
			fault: killed, attached: true, victims: theSubmitter, target: kill},
		{name: "stop-submitter", about: "SIGSTOP of the submitter", fault: stopped, victims: theSubmitter, target: hang},
	}
	for rank := range protocol.DefaultCopies {
		name, of := fmt.Sprint("steward", rank), fmt.Sprint(" of the coordinator of rank ", rank)
		all = append(all,
			scenario{name: name, about: "SIGKILL" + of, fault: killed, victims: coordinator(rank), target: kill},
			scenario{name: "stop-" + name, about: "SIGSTOP" + of, fault: stopped, victims: coordinator(rank), target: hang})
	}
	return append(all, []scenario{
		{name: "stewards", about: "SIGKILL of all but one of the original coordinators, each once the last is replaced",
			fault: killed, victims: inTurn, target: twoKills},
		// An early start leaves time for two rounds and the recovery between them.
		{name: "stewards-back", about: "like stewards, from 10 % done, but each victim restarts before the next is killed",
			fault: killed, restart: true, firstFaultAt: 10, victims: inTurn, target: twoKills},
		{name: "all-stewards", about: "SIGKILL of all coordinators at once; the job may be lost, but its status must say so",
			fault: killed, mayLose: true, victims: everyCoordinator},
		{name: "third", about: "SIGKILL of 30 % of the nodes at once, including the submitter and two coordinators; 7 copies",
			fault: killed, victims: thirtyAtOnce, copies: manyCopies, minNodes: 10,
			target: target{overCapacity: killCost, noticed: killDetection}},
		{name: "pause", about: "SIGSTOP of a third of the nodes, and SIGCONT after --away; 7 copies",
			fault: stopped, victims: aThird, copies: manyCopies, minNodes: 8, heals: true, target: manyHangs},
		{name: "cut-submitter", about: "the submitter's link is down for --away",
			fault: cutOff, heals: true, victims: theSubmitter, target: hang},
		{name: "cut-steward0", about: "the link of the coordinator of rank 0 is down for --away",
			fault: cutOff, heals: true, victims: coordinator(0), target: hang},
		{name: "one-way", about: "the coordinator of rank 0 can receive but not send for --away",
			fault: muted, heals: true, victims: coordinator(0), target: hang},
		{name: "partition", about: "a third of the nodes works apart from the rest for --away; 7 copies",
			fault: partitioned, victims: aThird, copies: manyCopies, minNodes: 8, heals: true, target: manyHangs},
	}...)
}

// oneWorker picks the busiest node that has no other role.
func oneWorker(r roles) [][]int {
	for _, i := range r.busy {
		if i != r.submitter && !slices.Contains(r.coordinators, i) {
			return [][]int{{i}}
		}
	}
	return nil
}

func theSubmitter(r roles) [][]int { return [][]int{{r.submitter}} }

func coordinator(rank int) func(roles) [][]int {
	return func(r roles) [][]int { return [][]int{{r.coordinators[rank]}} }
}

func everyCoordinator(r roles) [][]int { return [][]int{slices.Clone(r.coordinators)} }

func inTurn(r roles) [][]int {
	return slices.Collect(slices.Chunk(r.coordinators[:len(r.coordinators)-1], 1))
}

func thirtyAtOnce(r roles) [][]int { return atOnce(r, r.nodes*30/100) }

func aThird(r roles) [][]int { return atOnce(r, r.nodes/3) }

// atOnce picks n nodes, but fewer than there are copies: the submitter, the first two coordinators and
// then the busiest of the others.
func atOnce(r roles, n int) [][]int {
	n = min(max(1, n), manyCopies-1)
	var victims []int
	for _, i := range slices.Concat([]int{r.submitter}, r.coordinators[:2], r.busy) {
		if len(victims) < n && !slices.Contains(victims, i) {
			victims = append(victims, i)
		}
	}
	return [][]int{victims}
}
