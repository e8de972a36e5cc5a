package suite

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
)

// Unlimited is the upper limit of a flag that has none.
const Unlimited = math.MaxInt

// Limits of --warmup and --repeats. The plan of a run lists all of its trials before the first starts.
const (
	MaxTrials     = 100_000
	MaxSlowTrials = 100 // for trials that take many seconds each
)

// Options holds the flags that all suites have.
type Options struct {
	Selection       string // the value of --cases
	Warmup, Repeats int
	Bin             string // empty unless --bin is given; see Trial.Binary

	level, parent, profile string
	json, check, keep      bool
}

// New returns a suite with the common flags. Its help is usage, followed by its cases and flags.
func New(name, usage string, warmup, repeats, maxTrials int) *Suite {
	s := &Suite{FlagSet: flag.NewFlagSet(name, flag.ContinueOnError), Plan: InTurn, usage: usage}
	s.limits = map[string]func() error{}
	s.StringVar(&s.Selection, "cases", "", "comma-separated `names` of cases (default: all that can run)")
	s.Count(&s.Warmup, "warmup", warmup, 0, maxTrials, "trials to run first and discard")
	s.Count(&s.Repeats, "repeats", repeats, 1, maxTrials, "trials of each case")
	s.StringVar(&s.Bin, "bin", "", "meshnode `binary` to measure (default: this tree's code)")
	s.StringVar(&s.level, "log-level", "warn", "`level` of the nodes' logs")
	s.StringVar(&s.parent, "dir", "", "`directory` for inputs and nodes (default: the temporary one)")
	s.StringVar(&s.profile, "cpuprofile", "", "write a CPU profile of this process to `file`")
	s.BoolVar(&s.keep, "keep", false, "keep the inputs and the nodes' directories and logs, and print their location")
	s.BoolVar(&s.json, "json", false, "print the results as JSON")
	s.BoolVar(&s.check, "check", false, "exit with status 1 if a target is missed")
	return s
}

// Count defines an integer flag that accepts the values from least to most.
func (s *Suite) Count(p *int, name string, value, least, most int, usage string) {
	s.IntVar(p, name, value, usage)
	s.limits[name] = func() error {
		switch {
		case *p < least && most == Unlimited:
			return fmt.Errorf("--%s must be at least %d, not %d", name, least, *p)
		case *p < least || *p > most:
			return fmt.Errorf("--%s must be %d to %d, not %d", name, least, most, *p)
		}
		return nil
	}
}

// Time defines a duration flag that accepts the values from least upward.
func (s *Suite) Time(p *time.Duration, name string, value, least time.Duration, usage string) {
	s.DurationVar(p, name, value, usage)
	s.limits[name] = func() error {
		if *p < least {
			return fmt.Errorf("--%s must be at least %s, not %s", name, least, *p)
		}
		return nil
	}
}

// Net defines --net. See [cluster.CheckNet].
func (s *Suite) Net(p *string) {
	s.StringVar(p, "net", cluster.OnLoopback, "`network` of the processes: loopback, or namespaces (needs Linux and root)")
}

func (s *Suite) parse(args []string, stderr io.Writer) (Options, error) {
	err := runner.ParseFlags(s.FlagSet, s.usage+"\nCases:\n"+List(s.Cases())+"\nFlags:\n", args, stderr)
	s.Visit(func(f *flag.Flag) {
		if limit := s.limits[f.Name]; limit != nil {
			err = cmp.Or(err, limit())
		}
	})
	if err == nil && s.Validate != nil {
		err = s.Validate()
	}
	if err == nil {
		err = s.selectCases(stderr)
	}
	return s.Options, err
}
