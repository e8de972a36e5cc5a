// Package mesh measures membership: how fast a mesh forms, what it costs when idle, and how soon it
// detects failures. It uses both in-process nodes and meshnode processes, which it kills, stops,
// overloads and disconnects.
//
// Trials run one at a time, each on a new mesh. Only the churn case uses several goroutines.
package mesh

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
	"github.com/meshnode/meshnode/node"
)

// options holds the parsed flags.
type options struct {
	cases   string
	nodes   int
	victims int
	repeats int
	settle  time.Duration
	pause   time.Duration
	idle    time.Duration
	busy    time.Duration
	churn   time.Duration
	// overload is measured in virtual time.
	overload time.Duration
	every    time.Duration
	away     time.Duration
	net      string
	bin      string
	level    string
	keep     bool
	json     bool
	check    bool
	list     []scenario
}

const usage = `Measure how a mesh forms, what it costs when idle and how it detects failures.

Usage:
  go run ./bench mesh [flags]

Each node records when each member's state last changed, and how often the member was
suspected or declared dead. The benchmark reads these records afterward, so its queries
do not disturb the measurement. Only churn reads views as it runs, one at a time.

Examples:
  go run ./bench mesh --cases converge,detect
  go run ./bench mesh --cases busy --busy 1m
  go build -o meshnode ./cmd/meshnode && go build -o meshbench ./bench
  sudo ./meshbench mesh --bin ./meshnode --net namespaces --cases idle,heal --check

Cases:
%s
Namespaces need Linux, root and ip(8); cases that require them are skipped without
these. With --net namespaces the other cases with processes use them too: idle uses
one in all, to count the bytes on the wire, and the rest use one per node, up to %d.

The exit status is 1 if a trial could not be measured or, with --check, a target was
missed.

Flags:
`

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	node.ServeChild()
	runner.Main(args, suite.Run)
}

var suite = runner.Suite[options, result]{Name: "mesh", Parse: parse, Measure: measure, Report: printResults}

func parse(args []string, stderr io.Writer) (options, error) {
	o := options{}
	f := flag.NewFlagSet("mesh", flag.ContinueOnError)
	f.StringVar(&o.cases, "cases", "", "comma-separated `names` of cases (default: all that this machine can run)")
	f.IntVar(&o.nodes, "nodes", 0, "number of nodes (default: depends on the case)")
	f.IntVar(&o.victims, "victims", 3, "nodes that detect kills, and nodes that it stops, one at a time")
	f.IntVar(&o.repeats, "repeats", 1, "trials of each case")
	f.DurationVar(&o.settle, "settle", 10*time.Second, "wait between startup and measurement")
	f.DurationVar(&o.pause, "pause", 7*time.Second, "wait after injecting or healing a fault before querying the nodes")
	f.DurationVar(&o.idle, "idle", 30*time.Second, "how long an idle mesh is measured")
	f.DurationVar(&o.busy, "busy", 10*time.Minute, "how long busy keeps its nodes busy")
	f.DurationVar(&o.churn, "churn", 10*time.Minute, "how long churn lasts")
	f.DurationVar(&o.overload, "overload", time.Hour, "how long overloaded lasts, in virtual time")
	f.DurationVar(&o.every, "every", 5*time.Second, "how often churn kills a node and starts one")
	f.DurationVar(&o.away, "away", 15*time.Second, "how long heal keeps the link down")
	f.StringVar(&o.net, "net", cluster.OnLoopback, "`network` of the processes: "+cluster.OnLoopback+", or "+cluster.InNamespaces+" (needs Linux and root)")
	f.StringVar(&o.bin, "bin", "", "meshnode `binary` to measure (default: build this tree)")
	f.StringVar(&o.level, "log-level", "warn", "`level` of the nodes' logs")
	f.BoolVar(&o.keep, "keep", false, "keep the nodes' directories and logs, and print their location")
	f.BoolVar(&o.json, "json", false, "print every trial as JSON")
	f.BoolVar(&o.check, "check", false, "exit with status 1 if a target is missed")
	var cases strings.Builder
	for _, s := range scenarios() {
		fmt.Fprintf(&cases, "  %-11s  %s\n", s.name, s.description)
	}
	if err := runner.ParseFlags(f, fmt.Sprintf(usage, cases.String(), cluster.MaxHosts), args, stderr); err != nil {
		return o, err
	}
	return o, o.validate(stderr)
}

// maxRepeats limits --repeats and --victims.
const maxRepeats = 100

// validate checks the flags and selects the cases.
func (o *options) validate(stderr io.Writer) error {
	switch {
	case o.repeats < 1 || o.repeats > maxRepeats || o.victims < 1 || o.victims > maxRepeats:
		return fmt.Errorf("--repeats and --victims must be 1 to %d", maxRepeats)
	case o.settle < 0 || o.pause < 0 || o.idle <= 0 || o.busy <= 0 || o.churn <= 0 || o.overload <= 0 || o.every <= 0 || o.away <= 0:
		return errors.New("--idle, --busy, --churn, --overload, --every and --away must be positive; --settle and --pause must not be negative")
	}
	if err := cluster.CheckNet(o.net); err != nil {
		return err
	}
	// Checking creates a namespace, so do it only if the run may need one.
	var namespaceErr error
	if o.cases == "" || o.net == cluster.InNamespaces || namesNetworkedCase(o.cases) {
		namespaceErr = cluster.CheckNamespaces()
	}
	if o.net == cluster.InNamespaces && namespaceErr != nil {
		return namespaceErr
	}
	list, skipped, err := selectCases(o.cases, o.nodes, o.victims, namespaceErr)
	for _, why := range skipped {
		fmt.Fprintln(stderr, "skipped:", why)
	}
	o.list = list
	return err
}

// measure runs the selected cases in turn, --repeats times.
func measure(ctx context.Context, o options, stderr io.Writer) ([]result, error) {
	dir, done, err := runner.TempDir("", "mesh", o.keep, stderr)
	if err != nil {
		return nil, err
	}
	defer done()
	if o.bin == "" && needsProcesses(o.list) {
		if o.bin, err = cluster.Build(ctx, dir); err != nil {
			return nil, err
		}
	}
	var results []result
	for i := range o.repeats {
		for _, s := range o.list {
			r := runTrial(ctx, o, s, dir, i+1)
			if ctx.Err() != nil {
				return results, errors.New("interrupted")
			}
			fmt.Fprintln(stderr, r.line())
			results = append(results, r)
		}
	}
	return results, nil
}
