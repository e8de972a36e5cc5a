// Package suite is the harness of all benchmarks. A suite supplies its flags and a table of cases. The
// harness selects the cases, runs their trials, starts and stops their meshes, and reports the figures
// that they record.
//
// Trials run one at a time. A Suite runs once, and is not safe for concurrent use.
package suite

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
	"github.com/meshnode/meshnode/node"
)

// Suite is one benchmark command.
type Suite struct {
	*flag.FlagSet
	Options

	// Validate checks the flags that depend on each other. It may be nil.
	Validate func() error
	// Cases returns the cases for the flags' current values.
	Cases func() []Case
	// Plan orders the trials. The default is InTurn.
	Plan func(o Options, cases []Case) []Series
	// Finish adds the figures that compare trials with each other. It may be nil.
	Finish func(trials Trials)
	// Document returns the output of --json.
	Document func(trials Trials, missed []string) any
	// StopAtProblem ends the run at a trial with a problem, and leaves that trial out of the report.
	StopAtProblem bool
	// Tall gives each figure a row of the table, instead of a column.
	Tall bool

	usage  string
	limits map[string]func() error // by flag
	cases  []Case                  // the selected ones
}

// Case is one row of a suite's table.
type Case struct {
	Name, About string
	// Optional means that the case runs only if --cases names it.
	Optional bool
	// Unfit returns why the case cannot run with these flags or on this machine. It may be nil.
	Unfit func() error
	Run   func(*Trial)
}

// Series is a list of trials that share the meshes of [Trial.Shared].
type Series []Step

// Step is a planned trial. Those that count are numbered from 1, and warm-ups up to 0.
type Step struct {
	Case Case
	Run  int
}

// InTurn runs every case once in each repeat, so that a change in the machine's speed affects all
// cases alike.
func InTurn(o Options, cases []Case) []Series {
	var steps Series
	for run := 1 - o.Warmup; run <= o.Repeats; run++ {
		for _, c := range cases {
			steps = append(steps, Step{c, run})
		}
	}
	return []Series{steps}
}

// ByCase runs all trials of a case before the next case, which gets new meshes.
func ByCase(o Options, cases []Case) (plan []Series) {
	for _, c := range cases {
		plan = append(plan, InTurn(o, []Case{c})...)
	}
	return plan
}

// Main runs the suite with the given flags and exits.
func (s *Suite) Main(args []string) {
	node.ServeChild()
	runner.Main(args, s.Run)
}

// Run runs the suite and returns the exit status: 1 for a failure and 2 for a usage error.
func (s *Suite) Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	command := runner.Suite[Options, *Trial]{Name: s.Name(), Parse: s.parse, Measure: s.measure, Report: s.report}
	return command.Run(ctx, args, stdout, stderr)
}

// List formats cases for a help text.
func List(cases []Case) string {
	var b strings.Builder
	for _, c := range cases {
		fmt.Fprintf(&b, "  %-17s %s\n", c.Name, c.About)
	}
	return b.String()
}

// Names splits a comma-separated list.
func Names(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// selectCases selects the cases that --cases names, all of which must be able to run. Without that
// flag, it selects those that can run, and reports the others.
func (s *Suite) selectCases(stderr io.Writer) error {
	all, named := s.Cases(), s.Selection != ""
	var wanted []Case
	for _, name := range Names(s.Selection) {
		i := slices.IndexFunc(all, func(c Case) bool { return c.Name == name })
		if i < 0 {
			return fmt.Errorf("unknown case %q", name)
		}
		wanted = append(wanted, all[i])
	}
	if !named {
		wanted = slices.DeleteFunc(all, func(c Case) bool { return c.Optional })
	}
	for _, c := range wanted {
		var err error
		if c.Unfit != nil {
			err = c.Unfit()
		}
		switch {
		case err == nil:
			s.cases = append(s.cases, c)
		case named:
			return fmt.Errorf("the case %s %w", c.Name, err)
		default:
			fmt.Fprintf(stderr, "skipped: the case %s %v\n", c.Name, err)
		}
	}
	if len(s.cases) == 0 {
		return errors.New("no case is selected")
	}
	return nil
}

// measure runs the plan and returns the trials that count, even with an error.
func (s *Suite) measure(ctx context.Context, _ Options, stderr io.Writer) (trials []*Trial, err error) {
	root, cleanup, err := runner.TempDir(s.parent, s.Name(), s.keep, stderr)
	if err != nil {
		return nil, err
	}
	defer cleanup()
	if s.profile != "" {
		f, err := os.Create(s.profile)
		if err == nil {
			defer f.Close()
			err = pprof.StartCPUProfile(f)
		}
		if err != nil {
			return nil, fmt.Errorf("starting the CPU profile: %w", err)
		}
		defer pprof.StopCPUProfile()
	}
	for _, steps := range s.Plan(s.Options, s.cases) {
		meshes := &shared{meshes: map[any]*cluster.Cluster{}}
		for _, step := range steps {
			t := &Trial{Options: s.Options, Case: step.Case.Name, Run: step.Run, ctx: ctx, root: root, shared: meshes, stderr: stderr}
			err = t.run(step.Case.Run)
			if ctx.Err() != nil {
				err = errors.New("interrupted")
			} else if t.Problem != "" && (s.StopAtProblem || t.Run < 1) {
				err = errors.New(t.failure())
			}
			if err != nil {
				break
			}
			fmt.Fprintln(stderr, t.progress())
			if t.Run > 0 {
				trials = append(trials, t)
			}
		}
		if err = errors.Join(err, meshes.close(s.keep)); err != nil {
			break
		}
	}
	return trials, err
}
