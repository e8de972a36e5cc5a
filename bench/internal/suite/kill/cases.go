package kill

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
	"github.com/meshnode/meshnode/protocol"
)

// fault is a kind of failure that a trial injects.
type fault int

const (
	noFault     fault = iota
	killed            // SIGKILL
	stopped           // SIGSTOP
	cutOff            // the node's link is down
	partitioned       // the victims can reach only each other
	muted             // the node receives packets, but those it sends are lost
)

// baselineCase is the name of the case without a fault.
const baselineCase = "none"

// networked reports whether the fault needs network namespaces.
func (f fault) networked() bool { return f >= cutOff }

// scenario is one case: which nodes fail, how and when.
type scenario struct {
	name, description string
	copies            int // of the job; 0 means the default
	minNodes          int // minimum mesh size
	fault             fault
	heals             bool // the fault is healed after --away
	restart           bool // killed nodes restart before the next round
	firstFaultAt      int  // percent of the tasks done at the first fault; 0 means --at
	attached          bool // the job starts before its commit; see runAttached
	mayLose           bool // the job may be lost, provided that its status explains why
	target            target
	// victims returns the nodes to fail, one slice per round. Each round after the first waits
	// until the job has replaced its failed stewards.
	victims func(roles) [][]int
}

// roles holds the indexes of the nodes that have a role in a job.
type roles struct {
	nodes     int
	submitter int
	stewards  []int // in rank order
	busy      []int // candidates for failure, ordered by completed tasks, most first
}

// Parameters of the cases that fail several nodes.
const (
	thirtyPercent = 30
	manyCopies    = 7  // more than 30 % of 20 nodes
	earlyAt       = 10 // percent; leaves time for two rounds and the recovery between them
)

func scenarios() []scenario {
	all := []scenario{
		{name: baselineCase, description: "no fault", victims: func(roles) [][]int { return nil }},
		{name: "worker", description: "SIGKILL of a worker that has no other role", fault: killed, victims: oneWorker, target: target{capacity: workerKill, noticed: killDetection}},
		{name: "stop-worker", description: "SIGSTOP of a worker", fault: stopped, victims: oneWorker, target: target{noticed: hangDetection}},
		{name: "submitter", description: "SIGKILL of the submitter", fault: killed, victims: theSubmitter, target: target{over: killCost, noticed: killDetection}},
		{name: "attached", description: "SIGKILL of the submitter of meshnode run on a local file, after it has said that the job is safe; ignores --sort",
			fault: killed, attached: true, victims: theSubmitter, target: target{over: killCost, noticed: killDetection}},
		{name: "stop-submitter", description: "SIGSTOP of the submitter", fault: stopped, victims: theSubmitter, target: target{over: hangCost, noticed: hangDetection}},
	}
	for rank := range protocol.DefaultCopies {
		all = append(all,
			scenario{name: fmt.Sprintf("steward%d", rank), description: fmt.Sprintf("SIGKILL of the steward of rank %d", rank), fault: killed, victims: steward(rank), target: target{over: killCost, noticed: killDetection}},
			scenario{name: fmt.Sprintf("stop-steward%d", rank), description: fmt.Sprintf("SIGSTOP of the steward of rank %d", rank), fault: stopped, victims: steward(rank), target: target{over: hangCost, noticed: hangDetection}})
	}
	all = append(all,
		scenario{name: "stewards", description: "SIGKILL of all but one of the original stewards, each after the previous one is replaced",
			fault: killed, victims: inTurn, target: target{over: 2 * killCost, noticed: killDetection}},
		scenario{name: "stewards-back", description: fmt.Sprintf("like stewards, from %d %% done, but each victim restarts with its data before the next is killed", earlyAt),
			fault: killed, restart: true, firstFaultAt: earlyAt, victims: inTurn, target: target{over: 2 * killCost, noticed: killDetection}},
		scenario{name: "all-stewards", description: "SIGKILL of all stewards at once; the job may be lost, but its status must say so",
			fault: killed, mayLose: true, victims: everySteward},
		scenario{name: "third", description: fmt.Sprintf("SIGKILL of %d %% of the nodes at once, including the submitter and two stewards; %d copies", thirtyPercent, manyCopies),
			fault: killed, victims: thirtyAtOnce, copies: manyCopies, minNodes: 10, target: target{overCapacity: killCost, noticed: killDetection}},
		scenario{name: "pause", description: fmt.Sprintf("SIGSTOP of a third of the nodes, and SIGCONT after --away; %d copies", manyCopies),
			fault: stopped, victims: aThird, copies: manyCopies, minNodes: 8, heals: true, target: target{overCapacity: hangCost, noticed: hangDetection}})
	return append(all, networkScenarios()...)
}

