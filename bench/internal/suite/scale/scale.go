// Package scale measures how much faster several equal machines are than one. The machines are emulated;
// see [cluster.Machine].
//
// A trial writes one input. Each system then runs on it with each number of nodes, on new machines and one
// at a time.
package scale

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

const usage = `Measure the speed-up of several equal machines over one, beside Ray and Dask.

Usage:
  go run ./bench scale [flags]
  go run ./bench scale --from a.json,b.json --chart speedup.svg

Each machine is emulated by a network namespace and a cgroup with --share of a core. The client
is one more such machine. This needs Linux, root and ip. Run it from the repository root;
--python must have the packages in bench/rivals/race.txt. Inputs are spread files with up to
three copies. Storing them and starting workers are not timed. Every answer is checked.

Columns, until the client has its result:
  Time      seconds
  Speed-up  the median time of the same system on one node, divided by that of this row
  CPU       CPU seconds of all nodes and their tasks
  Busiest   the largest share of CPU that one node has
  Client    CPU seconds of the client's machine, which also runs a rival's scheduler
  Sent      bytes between all machines, with headers; also per byte of input
  Written   bytes that all machines write to disk; also per byte of input
Other columns:
  Later     CPU seconds of the nodes afterward, until the job is final
  Idle      the part of a core that the average node used just before the clock started
  Ratio     meshnode's median time divided by this rival's
`

// options holds the flags beyond the common ones.
type options struct {
	nodeList, python, source, from, chart string
	share, scale                          float64
	alone                                 bool
	timeout                               time.Duration

	nodes []int   // from nodeList
	saved results // from the files of --from
}

// Main runs the suite with the given flags and exits.
func Main(args []string) { newSuite().Main(args) }

func newSuite() *suite.Suite {
	s, o := suite.New("scale", usage, 0, 3, suite.MaxSlowTrials), &options{}
	s.StringVar(&o.nodeList, "nodes", "1,2,4,8", "comma-separated `numbers` of nodes")
	s.Float64Var(&o.share, "share", 0.1, "the part of a core that each machine gets; 0 for no limit")
	s.Float64Var(&o.scale, "scale", 1, "multiply the size of each input")
	s.BoolVar(&o.alone, "alone", false, "run no rivals")
	s.StringVar(&o.python, "python", "python3", "the Python interpreter")
	s.StringVar(&o.source, "source", "python", "`directory` of the meshnode package; empty for the installed one")
	s.Time(&o.timeout, "timeout", time.Hour, time.Second, "limit of a trial, with all its numbers of nodes")
	s.StringVar(&o.from, "from", "", "measure nothing, and report these comma-separated `files` of --json together")
	s.StringVar(&o.chart, "chart", "", "write an SVG chart of speed-up against nodes to `file`")

	s.Validate = func() error {
		if o.from != "" {
			return o.load(&s.Options)
		}
		return o.validate()
	}
	s.Cases = o.cases
	s.Finish = o.finish
	s.Document = func(trials suite.Trials, missed []string) any {
		return document{Results: resultsOf(trials), Missed: append([]string{}, missed...)}
	}
	return s
}

func (o *options) validate() error {
	for _, text := range suite.Names(o.nodeList) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n >= cluster.MaxHosts {
			return fmt.Errorf("--nodes must list numbers from 1 to %d, not %q", cluster.MaxHosts-1, text)
		}
		o.nodes = append(o.nodes, n)
	}
	if len(o.nodes) == 0 {
		return errors.New("--nodes must not be empty")
	}
	slices.Sort(o.nodes)
	o.nodes = slices.Compact(o.nodes)

	machines := slices.Max(o.nodes) + 1
	partOfCore := o.share >= cluster.MinShare && o.share <= 1
	switch {
	case !(o.scale > 0):
		return errors.New("--scale must be positive")
	case o.share != 0 && !partOfCore:
		return fmt.Errorf("--share must be 0, or %g to 1", cluster.MinShare)
	case float64(machines)*o.share > float64(runtime.NumCPU()):
		return fmt.Errorf("%d machines, with the client, do not fit on %d cores; lower --share", machines, runtime.NumCPU())
	case o.chart != "" && (o.nodes[0] != 1 || len(o.nodes) == 1):
		return errors.New("--chart needs --nodes with 1 and a larger number")
	}
	return cluster.CheckMachines()
}

// cases returns the workloads as cases of the harness. With --from, their trials repeat the saved results.
func (o *options) cases() (cases []suite.Case) {
	for _, w := range workloads {
		c := suite.Case{Name: w.name, About: fmt.Sprintf(w.about, w.size)}
		c.Run = func(t *suite.Trial) { o.measure(t, w) }
		if o.from != "" {
			c.Run = o.replay
			c.Optional = !slices.ContainsFunc(o.saved, func(r result) bool { return r.Case == w.name })
		}
		cases = append(cases, c)
	}
	return cases
}

// finish compares the results with each other, and draws the chart.
func (o *options) finish(trials suite.Trials) {
	all := resultsOf(trials)
	for _, t := range trials {
		tabulate(t, all)
	}
	if o.chart == "" {
		return
	}

	svg, err := drawChart(all)
	if err == nil {
		err = os.WriteFile(o.chart, svg, 0o644)
	}
	trials[len(trials)-1].Error(err) // a problem of any trial fails the run
}
