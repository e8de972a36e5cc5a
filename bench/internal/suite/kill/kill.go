// Package kill measures what node failures cost a running job. It starts meshnode processes, kills,
// stops or disconnects some of them in the middle of a job, and compares the result with the
// expected bytes.
//
// Trials run one at a time, each on a new mesh. A trial runs in one goroutine, except for its probe
// jobs.
package kill

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
)

// options holds the parsed flags.
type options struct {
	cases   string
	nodes   int
	slots   int
	tasks   int
	length  time.Duration
	sort    bool
	at      int
	warmup  int
	repeats int
	net     string
	check   bool
	limit   time.Duration
	away    time.Duration
	bin     string
	level   string
	keep    bool
	json    bool
	list    []scenario
}

const usage = `Measure what node failures cost a running job.

Usage:
  go run ./bench kill [flags]

Each trial starts a new mesh of meshnode processes and injects a fault when part of the
job is done. A task reads a number, sleeps and prints its square, and the result must
equal the expected bytes. Tasks also log their starts and ends to a file outside the
mesh, so the counts of runs do not rely on what the nodes report.

Examples:
  go run ./bench kill --cases worker,stop-submitter --warmup 1 --repeats 5
  go run ./bench kill --cases worker,steward0 --sort
  go run ./bench kill --nodes 20 --cases third --tasks 1000 --length 1s
  go build -o meshbench ./bench
  sudo ./meshbench kill --net namespaces --bin ./meshnode --cases partition

Cases (the baseline, none, runs before and after each of the others):
%s
The last four cases need --net namespaces, Linux and root. Each node then runs in its
own network namespace, on a bridge that the benchmark creates and removes. The tasks
of a stopped node are separate processes: they finish, but nothing reports them.

Columns:
  finished  trials whose job became final
  right     trials whose result was correct
  makespan  from the commit until the observer, a healthy node, reports final
  ratio     makespan divided by the mean of the two adjacent baselines
  on the capacity left
            the same, but the baseline's work after the fault is spread over the
            surviving nodes only
  over      makespan minus the mean of the baselines
  lost      finished results that were lost: the largest drop in the number of done
            tasks, but at most redone
  extra     task starts beyond one per task
  again     tasks that started more than once
  redone    tasks that started again after a run had ended
  next      from the fault until the next task is done
  pause     longest time after the fault in which no task was done
  noticed   until the observer considers no victim alive
  accepted  until every surviving node has committed a new job, all submitted at once
  ended     right, wrong, said (not final, and the status explains why) or silent
            (not final, and the status gives no reason)

The exit status is 1 if a trial was wrong or silent, did not finish in a case that must
finish, or had a problem, such as a job that ended before the fault. With --check it is
also 1 if a target was missed.

Flags:
`

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	runner.Main(args, suite.Run)
}

var suite = runner.Suite[options, result]{Name: "kill", Parse: parse, Measure: measure, Report: printResults}

func parse(args []string, stderr io.Writer) (options, error) {
	o := options{}
	f := flag.NewFlagSet("kill", flag.ContinueOnError)
	f.StringVar(&o.cases, "cases", "", "comma-separated `names` of cases (default: all that --nodes and --net allow)")
	f.IntVar(&o.nodes, "nodes", 8, "number of nodes")
	f.IntVar(&o.slots, "slots", 1, "tasks that a node runs at once")
	f.IntVar(&o.tasks, "tasks", 400, "number of tasks")
	f.DurationVar(&o.length, "length", 50*time.Millisecond, "how long a task sleeps")
	f.BoolVar(&o.sort, "sort", false, "sort the tasks' output, whose intermediate results are not replicated")
	f.IntVar(&o.at, "at", 40, "`percent` of the tasks that are done when the fault is injected")
	f.IntVar(&o.warmup, "warmup", 0, "baseline trials to run first and discard")
	f.IntVar(&o.repeats, "repeats", 1, "trials of each case")
	f.StringVar(&o.net, "net", cluster.OnLoopback, "`network` of the nodes: "+cluster.OnLoopback+", or "+cluster.InNamespaces+" (needs Linux and root)")
	f.BoolVar(&o.check, "check", false, "exit with status 1 if a target is missed")
	f.DurationVar(&o.limit, "limit", 0, "job timeout (default: 90s plus three times the ideal makespan)")
	f.DurationVar(&o.away, "away", 15*time.Second, "duration of a temporary fault")
	f.StringVar(&o.bin, "bin", "", "meshnode `binary` to measure (default: build this tree)")
	f.StringVar(&o.level, "log-level", "warn", "`level` of the nodes' logs")
	f.BoolVar(&o.keep, "keep", false, "keep the nodes' directories and logs, and print their location")
	f.BoolVar(&o.json, "json", false, "print every trial as JSON")
	var cases strings.Builder
	for _, s := range scenarios() {
		fmt.Fprintf(&cases, "  %-14s  %s\n", s.name, s.description)
	}
	if err := runner.ParseFlags(f, fmt.Sprintf(usage, cases.String()), args, stderr); err != nil {
		return o, err
	}
	return o, o.validate()
}

