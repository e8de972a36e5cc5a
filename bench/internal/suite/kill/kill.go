// Package kill measures what node failures cost a running job. It starts meshnode processes, kills,
// stops or disconnects some of them in the middle of a job, and compares the result with the
// expected bytes.
//
// Trials run one at a time, each on a new mesh. A trial runs in one goroutine, except for its probe
// jobs.
package kill

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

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

The baseline, none, runs before and after each of the other cases.

The last four cases need --net namespaces, Linux and root. Each node then runs in its
own network namespace, on a bridge that the benchmark creates and removes. The tasks
of a stopped node are separate processes: they finish, but nothing reports them.

Columns:
  makespan  from the commit until the observer, a healthy node, reports final
  ratio     makespan divided by the mean of the two adjacent baselines
  on the capacity left
            the same, but the baseline's work after the fault is spread over the
            surviving nodes only
  over      makespan minus the mean of the baselines
  over capacity
            makespan minus the time on the capacity left
  lost      finished results that were lost: the largest drop in the number of done
            tasks, but at most redone
  extra     task starts beyond one per task
  again     tasks that started more than once
  redone    tasks that started again after a run had ended
  next      from the fault until the next task is done
  pause     longest time after the fault in which no task was done
  noticed   until the observer considers no victim alive
  accepted  until every surviving node has committed a new job, all submitted at once
  Notes     the outcome, and the job's last state and progress. An outcome is right,
            wrong, said (not final, and the status explains why) or silent (not final,
            and the status gives no reason)

The exit status is 1 if a trial was wrong or silent, did not finish in a case that must
finish, or had a problem, such as a job that ended before the fault. With --check it is
also 1 if a target was missed.
`

// options holds the flags beyond the common ones.
type options struct {
	nodes, slots, tasks, at int
	length, limit, away     time.Duration
	sort                    bool
	net                     string
}

// report is the output of --json.
type report struct {
	Tasks   int       `json:"tasks"`
	Length  string    `json:"length"`
	Nodes   int       `json:"nodes"`
	Slots   int       `json:"slots"`
	At      int       `json:"at_percent"`
	Net     string    `json:"net"`
	Cores   int       `json:"cores"`
	Results []*result `json:"results"`
	Missed  []string  `json:"missed"` // missed targets
}

// Main runs the suite with the given flags and exits.
func Main(args []string) { newSuite().Main(args) }

func newSuite() *suite.Suite {
	s, o := suite.New("kill", usage, 0, 1, suite.MaxSlowTrials), &options{}
	s.Count(&o.nodes, "nodes", 8, 5, 64, "number of nodes; three coordinators, a worker and an observer each need one")
	s.Count(&o.slots, "slots", 1, 1, suite.Unlimited, "tasks that a node runs at once")
	s.Count(&o.tasks, "tasks", 400, 10, 10_000, "number of tasks")
	s.Time(&o.length, "length", 50*time.Millisecond, time.Nanosecond, "how long a task sleeps")
	s.BoolVar(&o.sort, "sort", false, "sort the tasks' output, whose intermediate results are not replicated")
	s.Count(&o.at, "at", 40, 1, 90, "`percent` of the tasks that are done when the fault is injected")
	s.Time(&o.limit, "limit", 0, 0, "job timeout (default: 90s plus three times the ideal makespan)")
	s.Time(&o.away, "away", 15*time.Second, time.Nanosecond, "duration of a temporary fault")
	s.Net(&o.net)
	s.Validate = func() error {
		o.limit = cmp.Or(o.limit, 90*time.Second+3*time.Duration(o.tasks)*o.length/time.Duration(o.nodes*o.slots))
		if o.net == cluster.InNamespaces && o.nodes > cluster.MaxHosts {
			return fmt.Errorf("--net %s supports at most %d nodes, not %d", o.net, cluster.MaxHosts, o.nodes)
		}
		return cluster.CheckNet(o.net)
	}
	s.Cases = func() (cases []suite.Case) {
		for _, c := range scenarios() {
			cases = append(cases, suite.Case{
				Name: c.name, About: c.about,
				Unfit: func() error { return o.unfit(c) }, Run: func(t *suite.Trial) { runTrial(t, *o, c) },
			})
		}
		return cases
	}
	s.Plan = func(common suite.Options, cases []suite.Case) []suite.Series {
		return plan(common, s.Cases()[0], cases)
	}
	s.Finish = func(trials suite.Trials) { finish(*o, trials) }
	s.Document = func(trials suite.Trials, missed []string) any {
		results := suite.Details[*result](trials)
		return report{o.tasks, o.length.String(), o.nodes, o.slots, o.at, o.net, runtime.NumCPU(), results, missed}
	}
	return s
}

func (o options) unfit(s scenario) error {
	switch {
	case s.minNodes > o.nodes:
		return fmt.Errorf("needs --nodes %d or more", s.minNodes)
	case s.attached && o.sort:
		return errors.New("runs a job of its own, and cannot be combined with --sort")
	case s.fault >= cutOff && o.net != cluster.InNamespaces:
		return fmt.Errorf("needs --net %s: connections on loopback cannot be cut", cluster.InNamespaces)
	}
	return nil
}

// plan puts a baseline trial before and after each fault. Only the baseline is warmed up.
func plan(o suite.Options, baseline suite.Case, cases []suite.Case) []suite.Series {
	faults := slices.DeleteFunc(slices.Clone(cases), func(c suite.Case) bool { return c.Name == baselineCase })
	if len(faults) == 0 {
		return suite.InTurn(o, []suite.Case{baseline})
	}
	steps, baselines := suite.InTurn(suite.Options{Warmup: o.Warmup, Repeats: 1}, []suite.Case{baseline})[0], 1
	for _, step := range suite.InTurn(suite.Options{Repeats: o.Repeats}, faults)[0] {
		baselines++
		steps = append(steps, step, suite.Step{Case: baseline, Run: baselines})
	}
	return []suite.Series{steps}
}
