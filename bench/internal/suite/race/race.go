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

	"github.com/meshnode/meshnode/bench/internal/runner"
	"github.com/meshnode/meshnode/bench/internal/stats"
)

const usageHead = `Time meshnode beside its strongest rivals, as a user times it.

Usage:
  go run ./bench race [flags]

Run it from the repository root. --python must have the packages in bench/rivals/race.txt.
Every trial gets a new input, and every answer is checked. Start-up is not timed.
A ratio is meshnode's time divided by the rival's in the same trial.

Cases:
`

// options holds the parsed flags.
type options struct {
	races                  []race
	bin, python, memory    string
	nodes, warmup, repeats int
	scale                  float64
	scaling, alone         bool
	json, check, keep      bool
}

func usage() string {
	var b strings.Builder
	b.WriteString(usageHead)
	for _, r := range slices.Concat(races, daskRaces) {
		fmt.Fprintf(&b, "  %-9s %s\n", r.name, fmt.Sprintf(r.workload, r.size))
	}
	return b.String() + "\nFlags:\n"
}

func parse(args []string, stderr io.Writer) (o options, err error) {
	f := flag.NewFlagSet("race", flag.ContinueOnError)
	cases := f.String("cases", "", "comma-separated cases (default all)")
	f.StringVar(&o.bin, "bin", "", "the meshnode binary (default: build it)")
	f.StringVar(&o.python, "python", "python3", "the Python interpreter")
	f.StringVar(&o.memory, "task-memory", "", "the --task-memory of each node")
	f.IntVar(&o.nodes, "nodes", 2, "node processes of one slot, and workers of each rival")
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
	case o.nodes < 2 || o.repeats < 1 || o.warmup < 0 || o.scale <= 0:
		return o, errors.New("--nodes must be at least 2, --repeats at least 1, --warmup at least 0, and --scale positive")
	case o.scaling && o.alone:
		return o, errors.New("--scaling and --alone cannot be combined")
	}
	o.races, err = runner.Select(*cases, slices.Concat(races, daskRaces), func(r race) string { return r.name })
	return o, err
}

func measure(ctx context.Context, o options, stderr io.Writer) (all []trial, err error) {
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
		trials, err := t.run(ctx, r, stderr)
		if all = append(all, trials...); err != nil {
			return all, fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return all, nil
}

// report prints one row for each case and rival.
func report(w io.Writer, o options, all []trial) error {
	var missed []string
	table := []string{stats.Header([]string{"Case", "meshnode", "Rival", "Its time", "Ratio", "Target", "Node's peak MiB"})}
	for _, r := range o.races {
		if !slices.ContainsFunc(all, func(t trial) bool { return t.Case == r.name }) {
			missed = append(missed, r.name+": not measured")
			continue
		}
		of := func(get func(trial) float64) []float64 {
			return stats.Values(all, func(t trial) float64 {
				if t.Case != r.name {
					return stats.Unknown
				}
				return get(t)
			})
		}
		ours := stats.Spread(of(func(t trial) float64 { return t.Seconds[meshName] }), "%.3g")
		peak := stats.Spread(of(func(t trial) float64 { return float64(t.PeakRSS >> 20) }), "%.0f")
		rivals := o.rivals(r)
		if len(rivals) == 0 {
			table = append(table, stats.Row([]string{r.name, ours, "", "", "", "", peak}))
		}
		for _, rival := range rivals {
			theirs := of(func(t trial) float64 { return t.Seconds[rival.name] })
			ratios := of(func(t trial) float64 { return t.Seconds[meshName] / t.Seconds[rival.name] })
			target := ""
			if rival.target > 0 {
				target = fmt.Sprintf("%.2g", rival.target)
				if ratio := stats.Median(ratios); ratio > rival.target {
					missed = append(missed, fmt.Sprintf("%s: %.3g times %s, above %s", r.name, ratio, rival.name, target))
				}
			}
			table = append(table, stats.Row([]string{r.name, ours, rival.name, stats.Spread(theirs, "%.3g"), stats.Spread(ratios, "%.2f"), target, peak}))
		}
	}
	if o.json {
		return errors.Join(runner.PrintJSON(w, all), runner.Missed(o.check, len(missed)))
	}
	_, err := fmt.Fprintln(w, strings.Join(table, "\n"))
	return errors.Join(err, runner.PrintMissed(w, missed), runner.Missed(o.check, len(missed)))
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	suite := runner.Suite[options, trial]{Name: "race", Parse: parse, Measure: measure, Report: report}
	runner.Main(args, suite.Run)
}
