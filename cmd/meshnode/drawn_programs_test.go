package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	execcommand "github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// outage is how long the flaky steps of a job fail, from the first one on.
	outage = 2 * time.Second
	// scriptFunc is the Go function that interprets a script.
	scriptFunc = "script@1"
)

// simulatedPrograms runs the programs of a simulation, as scripts and as a Go function, and records their runs.
type simulatedPrograms struct {
	names map[int]string // of the nodes in the story; constant once they run

	mu      sync.Mutex
	runs    []model.Run
	broken  map[int]bool
	outages map[string]time.Time // when each job's outage ends
}

func newSimulatedPrograms() *simulatedPrograms {
	return &simulatedPrograms{names: map[int]string{}, broken: map[int]bool{}, outages: map[string]time.Time{}}
}

func (s *simulatedPrograms) setBroken(i int, isBroken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken[i] = isBroken
}

func (s *simulatedPrograms) allRuns() []model.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.runs)
}

// scriptCall finds the script in a command, and the index that meshnode each has passed to it.
var scriptCall = regexp.MustCompile(`([\w-]+\.sh)(?: (\d+))?`)

// runShell is the shell of node i. A replica goes on after its script's last step.
func (s *simulatedPrograms) runShell(ctx context.Context, i int, text string, stdout io.Writer) (status int) {
	process := execcommand.SimulatedProcessOf(ctx)
	getenv := func(name string) string {
		value, _ := shellcmd.LookupEnv(process.Env, name)
		return value
	}
	words := scriptCall.FindStringSubmatch(text)
	dir := program.Dir(process.Dir)
	script, err := program.ParseShell(dir.Read(words[1]))
	if err != nil {
		fmt.Fprintln(process.Stderr, err)
		return 127
	}

	p := program.Process{
		Stdin: string(process.Stdin), Files: tickingDir{dir}, Index: cmp.Or(getenv(program.IndexVariable), words[2], "0"),
		Getenv: getenv, Stdout: stdout, Stderr: process.Stderr,
	}
	return s.run(ctx, i, getenv("MESHNODE_JOB"), script, p, process.HasPort)
}

// tickingDir lets the clock of the file system tick after each write. Virtual time does not move that clock, and a
// worker tells by it which of two files is newer.
type tickingDir struct{ program.Dir }

func (d tickingDir) Write(name, content string) {
	d.Dir.Write(name, content)
	filetree.AwaitTick()
}

// scriptItem is the argument of scriptFunc.
type scriptItem struct {
	Job    string
	Index  json.Number
	Script program.Script
	Nested string // see story.Nested

	// IsDurable makes the runs count for the job with call.ID, because a retry has the item of the first job.
	IsDurable bool   `json:",omitempty"`
	Backoff   string `json:",omitempty"` // see story.Backoff
}

// scriptCalls makes calls of scriptFunc, which each node defines for itself.
var scriptCalls = call.Define[scriptItem, json.Number](scriptFunc, nil)

// funcs returns the Go functions of node i.
func (s *simulatedPrograms) funcs(i int) map[string]node.Func {
	return call.Funcs(call.Define(scriptFunc, func(ctx context.Context, item scriptItem) (json.Number, error) {
		if item.IsDurable {
			item.Job, _, _ = strings.Cut(call.ID(ctx), "/")
			item.IsDurable = false // its subtask counts for this job too
		}
		if item.Nested != "" {
			return delegate(ctx, item)
		}
		return s.runItem(ctx, i, item)
	}))
}

// runItem runs the script of an item on node i.
func (s *simulatedPrograms) runItem(ctx context.Context, i int, item scriptItem) (json.Number, error) {
	if item.Backoff != "" && call.Attempt(ctx) == 1 {
		item.Script.Steps = []program.Step{{Verb: program.Exit}}
	}
	p := program.Process{
		Files: program.Tree{}, Index: string(item.Index), Stdout: io.Discard, Stderr: io.Discard,
		Getenv: func(string) string { return "" },
	}
	status := s.run(ctx, i, item.Job, item.Script, p, false)
	if status == 0 {
		return item.Index, nil
	}

	err := cmp.Or(ctx.Err(), fmt.Errorf("the script has the status %d", status))
	if item.Backoff == "error" {
		err = call.RetryAfter(story.Delay, err)
	}
	return "", err
}

// delegate leaves an item to a subtask. It outlasts the errors that are not the subtask's own.
func delegate(ctx context.Context, item scriptItem) (json.Number, error) {
	for {
		index, err := runSubtask(ctx, item)
		if err == nil || errors.As(err, new(*call.Error)) || !lifetime.Sleep(ctx, time.Second) {
			return index, err
		}
	}
}

