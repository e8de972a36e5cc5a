// Package race times meshnode beside its strongest rivals, from the user's file to the user's file.
//
// Each workload is a row of a table. The entrants of a race take turns on the same input, in one
// goroutine.
package race

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/dataset"
	"github.com/meshnode/meshnode/testnet"
)

const usage = `Time meshnode beside its strongest rivals, as a user times it.

Usage:
  go run ./bench race [flags]

Run it from the repository root. --python must have the packages in bench/rivals/race.txt.
Every trial writes its own input, and every answer is checked. The cases after sql-filter run
only if --cases names them.

The nodes are running before the clock starts. A case that is marked [cold] times both sides
from the start of their commands. One that is marked [warm] leaves out the start of both sides'
programs. Rivals get the locale of a task, C.UTF-8, but sort by bytes where meshnode does.

A case on the meshnode binary runs in each of --modes. The row "meshnode" has the first mode,
and the row of the second is named after its flag. The nodes have the directory of --python on
their PATH, which opens it to the sandbox. A sandboxed command takes longer if --dir is in /tmp.

Columns:
  Time     seconds until the command returns with its result on disk
  Ratio    meshnode's time divided by this rival's in the same trial; one column for each mode
  Excess   seconds by which meshnode exceeds the time that this rival's target allows
  Held     the part of Time from the job's commit until its result is known
  Query    the part of DuckDB's Time after its start-up
  Exit     in first-pool and later-pool, seconds until the program has also exited
  Calls    in the go-durable cases, the part of Time until all calls have run
  Archive  there, the part that is the nodes' CPU time in the next 7 s, while they archive jobs
  Collect  there, the part for collecting garbage; for River, a vacuum and a checkpoint
  CPU      CPU seconds of the whole command, including its start-up, and of the nodes and tasks
  Final    seconds until the job is final; the next entrant starts only then
  Sent     bytes that the submitter's node sends until then, per byte of input
  Written  bytes that this node and the command write to disk, per byte of input
  Disk     on a bare machine, MiB that all processes of both machines write to disk until then
  Syncs    there, flushes of the disk's cache until then; other programs' flushes count too
  Peak     the largest resident set of a node since the case began

The environment cases and edit start two new nodes for each trial, with a link of 1gbit between
them. The worker cannot see the submitter's files. They need Linux, root, ip and tc.

With --link, the submitter is behind a link of that rate, and the only rival is one node.
This needs Linux, root, ip and tc. Its cases are these, with smaller inputs below 1gbit:
`

// options holds the flags beyond the common ones.
type options struct {
	python, venv, source, taskMemory, sortMemory string
	nodes, slots, copies, testnet                int
	scale                                        float64
	link                                         cluster.Rate
	rivals, without                              string
	modes                                        modeList
	releaseBin, releaseSource                    string
	churn, pause                                 time.Duration
	scaling, alone, kill, combine                bool
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	program().Serve()
	s, _ := newSuite("race", usage+suite.List((&options{link: cluster.Gbit}).cases(nil)), 1, 3)
	s.Main(args)
}

// program returns the program of the nodes that run Go functions.
func program() *cluster.Program {
	funcs := dataset.Funcs()
	funcs["identity"] = node.MapFunc(identity)
	maps.Copy(funcs, call.Funcs(durableIdentity))
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	return &cluster.Program{Name: "race", Config: node.Config{Funcs: funcs, Logger: logger}}
}

func newSuite(name, usage string, warmup, repeats int) (*suite.Suite, *options) {
	s, o := suite.New(name, usage, warmup, repeats, suite.MaxTrials), &options{}
	s.Count(&o.nodes, "nodes", 0, 1, cluster.MaxProcesses, "number of nodes (default: 2, 3 with --link, or as the case says)")
	s.Count(&o.slots, "slots", 1, 1, suite.Unlimited, "slots of each node; a rival gets a worker for each slot of the mesh")
	s.Float64Var(&o.scale, "scale", 1, "multiply the size of each input")
	s.StringVar(&o.python, "python", "python3", "the Python interpreter")
	s.StringVar(&o.venv, "venv", "", "`directory` of the virtual environment that the environment cases send")
	s.StringVar(&o.source, "source", "python", "`directory` of the meshnode package; empty for the installed one")
	o.modes = defaultModes()
	s.Var(&o.modes, "modes", "`flags` with which the nodes run commands: sandbox, allow-exec, or both")
	s.StringVar(&o.releaseBin, "release-bin", "", "`binary` of an earlier release, which then is a rival in each mode")
	s.StringVar(&o.releaseSource, "release-source", "", "`directory` of that release's meshnode package")
	s.Time(&o.pause, "pause", sqlPause, 0, "`time` between the two queries of the sql cases with a pause")
	s.StringVar(&o.taskMemory, "task-memory", "", "the --task-memory of each node")
	s.Var(&o.link, "link", "put the submitter behind a link of this `rate`, such as 20mbit or 1gbit")
	s.BoolVar(&o.scaling, "scaling", false, "pin each node to its own core, and race one such node (needs taskset)")
	s.BoolVar(&o.alone, "alone", false, "run no rivals, except those that compute the expected answer")
	s.StringVar(&o.without, "without", "", "comma-separated `rivals` to leave out, such as Ray")
	s.BoolVar(&o.kill, "kill", false, "kill a node when 40 % of the tasks are done, in the flow- and loop- cases")
	s.StringVar(&o.rivals, "rivals", "", "further `rivals` of the flow- cases: "+strings.Join(flowRivals, ", "))
	s.Count(&o.copies, "copies", 0, 0, suite.Unlimited, "copies of inputs and results in the flow- cases (default 3)")
	s.BoolVar(&o.combine, "combine", true, "use the reducer as a combiner in the flow- cases; GNU parallel has none")
	s.StringVar(&o.sortMemory, "memory", "512M", "buffer `size` of GNU sort in the flow- cases")
	s.Count(&o.testnet, "testnet", 0, 0, testnet.MaxNodes, "run this many nodes in this process, in the loop- and go- cases")
	s.Time(&o.churn, "churn", 0, 0, "`interval` between kills of testnet nodes, which restart, in the loop- cases")
	s.Plan, s.StopAtProblem, s.Validate, s.Document = suite.ByCase, true, o.validate, document
	s.Cases = func() []suite.Case { return o.cases(&s.Options) }
	return s, o
}