// Limits on the flags, and the terms of the default --limit.
const (
	maxNodes   = 64
	maxTasks   = 10_000
	maxRepeats = 100
	limitBase  = 90 * time.Second
	limitTimes = 3
)

// validate checks the flags and selects the cases.
func (o *options) validate() error {
	switch {
	case o.nodes < 5 || o.nodes > maxNodes:
		return fmt.Errorf("--nodes must be 5 to %d, not %d: three stewards, a worker and an observer each need a node", maxNodes, o.nodes)
	case o.tasks < 10 || o.tasks > maxTasks:
		return fmt.Errorf("--tasks must be 10 to %d, not %d", maxTasks, o.tasks)
	case o.slots < 1 || o.length <= 0 || o.limit < 0 || o.away <= 0:
		return errors.New("--slots, --length and --away must be positive, and --limit must not be negative")
	case o.at < 1 || o.at > 90:
		return fmt.Errorf("--at must be 1 to 90 percent, not %d", o.at)
	case o.repeats < 1 || o.repeats > maxRepeats:
		return fmt.Errorf("--repeats must be 1 to %d, not %d", maxRepeats, o.repeats)
	case o.warmup < 0 || o.warmup > maxRepeats:
		return fmt.Errorf("--warmup must be 0 to %d, not %d", maxRepeats, o.warmup)
	case o.net == cluster.InNamespaces && o.nodes > cluster.MaxHosts:
		return fmt.Errorf("--net %s supports at most %d nodes, not %d", cluster.InNamespaces, cluster.MaxHosts, o.nodes)
	}
	if err := cluster.CheckNet(o.net); err != nil {
		return err
	}
	if o.limit == 0 {
		o.limit = limitBase + limitTimes*time.Duration(o.tasks)*o.length/time.Duration(o.nodes*o.slots)
	}
	var err error
	if o.list, err = selectCases(o.cases, o.nodes, o.net, o.sort); err != nil || o.net == cluster.OnLoopback {
		return err
	}
	return cluster.CheckNamespaces()
}

// measure runs the selected cases --repeats times.
func measure(ctx context.Context, o options, stderr io.Writer) ([]result, error) {
	dir, done, err := runner.TempDir("", "kill", o.keep, stderr)
	if err != nil {
		return nil, err
	}
	defer done()
	if o.bin == "" {
		if o.bin, err = cluster.Build(ctx, dir); err != nil {
			return nil, err
		}
	}
	return runSeries(ctx, o, dir, stderr)
}

// runSeries runs the trials in order, with a baseline trial before and after each fault.
func runSeries(ctx context.Context, o options, dir string, stderr io.Writer) ([]result, error) {
	var results []result
	trial := func(s scenario, run int) error {
		r := runTrial(ctx, o, s, dir, run)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		fmt.Fprintln(stderr, r.line())
		results = append(results, r)
		return nil
	}
	none, quiet := o.list[0], 0
	for range o.warmup {
		quiet++
		if err := trial(none, quiet); err != nil {
			return nil, err
		}
		if r := results[len(results)-1]; !acceptable(o.list, r) {
			return nil, fmt.Errorf("warmup: %s", r.failure())
		}
	}
	results = nil
	for i := range o.repeats {
		for _, s := range o.list {
			if s.fault == noFault && i > 0 && len(o.list) > 1 {
				continue // the last baseline of the previous repeat serves this one too
			}
			run := i + 1
			if s.fault == noFault {
				quiet++
				run = quiet
			}
			if err := trial(s, run); err != nil {
				return results, err
			}
			if s.fault == noFault {
				continue
			}
			quiet++
			if err := trial(none, quiet); err != nil {
				return results, err
			}
		}
	}
	compare(o, results)
	return results, nil
}