// networkScenarios returns the cases that cut links.
func networkScenarios() []scenario {
	hang := target{over: hangCost, noticed: hangDetection}
	return []scenario{
		{name: "cut-submitter", description: "the submitter's link is down for --away", fault: cutOff, heals: true, victims: theSubmitter, target: hang},
		{name: "cut-steward0", description: "the link of the steward of rank 0 is down for --away", fault: cutOff, heals: true, victims: steward(0), target: hang},
		{name: "one-way", description: "the steward of rank 0 can receive but not send for --away", fault: muted, heals: true, victims: steward(0), target: hang},
		{name: "partition", description: fmt.Sprintf("a third of the nodes is partitioned from the rest for --away; both sides keep working; %d copies", manyCopies),
			fault: partitioned, victims: aThird, copies: manyCopies, minNodes: 8, heals: true, target: target{overCapacity: hangCost, noticed: hangDetection}},
	}
}

// selectCases returns the named cases, always with the baseline first. Without names it returns all
// cases that the network, the mesh size and the job allow.
func selectCases(names string, nodes int, net string, sort bool) ([]scenario, error) {
	all := scenarios()
	unfit := func(s scenario) error {
		switch {
		case s.minNodes > nodes:
			return fmt.Errorf("the case %s needs --nodes %d or more", s.name, s.minNodes)
		case s.attached && sort:
			return fmt.Errorf("the case %s runs a job of its own, and cannot be combined with --sort", s.name)
		case s.fault.networked() && net != cluster.InNamespaces:
			return fmt.Errorf("the case %s needs --net %s: connections on loopback cannot be cut", s.name, cluster.InNamespaces)
		}
		return nil
	}
	if names == "" {
		return slices.DeleteFunc(all, func(s scenario) bool { return unfit(s) != nil }), nil
	}
	named, err := runner.Select(names, all, func(s scenario) string { return s.name })
	if err != nil {
		return nil, err
	}
	chosen := all[:1:1]
	for _, s := range named {
		if err := unfit(s); err != nil {
			return nil, err
		}
		if s.name != baselineCase {
			chosen = append(chosen, s)
		}
	}
	return chosen, nil
}

// oneWorker picks the busiest node that has no other role.
func oneWorker(r roles) [][]int {
	for _, i := range r.busy {
		if i != r.submitter && !slices.Contains(r.stewards, i) {
			return [][]int{{i}}
		}
	}
	return nil
}

func theSubmitter(r roles) [][]int { return [][]int{{r.submitter}} }

func steward(rank int) func(roles) [][]int {
	return func(r roles) [][]int { return [][]int{{r.stewards[rank]}} }
}

func everySteward(r roles) [][]int { return [][]int{slices.Clone(r.stewards)} }

func inTurn(r roles) [][]int {
	var rounds [][]int
	for _, i := range r.stewards[:len(r.stewards)-1] {
		rounds = append(rounds, []int{i})
	}
	return rounds
}

func thirtyAtOnce(r roles) [][]int { return atOnce(r, r.nodes*thirtyPercent/100) }

func aThird(r roles) [][]int { return atOnce(r, r.nodes/3) }

// atOnce picks n nodes, but fewer than there are copies: the submitter, the first two stewards and
// then the busiest of the others.
func atOnce(r roles, n int) [][]int {
	n = min(max(1, n), manyCopies-1)
	var victims []int
	for _, i := range slices.Concat([]int{r.submitter}, r.stewards[:2], r.busy) {
		if len(victims) < n && !slices.Contains(victims, i) {
			victims = append(victims, i)
		}
	}
	return [][]int{victims}
}