func runSubtask(ctx context.Context, item scriptItem) (json.Number, error) {
	child := item
	child.Nested = ""
	if item.Nested == "job" {
		job, err := scriptCalls.Submit(ctx, call.Node(ctx), child, call.Tries(1))
		if err != nil {
			return "", err
		}
		return job.Wait(ctx)
	}
	values, err := scriptCalls.Map(ctx, call.Node(ctx), []scriptItem{child}, call.Tries(1))
	if err != nil {
		return "", err
	}
	return values[0], nil
}

// run runs a script of a job on node i.
func (s *simulatedPrograms) run(
	ctx context.Context, i int, job string, script program.Script, p program.Process, staysUp bool,
) (status int) {
	run := model.Run{Job: job, Index: p.Index, Attempt: call.Attempt(ctx), Node: s.names[i], Began: time.Now(), Status: 1}
	s.mu.Lock()
	at := len(s.runs)
	s.runs = append(s.runs, run)
	isBroken := s.broken[i]
	s.mu.Unlock()

	var output, log strings.Builder
	p.Stdout = io.MultiWriter(p.Stdout, &output)
	p.Stderr = io.MultiWriter(p.Stderr, &log)
	p.Sleep = func(d time.Duration) bool { return d == 0 || lifetime.Sleep(ctx, d) }
	p.InOutage = func() bool { return s.isInOutage(job) }
	if !isBroken {
		run.Status = script.Run(p)
	}
	run.Stopped = ctx.Err() != nil
	if staysUp && run.Status == 0 {
		<-ctx.Done()
	}

	run.Ended = time.Now()
	run.Output = output.String()
	run.Resumed = strings.Contains(log.String(), program.ResumeNote)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs[at] = run
	return run.Status
}

func (s *simulatedPrograms) isInOutage(job string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outages[job].IsZero() {
		s.outages[job] = time.Now().Add(outage)
	}
	return time.Now().Before(s.outages[job])
}

func itemsOf(j *model.Job) (items []scriptItem) {
	for _, index := range j.Indexes() {
		items = append(items, scriptItem{
			Job: j.Name(), Index: json.Number(index), Script: j.Script, Nested: j.Op.Value(story.Nested),
			IsDurable: j.IsDurable(), Backoff: j.Op.Value(story.Backoff),
		})
	}
	return items
}

func (s *simulation) Map(ctx context.Context, j *model.Job) (indexes []string, err error) {
	values, err := node.Map[scriptItem, json.Number](ctx, s.node(j.Owner.Name()), scriptFunc, itemsOf(j))
	for _, value := range values {
		indexes = append(indexes, string(value))
	}
	return indexes, err
}

func (s *simulation) Call(ctx context.Context, j *model.Job) (id string, err error) {
	if j.IsDurable() {
		return s.callDurably(ctx, j)
	}

	var lines strings.Builder
	for _, item := range itemsOf(j) {
		if err := json.NewEncoder(&lines).Encode(item); err != nil {
			return "", err
		}
	}
	n := s.node(j.Owner.Name())
	input, release, err := n.Lend(ctx, strings.NewReader(lines.String()))
	if err != nil {
		return "", err
	}
	defer release()

	spec := s.callSpec(j)
	spec.Inputs = []string{input.String()}
	spec.Split = int64(lines.Len() / len(j.Indexes())) // the lines are equally long
	job, err := n.Submit(ctx, spec, nil)
	return job.String(), err
}

// callSpec returns the job of a Go function, without its input.
func (s *simulation) callSpec(j *model.Job) node.JobSpec {
	spec := node.JobSpec{Name: j.Name(), Map: node.ProgramSpec{Kind: protocol.Func, Func: scriptFunc}}
	spec.Policy.Tries = j.Op.Number(story.Tries, 0)
	spec.Policy.Retries = spec.Policy.Tries
	spec.Policy.WaitForNode = true
	if j.Op.Has(story.Priority) {
		spec.Policy.Priority = protocol.MaxPriority
	}
	if j.Op.Has(story.Cores) {
		spec.Require.Cores = 2
	}
	if j.Op.Has(story.GPU) {
		spec.Require.MilliGPUs = protocol.WholeGPU
	}
	if j.Op.Has(story.On) {
		spec.Require.Nodes = []string{s.Place(j.Op.Value(story.On)).Name}
	}
	return spec
}
