// Package durable measures the throughput of a durable Python job on real processes.
//
// All trials share one mesh and run in one goroutine.
package durable

import (
	"cmp"
	"context"
	_ "embed" // for the script
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
)

const usage = `Measure the throughput of a durable Python job.

Usage:
  go run ./bench durable [flags]

The job squares --items integers, and every result is checked. The time runs from the call of
meshnode.submit until results returns. CPU is the processor time of the caller, the nodes and
their tasks, which depends less on other load; it needs Linux.

Flags:
`

// aim is the target in items per second.
const aim = 2000

//go:embed job.py
var script string

type options struct {
	nodes, slots, items, repeats int
	bin, python, source          string
	json, check                  bool
}

type result struct {
	Items   int     `json:"items"`
	Seconds float64 `json:"seconds"`
	CPU     float64 `json:"cpu_seconds"`
	Rate    float64 `json:"items_per_second"`
}

func parse(args []string, stderr io.Writer) (o options, err error) {
	f := flag.NewFlagSet("durable", flag.ContinueOnError)
	f.IntVar(&o.nodes, "nodes", 3, "number of nodes")
	f.IntVar(&o.slots, "slots", 1, "slots per node")
	f.IntVar(&o.items, "items", 100_000, "items of the job")
	f.IntVar(&o.repeats, "repeats", 3, "number of trials")
	f.StringVar(&o.bin, "bin", "", "meshnode binary (default: build this tree's)")
	f.StringVar(&o.python, "python", "python3", "Python interpreter, which needs cloudpickle")
	f.StringVar(&o.source, "source", "python", "directory that contains the meshnode package")
	f.BoolVar(&o.json, "json", false, "print the results as JSON")
	f.BoolVar(&o.check, "check", false, "exit with status 1 if the target is missed")
	if err := runner.ParseFlags(f, usage, args, stderr); err != nil {
		return o, err
	}
	if o.nodes < 1 || o.slots < 1 || o.items < 1 || o.repeats < 1 {
		return o, errors.New("--nodes, --slots, --items and --repeats must be at least 1")
	}
	o.source, err = filepath.Abs(o.source)
	return o, err
}

func measure(ctx context.Context, o options, stderr io.Writer) (all []result, err error) {
	dir, done, err := runner.TempDir("durable", false, stderr)
	if err != nil {
		return nil, err
	}
	defer done()
	built := ""
	if o.bin == "" {
		if built, err = cluster.Build(ctx, dir); err != nil {
			return nil, err
		}
	}
	c, err := cluster.Start(ctx, cluster.Config{Nodes: o.nodes, Slots: o.slots, Bin: cmp.Or(o.bin, built), Dir: dir})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for range o.repeats {
		r, err := trial(ctx, o, c, stderr)
		if err != nil {
			return all, err
		}
		all = append(all, r)
	}
	return all, nil
}

func trial(ctx context.Context, o options, c *cluster.Cluster, stderr io.Writer) (result, error) {
	cmd := exec.CommandContext(ctx, o.python, "-c", script, strconv.Itoa(o.items))
	cmd.Env = append(os.Environ(), "MESHNODE_DIR="+c.Members[0].Home, "PYTHONPATH="+o.source)
	cmd.Stderr = stderr
	before := c.FamilyCPUSeconds()
	out, err := cmd.Output()
	if err != nil {
		return result{}, fmt.Errorf("running the job with %s: %w", o.python, err)
	}
	seconds, err := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
	if err != nil {
		return result{}, fmt.Errorf("reading the job's time: %w", err)
	}
	caller := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return result{o.items, seconds, c.FamilyCPUSeconds() - before + caller.Seconds(), float64(o.items) / seconds}, nil
}

func printResults(out io.Writer, o options, all []result) error {
	missed := 0
	for _, r := range all {
		if r.Rate < aim {
			missed++
		}
	}
	if o.json {
		return errors.Join(runner.PrintJSON(out, all), runner.Missed(o.check, missed))
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ITEMS\tSECONDS\tCPU\tITEMS/S\tAIM")
	for _, r := range all {
		fmt.Fprintf(w, "%d\t%.1f\t%.1f\t%.0f\t%d\n", r.Items, r.Seconds, r.CPU, r.Rate, aim)
	}
	return errors.Join(w.Flush(), runner.Missed(o.check, missed))
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	suite := runner.Suite[options, result]{Name: "durable", Parse: parse, Measure: measure, Report: printResults}
	runner.Main(args, suite.Run)
}
