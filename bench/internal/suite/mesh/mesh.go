// Package mesh measures membership: how fast a mesh forms, what it costs when idle, and how soon it
// detects failures. It uses both in-process nodes and meshnode processes, which it kills, stops,
// overloads and disconnects.
//
// Trials run one at a time, each on a new mesh. Only the cases churn, age and backlog use several goroutines.
package mesh

import (
	"cmp"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/testnet"
)

const usage = `Measure how a mesh forms, what it costs when idle and how it detects failures.

Usage:
  go run ./bench mesh [flags]

Each node records when each member's state last changed, and how often the member was
suspected or declared dead. The benchmark reads these records afterward, so its queries
do not disturb the measurement. Only churn reads views as it runs, one at a time.

Examples:
  go run ./bench mesh --cases converge,detect
  go run ./bench mesh --cases age --settle 2m --idle 11m
  go run ./bench mesh --cases backlog --calls 1000000
  go run ./bench mesh --cases busy --busy 1m
  go build -o meshnode ./cmd/meshnode && go build -o meshbench ./bench
  sudo ./meshbench mesh --bin ./meshnode --net namespaces --cases idle,heal --check

Namespaces need Linux, root and ip(8); cases that require them are skipped without
these. With --net namespaces the other cases with processes use them too: idle uses
one in all, to count the bytes on the wire, and the rest use one per node, up to 32.

The exit status is 1 if a trial could not be measured or, with --check, a target was
missed.
`

// scenario is one case.
type scenario struct {
	name, about string
	nodes       int     // default for --nodes
	minNodes    int     // minimum mesh size
	regions     int     // gossip groups of a mesh in this process; 0 means a mesh of processes
	networked   bool    // needs namespaces
	within      float64 // target for converging or joining, in seconds
	measure     func(*trial)
}

func scenarios(victims int) []scenario {
	return []scenario{
		{name: "converge", about: "50 in-process nodes: time to converge, idle cost and leaked goroutines",
			nodes: 50, minNodes: 2, regions: 1, within: 10, measure: converge},
		{name: "converge200", about: "the same with 200 nodes in four regions",
			nodes: 200, minNodes: 8, regions: 4, within: 40, measure: converge},
		// The target allows for news of third regions, which spreads once a minute.
		{name: "simulated", about: "1,000 nodes in 20 regions in virtual time, and a job that spills over to other regions",
			nodes: 1000, minNodes: 20, regions: 20, within: 120, measure: simulated},
		{name: "width", about: "250 nodes in five regions in virtual time: the time of a job and of a map that need them all",
			nodes: 250, minNodes: 10, regions: 5, measure: width},
		{name: "traffic", about: "100 nodes in virtual time: the bytes of a job of one task, and for each task, beside 50 nodes",
			nodes: 100, minNodes: 4, regions: 1, measure: traffic},
		{name: "overloaded", about: "20 nodes for --overload, with input up to 100 ms late: none may be declared dead",
			nodes: 20, minNodes: 3, regions: 1, measure: overloaded},
		{name: "detect", about: "50 processes: time to detect killed, stopped and resumed nodes",
			nodes: 50, minNodes: victims + 3, measure: detect}, // some nodes must remain to detect the failures
		{name: "idle", about: "50 idle processes: traffic by protocol, CPU and memory",
			nodes: 50, minNodes: 2, measure: idle},
		{name: "busy", about: "20 processes whose tasks saturate the CPUs for --busy: none may be declared dead",
			nodes: 20, minNodes: 3, measure: busy},
		{name: "queue", about: "3 busy processes and --jobs that wait: their cost, and the order in which they start",
			nodes: 3, minNodes: 1, measure: queue},
		{name: "backlog", about: "3 embedded nodes with --calls durable calls that wait and then end: CPU, heap, disk and restarts",
			nodes: 3, minNodes: 2, measure: backlog},
		{name: "age", about: "3 processes with --history ended jobs, and with a tenth and none: idle cost, a restart and a new node",
			nodes: 3, minNodes: 2, measure: age},
		{name: "churn", about: "50 processes for --churn: every 5 s one is killed and one started, while jobs run",
			nodes: 50, minNodes: 5, measure: churn},
		{name: "oneaddress", about: "24 processes behind one address join a node behind another address (namespaces)",
			nodes: 25, minNodes: 2, networked: true, within: 40, measure: oneAddress},
		{name: "heal", about: "20 processes behind two addresses, the link between them down for --away (namespaces)",
			nodes: 20, minNodes: 4, networked: true, measure: heal},
	}
}

