// Command assign measures how well tasks find workers: it runs jobs of tasks of
// known length on a mesh on this machine, and compares the makespan with the
// shortest that there can be.
//
// Enter it with: go run ./bench/assign --help
//
// One trial runs at a time. A mesh is started for each shape that the cases ask
// for, and serves all of their trials.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/meshnode/meshnode/bench/crew"
	"github.com/meshnode/meshnode/bench/harness"
	"github.com/meshnode/meshnode/node"
)

// options are what the flags say.
type options struct {
	cases   string
	scale   float64
	thin    int
	spin    bool
	warmup  int
	repeats int
	limit   time.Duration
	json    bool
	check   bool
	profile string
	list    []experiment
}

const usage = `assign runs jobs on a mesh on this machine, submitted at one of its nodes, and
shows how far their makespan is from the shortest that there can be. Tasks sleep,
so that more nodes than cores can be measured; every result is checked. The nodes
are inside this process, unless a case speaks of processes.

Usage:
  go run ./bench/assign [flags]

Examples:
  go run ./bench/assign
  go run ./bench/assign --cases even,skew --warmup 2 --repeats 10
  go run ./bench/assign --cases tiny --json
  go run ./bench/assign --cases few --repeats 1 --cpuprofile cpu.prof && go tool pprof -top cpu.prof

Cases:
%s
Columns:
  submit    from the first submission until the last job is committed
  makespan  from the first submission until the last job is final
  bound     all capacity in use all the time, or the longest task alone
  ratio     makespan over bound
  waited    like makespan, as a waiting caller sees it
  fewest    tasks that a node ran, of all stages; most: the same
  extra     runs of tasks beyond one each
  messages  that all nodes sent each other, calls too, per task
  cpu       processor time of all nodes, in milliseconds a task

Cases alternate: each repeat runs all of them once, on meshes that stay.
The exit status is 1 if any result is wrong, and with --check also if a figure
misses its target.

Flags:
`

// garbage is how many percent of what is in use may be garbage before it is collected, as
// in a node that meshnode start runs.
const garbage = 200

func main() {
	node.ServeChild()
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(garbage)
	}
	crew.Serve(processConfig())
	harness.Main(program.Run)
}

var program = harness.Program[options, result]{Name: "assign", Parse: parse, Measure: measure, Report: show}

// parse reads the flags.
func parse(args []string, stderr io.Writer) (options, error) {
	o := options{}
	f := flag.NewFlagSet("assign", flag.ContinueOnError)
	f.StringVar(&o.cases, "cases", "", "comma-separated `names` of cases (all)")
	f.Float64Var(&o.scale, "scale", 1, "`factor` on the length of all tasks")
	f.IntVar(&o.thin, "thin", 1, "keep every `n`th task only")
	f.BoolVar(&o.spin, "spin", false, "let tasks take a processor each; only fair with a core for each node")
	f.IntVar(&o.warmup, "warmup", 1, "trials of each case that are not counted, at first")
	f.IntVar(&o.repeats, "repeats", 5, "trials of each case, in turn")
	f.DurationVar(&o.limit, "limit", 5*time.Minute, "how long one trial may take")
	f.BoolVar(&o.json, "json", false, "print every trial as JSON")
	f.BoolVar(&o.check, "check", false, "end with status 1 if a figure misses its target")
	f.StringVar(&o.profile, "cpuprofile", "", "write what took the processor's time in this process to this `file`, for go tool pprof")
	var cases strings.Builder
	for _, e := range experiments() {
		fmt.Fprintf(&cases, "  %-18s  %s%s\n", e.name, e.what, e.target)
	}
	if err := harness.Parse(f, fmt.Sprintf(usage, cases.String()), args, stderr); err != nil {
		return o, err
	}
	return o, o.validate()
}

// Bounds of what a run may ask of a machine.
const (
	maxRepeats = 100
	maxScale   = 100
)

// validate refuses what cannot be run, and finds the cases.
func (o *options) validate() error {
	switch {
	case o.repeats < 1 || o.repeats > maxRepeats || o.warmup < 0 || o.warmup > maxRepeats:
		return fmt.Errorf("--repeats takes 1 to %d, --warmup 0 to %d", maxRepeats, maxRepeats)
	case o.scale <= 0 || o.scale > maxScale:
		return fmt.Errorf("--scale takes a factor above 0, to %d", maxScale)
	case o.thin < 1 || o.limit <= 0:
		return errors.New("--thin and --limit take values above zero")
	}
	list, err := choose(o.cases)
	if err != nil {
		return err
	}
	for _, e := range list {
		o.list = append(o.list, e.thin(o.thin, o.scale))
	}
	return nil
}
