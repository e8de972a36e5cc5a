// Package sandbox measures what start --sandbox adds to a command and to a Python pool call.
//
// The trials run one at a time, and alternate between two nodes so that noise affects both alike.
package sandbox

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
	"github.com/meshnode/meshnode/bench/internal/stats"
)

const usage = `Measure the cost of the sandbox.

Usage:
  go run ./bench sandbox [flags]

Each case runs on a node with --allow-exec and on one with --sandbox, each with one slot.

Cases:
  command  meshnode each with --commands commands that print their argument
  call     --calls calls of Pool.apply, one at a time; needs the Python package

Flags:
`

// Targets for the added time, in milliseconds. That of a call is about the noise between trials.
const (
	commandAim = 6
	callAim    = 0.05
)

// callScript prints the median time of a call in milliseconds.
const callScript = `
import statistics, sys, time, meshnode
with meshnode.Pool(1) as pool:
    times = []
    for i in range(int(sys.argv[1])):
        began = time.perf_counter()
        assert pool.apply(abs, (-i,)) == i
        times.append(time.perf_counter() - began)
print(1000 * statistics.median(times))
`

type options struct {
	bin, python              string
	commands, calls, repeats int
	json, check              bool
}

// result holds the medians of one case, in milliseconds.
type result struct {
	Case      string  `json:"case"`
	AllowExec float64 `json:"allow_exec_ms"`
	Sandbox   float64 `json:"sandbox_ms"`
	Aim       float64 `json:"aim_ms"` // the most that the sandbox may add
}

func parse(args []string, stderr io.Writer) (o options, err error) {
	f := flag.NewFlagSet("sandbox", flag.ContinueOnError)
	f.StringVar(&o.bin, "bin", "", "meshnode binary (default: build this tree's)")
	f.StringVar(&o.python, "python", "python3", "interpreter that can import meshnode")
	f.IntVar(&o.commands, "commands", 1000, "commands in a trial")
	f.IntVar(&o.calls, "calls", 5000, "calls in a trial")
	f.IntVar(&o.repeats, "repeats", 5, "trials of each case")
	f.BoolVar(&o.json, "json", false, "print the results as JSON")
	f.BoolVar(&o.check, "check", false, "exit with status 1 if a target is missed")
	if err := runner.ParseFlags(f, usage, args, stderr); err != nil {
		return o, err
	}
	if o.commands < 1 || o.calls < 1 || o.repeats < 1 {
		return o, errors.New("--commands, --calls and --repeats must be at least 1")
	}
	return o, nil
}

func measure(ctx context.Context, o options, stderr io.Writer) (all []result, err error) {
	dir, done, err := runner.TempDir("sandbox", false, stderr)
	if err != nil {
		return nil, err
	}
	defer done()
	if o.bin == "" {
		if o.bin, err = cluster.Build(ctx, dir); err != nil {
			return nil, err
		}
	}
	var homes [2]string
	for i := range homes {
		c, startErr := cluster.Start(ctx, cluster.Config{Nodes: 1, Bin: o.bin, Dir: filepath.Join(dir, strconv.Itoa(i)), Sandbox: i == 1})
		if startErr != nil {
			return nil, startErr
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		homes[i] = c.Members[0].Home
	}
	for _, c := range []struct {
		name  string
		aim   float64
		trial func(context.Context, options, string) (float64, error)
	}{{"command", commandAim, timeCommand}, {"call", callAim, timeCall}} {
		var times [2][]float64
		for i := range 2 * o.repeats {
			ms, err := c.trial(ctx, o, homes[i%2])
			if err != nil {
				return all, fmt.Errorf("case %s: %w", c.name, err)
			}
			times[i%2] = append(times[i%2], ms)
		}
		slices.Sort(times[0])
		slices.Sort(times[1])
		all = append(all, result{c.name, stats.Median(times[0]), stats.Median(times[1]), c.aim})
	}
	return all, nil
}

func timeCommand(ctx context.Context, o options, home string) (float64, error) {
	var lines strings.Builder
	for i := range o.commands {
		fmt.Fprintln(&lines, i)
	}
	began := time.Now()
	out, err := output(ctx, home, lines.String(), o.bin, "each", "-k", "echo")
	if err == nil && out != lines.String() {
		err = errors.New("the commands printed the wrong output")
	}
	return 1000 * time.Since(began).Seconds() / float64(o.commands), err
}

func timeCall(ctx context.Context, o options, home string) (float64, error) {
	out, err := output(ctx, home, "", o.python, "-c", callScript, strconv.Itoa(o.calls))
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(strings.TrimSpace(out), 64)
}

// output runs a client of the node in home, and returns its standard output.
func output(ctx context.Context, home, input, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stdin, cmd.Stderr = append(os.Environ(), "MESHNODE_DIR="+home), strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", program, err, &stderr)
	}
	return string(out), nil
}

func printResults(out io.Writer, o options, all []result) error {
	missed := 0
	for _, r := range all {
		if r.Sandbox-r.AllowExec > r.Aim {
			missed++
		}
	}
	if o.json {
		return errors.Join(runner.PrintJSON(out, all), runner.Missed(o.check, missed))
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CASE\tALLOW-EXEC\tSANDBOX\tADDED\tAIM")
	for _, r := range all {
		fmt.Fprintf(w, "%s\t%.3f ms\t%.3f ms\t%+.3f ms\t%g ms\n", r.Case, r.AllowExec, r.Sandbox, r.Sandbox-r.AllowExec, r.Aim)
	}
	return errors.Join(w.Flush(), runner.Missed(o.check, missed))
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	suite := runner.Suite[options, result]{Name: "sandbox", Parse: parse, Measure: measure, Report: printResults}
	runner.Main(args, suite.Run)
}
