// Package race times meshnode beside its strongest rivals, from the user's file to the user's file.
//
// The entrants of a race are shell scripts that take turns on the same input, in one goroutine.
package race

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
)

const usageHead = `Time meshnode beside its strongest rivals, as a user times it.

Usage:
  go run ./bench race [flags]

Run it from the repository root. --python must have the packages in bench/rivals/race.txt.
Every trial gets a new input, and every answer is checked. Start-up is not timed.

With --link, the submitter is behind a link of that rate, and the only rival is one node.
This needs Linux, root, ip and tc.

Columns:
  Time        seconds until the command returns with its result on disk
  Ratio       meshnode's time divided by this rival's in the same trial
  Difference  meshnode's time minus this rival's
  Final       seconds until the job is final; the next entrant starts only then
  Sent        bytes that the submitter's node sends until then, per byte of input
  Written     bytes that this node and the command write to disk, per byte of input
`

// options holds the parsed flags.
type options struct {
	races                  []race
	bin, python, memory    string
	nodes, warmup, repeats int
	scale                  float64
	link                   cluster.Rate
	scaling, alone         bool
	json, check, keep      bool
}

func usage() string {
	var b strings.Builder
	b.WriteString(usageHead)
	list := func(title string, races []race) {
		fmt.Fprintf(&b, "\n%s:\n", title)
		for _, r := range races {
			fmt.Fprintf(&b, "  %-9s %s\n", r.name, fmt.Sprintf(r.workload, r.size))
		}
	}
	list("Cases", slices.Concat(races, daskRaces))
	list("Cases of --link 1gbit (slower links get smaller inputs)", linkRaces(cluster.Gbit))
	return b.String() + "\nFlags:\n"
}

func parse(args []string, stderr io.Writer) (o options, err error) {
	f := flag.NewFlagSet("race", flag.ContinueOnError)
	cases := f.String("cases", "", "comma-separated cases (default all)")
	f.StringVar(&o.bin, "bin", "", "the meshnode binary (default: build it)")
	f.StringVar(&o.python, "python", "python3", "the Python interpreter")
	f.StringVar(&o.memory, "task-memory", "", "the --task-memory of each node")
	f.IntVar(&o.nodes, "nodes", 0, "node processes of one slot, and workers of each rival (default 2, or 3 with --link unless pinned)")
	f.Var(&o.link, "link", "put the submitter behind a link of this `rate`, such as 20mbit or 1gbit")
	f.IntVar(&o.warmup, "warmup", 1, "trials to discard")
	f.IntVar(&o.repeats, "repeats", 3, "trials of each case")
	f.Float64Var(&o.scale, "scale", 1, "multiply the size of each input")
	f.BoolVar(&o.scaling, "scaling", false, "pin each node to its own core, and make one pinned node the only rival (needs taskset)")
	f.BoolVar(&o.alone, "alone", false, "run no rivals")
	f.BoolVar(&o.json, "json", false, "print every trial as JSON")
	f.BoolVar(&o.check, "check", false, "exit with status 1 if a target is missed")
	f.BoolVar(&o.keep, "keep", false, "keep the nodes' directories and logs")
	if err := runner.ParseFlags(f, usage(), args, stderr); err != nil {
		return o, err
	}
	switch {
	case o.nodes != 0 && o.nodes < 2 || o.repeats < 1 || o.warmup < 0 || o.scale <= 0:
		return o, errors.New("--nodes must be at least 2, --repeats at least 1, --warmup at least 0, and --scale positive")
	case o.scaling && o.alone:
		return o, errors.New("--scaling and --alone cannot be combined")
	}
	all := slices.Concat(races, daskRaces)
	if o.link > 0 {
		all = linkRaces(o.link)
	}
	o.races, err = runner.Select(*cases, all, func(r race) string { return r.name })
	return o, err
}

func measure(ctx context.Context, o options, stderr io.Writer) (all []trial, err error) {
	if o.link > 0 {
		if err := cluster.CheckNamespaces(); err != nil {
			return nil, fmt.Errorf("--link needs network namespaces: %w", err)
		}
	}
	dir, cleanup, err := runner.TempDir("race", o.keep, stderr)
	if err != nil {
		return nil, err
	}
	defer cleanup()
	t, err := newTrack(ctx, o, dir)
	if err != nil {
		return nil, err
	}
	for _, r := range o.races {
		trials, err := track{t.options.of(r), t.dir}.run(ctx, r, stderr)
		if all = append(all, trials...); err != nil {
			return all, fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return all, nil
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	suite := runner.Suite[options, trial]{Name: "race", Parse: parse, Measure: measure, Report: report}
	runner.Main(args, suite.Run)
}
