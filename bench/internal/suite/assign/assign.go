// Package assign measures how well the scheduler assigns tasks to workers. It runs tasks of known
// length on a local mesh and compares the makespan with its lower bound.
//
// Cases with the same mesh shape share one mesh for all their trials.
package assign

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/meshnode/meshnode/bench/internal/suite"
)

const usage = `Measure how close the makespan of a job comes to its lower bound.

Usage:
  go run ./bench assign [flags]

Jobs are submitted at one node, and every result is checked. Tasks sleep, so a mesh can
have more nodes than the machine has cores. The nodes run in this process unless a
case mentions processes. Each repeat runs every case once, and meshes are reused.

With --bin, every node is a process of that meshnode binary. Only the no-op cases tiny,
few and many can run, and their tasks copy their input with the built-in operation cat.
Compare such figures only with other runs that use --bin.

Examples:
  go run ./bench assign --cases even,skew --warmup 2 --repeats 10
  go run ./bench assign --cases few --bin ./meshnode
  go run ./bench assign --cases few --repeats 1 --cpuprofile cpu.prof

Columns:
  makespan  from the first submission until the last job is final
  submit    from the first submission until the last job is committed
  bound     total work divided by capacity, or the longest task if that is longer
  ratio     makespan divided by bound
  waited    the makespan as a waiting client observes it
  fewest    tasks of all stages run by the least busy node
  most      the same for the busiest node
  extra     task runs beyond one per task
  messages  messages and RPCs that all nodes sent, per task
  cpu       CPU time of all nodes, per task

The exit status is 1 if a result is wrong or, with --check, a target was missed.
`

// options holds the flags beyond the common ones.
type options struct {
	scale float64
	thin  int
	spin  bool
	limit time.Duration
}

// report is the output of --json.
type report struct {
	Scale   float64   `json:"scale"`
	Thin    int       `json:"thin"`
	Spin    bool      `json:"spin"`
	Cores   int       `json:"cores"`
	Results []*result `json:"results"`
	Missed  []string  `json:"missed"` // missed targets
}

// gcPercent is the GOGC value that "meshnode start" uses.
const gcPercent = 200

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	program().Serve()
	newSuite().Main(args)
}

func newSuite() *suite.Suite {
	const maxScale = 100
	s, o := suite.New("assign", usage, 1, 5, suite.MaxSlowTrials), &options{}
	s.Float64Var(&o.scale, "scale", 1, "`factor` by which to scale all task lengths")
	s.Count(&o.thin, "thin", 1, 1, suite.Unlimited, "keep only every `n`th task")
	s.BoolVar(&o.spin, "spin", false, "busy-wait instead of sleeping; needs a core for each node")
	s.Time(&o.limit, "limit", 5*time.Minute, time.Millisecond, "timeout of one trial")
	s.Validate = func() error {
		if !(o.scale > 0 && o.scale <= maxScale) {
			return fmt.Errorf("--scale must be above 0 and at most %d", maxScale)
		}
		return nil
	}
	s.Cases = func() (cases []suite.Case) {
		for _, e := range experiments() {
			c := suite.Case{Name: e.name, About: e.about}
			c.Run = func(t *suite.Trial) { runTrial(t, *o, e.thin(o.thin, o.scale)) }
			if s.Bin != "" && e.bound() > 0 {
				c.Unfit = func() error { return errors.New("cannot run with --bin, because its tasks are Go functions") }
			}
			cases = append(cases, c)
		}
		return cases
	}
	s.Document = func(trials suite.Trials, missed []string) any {
		for _, t := range trials {
			r := t.Detail.(*result)
			r.Right, r.Problem = t.Problem == "", t.Problem
		}
		return report{o.scale, o.thin, o.spin, runtime.NumCPU(), suite.Details[*result](trials), missed}
	}
	return s
}