// options holds the flags beyond the common ones.
type options struct {
	size, victims, jobs, calls, history                     int
	settle, pause, idle, busy, churn, overload, every, away time.Duration
	net                                                     string
}

// result is one trial in the output of --json. Programs identify a figure by its name.
type result struct {
	Case    string          `json:"case"`
	Run     int             `json:"run"`
	Nodes   int             `json:"nodes"`
	Figures []*suite.Figure `json:"figures"`
	Problem string          `json:"problem,omitempty"` // why the measurement failed or is incomplete
}

// report is the output of --json.
type report struct {
	Net     string   `json:"net"`
	Cores   int      `json:"cores"`
	Results []result `json:"results"`
	Missed  []string `json:"missed"` // missed targets
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	newGate().program().Serve()
	newSuite(cluster.CheckNamespaces).Main(args)
}

func newSuite(checkNamespaces func() error) *suite.Suite {
	const positive = time.Nanosecond
	s, o := suite.New("mesh", usage, 0, 1, suite.MaxSlowTrials), &options{}
	s.Count(&o.size, "nodes", 0, 0, suite.Unlimited, "number of nodes (default: depends on the case)")
	s.Count(&o.victims, "victims", 3, 1, 100, "nodes that detect kills, and nodes that it stops, one at a time")
	s.Count(&o.jobs, "jobs", 2000, 100, 9000, "jobs that wait in the case queue")
	s.Count(&o.calls, "calls", 100_000, 1, 10_000_000, "calls that wait in the case backlog, whose targets are for the default")
	s.Count(&o.history, "history", 10_000, 10, 100_000, "ended jobs in the case age, which has ten times as many keys")
	s.Time(&o.settle, "settle", 10*time.Second, 0, "wait between startup and measurement")
	s.Time(&o.pause, "pause", 7*time.Second, 0, "wait after injecting or healing a fault before querying the nodes")
	s.Time(&o.idle, "idle", 30*time.Second, positive, "how long an idle mesh is measured")
	s.Time(&o.busy, "busy", 10*time.Minute, positive, "how long busy keeps its nodes busy")
	s.Time(&o.churn, "churn", 10*time.Minute, positive, "how long churn lasts")
	s.Time(&o.overload, "overload", time.Hour, positive, "how long overloaded lasts, in virtual time")
	s.Time(&o.every, "every", 5*time.Second, positive, "how often churn kills a node and starts one")
	s.Time(&o.away, "away", 15*time.Second, positive, "least time for which heal keeps the link down")
	s.Net(&o.net)
	s.Tall = true
	s.Validate = func() error { return cluster.CheckNet(o.net) }
	checkNamespaces = sync.OnceValue(checkNamespaces)
	s.Cases = func() (cases []suite.Case) {
		for _, c := range scenarios(o.victims) {
			c.nodes = cmp.Or(o.size, c.nodes)
			cases = append(cases, suite.Case{
				Name: c.name, About: c.about,
				Unfit: func() error { return c.unfit(checkNamespaces) }, Run: func(t *suite.Trial) { runTrial(t, *o, c) },
			})
		}
		return cases
	}
	s.Document = func(trials suite.Trials, missed []string) any {
		r := report{Net: o.net, Cores: runtime.NumCPU(), Missed: append([]string{}, missed...)}
		for _, t := range trials {
			figures := append([]*suite.Figure{}, t.Figures...) // never null
			r.Results = append(r.Results, result{t.Case, t.Run, t.Detail.(int), figures, t.Problem})
		}
		return r
	}
	return s
}

func (s scenario) unfit(checkNamespaces func() error) error {
	switch {
	case s.networked && checkNamespaces() != nil:
		return fmt.Errorf("needs network namespaces: %w", checkNamespaces())
	case s.regions > 0 && s.nodes > testnet.MaxNodes:
		return fmt.Errorf("needs a testnet of %d nodes, and one process holds %d", s.nodes, testnet.MaxNodes)
	case s.regions == 0 && s.nodes > cluster.MaxProcesses:
		return fmt.Errorf("supports at most %d processes, not %d", cluster.MaxProcesses, s.nodes)
	case s.nodes < s.minNodes:
		return fmt.Errorf("needs %d nodes or more, not %d", s.minNodes, s.nodes)
	}
	return nil
}