func (o *options) validate() error {
	for _, name := range suite.Names(o.rivals) {
		if !slices.Contains(flowRivals, name) {
			return fmt.Errorf("unknown rival %q; the rivals are %s", name, strings.Join(flowRivals, ", "))
		}
	}
	for _, name := range o.leftOut() {
		if !slices.ContainsFunc(allRaces(), func(r race) bool { return r.canLeaveOut(name) }) {
			return fmt.Errorf("--without: no case has a rival %q that can be left out", name)
		}
	}
	switch {
	case (o.releaseBin == "") != (o.releaseSource == ""):
		return errors.New("--release-bin and --release-source need each other")
	case !(o.scale > 0):
		return errors.New("--scale must be positive")
	case o.scaling && o.alone:
		return errors.New("--scaling and --alone cannot be combined")
	case o.kill && !o.canLoseProcess():
		return errors.New("--kill needs at least 3 processes; with --testnet, use --churn instead")
	case o.churn != 0 && (o.testnet < 8 || o.churn < time.Second):
		return errors.New("--churn must be at least 1s and needs a --testnet of at least 8 nodes")
	}
	return nil
}

// leftOut returns the names in --without, which may contain spaces.
func (o *options) leftOut() []string {
	return strings.FieldsFunc(o.without, func(r rune) bool { return r == ',' })
}

// canLoseProcess reports whether the nodes are processes, and a majority of them outlives one.
func (o *options) canLoseProcess() bool {
	return o.testnet <= 0 && o.nodes != 1 && o.nodes != 2
}

func allRaces() []race {
	return slices.Concat(races, pausedSQLRaces, flowRaces(), loopRaces, partRaces, transferRaces(),
		[]race{spreadRace, spreadSQLRace}, environmentRaces, []race{editRace, queueRace, bulkQueueRace})
}

// cases returns the races as cases of the harness.
func (o *options) cases(common *suite.Options) (cases []suite.Case) {
	all := allRaces()
	if o.link > 0 {
		all = linkRaces(o.link)
	}
	for i, r := range all {
		c := suite.Case{Name: r.name, About: r.about(), Optional: i >= len(races)}
		c.Unfit = func() error { return o.unfit(r, common.Bin) }
		c.Run = func(t *suite.Trial) { newHeat(t, *o, r).run() }
		cases = append(cases, c)
	}
	return cases
}

// unfit returns why a race cannot do what the flags ask.
func (o *options) unfit(r race, bin string) error {
	switch on := r.ours.on; {
	case r.name == "move-many" && o.nodes > maxReceivers:
		return fmt.Errorf("supports at most %d --nodes, not %d", maxReceivers, o.nodes)
	case o.scaling && on != binary:
		return errors.New("cannot run with --scaling")
	case o.kill && !r.faults, o.churn > 0 && !r.faults:
		return errors.New("cannot run with --kill or --churn")
	case o.testnet > 0 && on != thisProgram:
		return errors.New("cannot run with --testnet")
	case bin != "" && on == thisProgram:
		return errors.New("cannot run with --bin, because its tasks are Go functions")
	case o.releaseBin != "" && !on.isBinary():
		return errors.New("cannot run with --release-bin, because it does not use the meshnode binary")
	case r.needsVenv:
		return o.checkVenv()
	}
	return nil
}

// document returns the output of --json.
func document(trials suite.Trials, _ []string) any {
	type result struct {
		Case    string             `json:"case"`
		Seconds map[string]float64 `json:"seconds"`  // by entrant
		PeakRSS int64              `json:"peak_rss"` // in bytes
		Figures []*suite.Figure    `json:"figures"`
	}
	var results []result
	for _, t := range trials {
		r := result{t.Case, map[string]float64{}, inBytes(suite.Trials{t}, peak), t.Figures}
		for _, f := range t.Figures {
			if f.Name == elapsed {
				r.Seconds[f.Of] = t.Value(f.Of, elapsed)
			}
		}
		results = append(results, r)
	}
	return results
}

// inBytes returns the largest value of one of meshnode's figures in MiB.
func inBytes(trials suite.Trials, name string) int64 {
	return int64(trials.Largest(meshName, name) * mib)
}
