package dataset

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"sync"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Pipeline is a named computation with an argument of type A that produces elements of type T.
type Pipeline[A, T any] struct {
	name   string
	build  func(f *Flow, arg A) Set[T]
	adjust func(*node.JobSpec)
}

// registry holds the functions of all pipelines in the program. Like the drivers of database/sql,
// it is global, so that every node built from the same source has every pipeline.
var registry = struct {
	sync.Mutex
	pipelines map[string]runnable
}{pipelines: map[string]runnable{}}

// runnable is a Pipeline of any types.
type runnable interface {
	serve(ctx context.Context, in io.Reader, out, log io.Writer) error
	runTask(r *run, out io.Writer) error
}

// Define registers a pipeline. The function build describes it, and is called by the submitter and
// again by every task. For the same argument, build must create the same sets by the same
// operations. It must not depend on anything else, such as the time or map iteration order. The
// argument can have any element type, and should be at most a few kilobytes.
//
// Call Define during program initialization, typically for a package-level variable. It panics if
// the name is empty, too long or already defined.
func Define[A, T any](name string, build func(f *Flow, arg A) Set[T]) *Pipeline[A, T] {
	p := &Pipeline[A, T]{name: name, build: build}
	registry.Lock()
	defer registry.Unlock()
	if name == "" || len(name) > protocol.MaxName/2 || registry.pipelines[name] != nil {
		panic(fmt.Sprintf("dataset: invalid pipeline name %q: it must be unique and have 1 to %d bytes", name, protocol.MaxName/2))
	}
	registry.pipelines[name] = p
	return p
}

// Funcs returns the functions of all defined pipelines. Pass them as node.Config.Funcs to every
// embedded node that should run them in its own process.
func Funcs() map[string]node.Func {
	registry.Lock()
	defer registry.Unlock()
	funcs := map[string]node.Func{}
	for name, p := range registry.pipelines {
		funcs[name] = p.serve
	}
	return funcs
}

// With returns a copy of the pipeline that calls adjust on each job before submitting it. Adjust
// may set the priority, copies, requirements and similar fields, but must not change the stages.
func (p *Pipeline[A, T]) With(adjust func(*node.JobSpec)) *Pipeline[A, T] {
	out := *p
	out.adjust = adjust
	return &out
}

// invocation holds the arguments of a task.
type invocation struct {
	_           struct{} `cbor:",toarray"`
	Stage       int
	Combine     bool
	Fingerprint []byte // the fingerprint of the stages
	Arg         []byte
}

// compiled holds the stages of a pipeline for one argument.
type compiled struct {
	last   *op
	stages []*stage
}

// make builds the stages. It converts a panic in the pipeline function to an error.
func (p *Pipeline[A, T]) make(arg A) (m compiled, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("building the pipeline %q panicked: %v\n%s", p.name, r, debug.Stack())
		}
	}()
	f := &Flow{}
	s := p.build(f, arg)
	if flowOf(s.op) != f {
		return m, fmt.Errorf("the pipeline %q returns a set of another pipeline", p.name)
	}
	m.last = s.op
	if m.stages, err = compile(s.op); err != nil {
		return m, fmt.Errorf("the pipeline %q: %w", p.name, err)
	}
	if len(m.stages)+2 > protocol.MaxStages {
		return m, fmt.Errorf("the pipeline %q has %d stages, but a job's limit is %d: "+
			"run its iterations as separate jobs, linked by Handles", p.name, len(m.stages), protocol.MaxStages)
	}
	return m, nil
}

// serve runs a task in a node's process.
func (p *Pipeline[A, T]) serve(ctx context.Context, _ io.Reader, out, log io.Writer) error {
	inv := node.Of(ctx)
	if inv == nil || len(inv.Args) == 0 {
		return fmt.Errorf("%q is a pipeline: submit it with its Run or Submit", p.name)
	}
	return p.runTask(&run{ctx: ctx, inv: inv, beside: inv.Beside, scratch: inv.Scratch, log: log}, out)
}

// runTask rebuilds the pipeline, and runs the stage that the task's arguments name.
func (p *Pipeline[A, T]) runTask(r *run, out io.Writer) error {
	var given invocation
	if err := protocol.Decode(r.inv.Args, &given); err != nil {
		return loadError("the arguments of the pipeline %q: %v", p.name, err)
	}
	args, err := codecOf[A]()
	if err != nil {
		return loadError("the argument of the pipeline %q: %v", p.name, err)
	}
	arg, err := args.decode(given.Arg)
	if err != nil {
		return loadError("the argument of the pipeline %q: %v", p.name, err)
	}
	m, err := p.make(arg)
	if err != nil {
		return loadError("%v", err)
	}
	if !bytes.Equal(fingerprint(m.stages), given.Fingerprint) || given.Stage < 0 || given.Stage >= len(m.stages) {
		return loadError("the pipeline %q has other stages here than where it was submitted: "+
			"it must not depend on the time, the machine or map iteration order", p.name)
	}
	return r.runStage(m.stages[given.Stage], given.Combine, out)
}

// loadError returns a failure that would occur on every node.
func loadError(format string, args ...any) error {
	return &subprocess.Error{Kind: protocol.FailLoad, Text: fmt.Sprintf(format, args...)}
}

// maxArgsBytes bounds the total size of all stages' arguments in a manifest.
const maxArgsBytes = protocol.MaxManifest * 3 / 4

// spec returns the job that computes the pipeline for arg. The function parts looks up the parts of
// other jobs' results.
func (p *Pipeline[A, T]) spec(arg A, parts func(protocol.CID) ([]protocol.CID, error)) (spec node.JobSpec, m compiled, err error) {
	args, err := codecOf[A]()
	if err != nil {
		return spec, m, fmt.Errorf("%w: the argument of the pipeline %q: %w", node.ErrInput, p.name, err)
	}
	given := invocation{}
	if given.Arg, err = args.append(nil, arg); err != nil {
		return spec, m, fmt.Errorf("%w: the argument of the pipeline %q: %w", node.ErrInput, p.name, err)
	}
	if m, err = p.make(arg); err != nil {
		return spec, m, fmt.Errorf("%w: %w", node.ErrInput, err)
	}
	if n := len(given.Arg) + 64; n > protocol.MaxArgs || n*len(m.stages) > maxArgsBytes {
		return spec, m, fmt.Errorf("%w: the argument of the pipeline %q takes %d bytes in each of %d stages, "+
			"but the limits are %d per stage and %d in total: pass a path or a Handle instead",
			node.ErrInput, p.name, len(given.Arg), len(m.stages), protocol.MaxArgs-64, maxArgsBytes)
	}
	given.Fingerprint = fingerprint(m.stages)
	spec.Name = p.name
	for _, s := range m.stages {
		one, err := p.stageSpec(s, given, parts)
		if err != nil {
			return spec, m, err
		}
		spec.Stages = append(spec.Stages, one)
	}
	if p.adjust != nil {
		p.adjust(&spec)
	}
	return spec, m, nil
}

// stageSpec converts a stage to its specification.
func (p *Pipeline[A, T]) stageSpec(s *stage, given invocation, parts func(protocol.CID) ([]protocol.CID, error)) (node.StageSpec, error) {
	out := node.StageSpec{Name: s.name, Kind: s.kind, Width: s.width, Pairs: true, From: names(s.from), Beside: names(s.beside)}
	given.Stage = s.number
	program := node.ProgramSpec{Kind: protocol.Func, Func: p.name, Args: node.Args(protocol.Encode(given))}
	switch s.mode {
	case splitting:
		out.Steps = []node.ProgramSpec{flow.Splitters(s.target.parts)}
		return out, nil
	case sampling:
		out.Steps = []node.ProgramSpec{program, flow.Pick(s.target.parts)}
	case partitioning:
		d := s.target.exchange
		out.Steps, out.Partitions, out.By, out.Packed = []node.ProgramSpec{program}, s.partitions, d.by, d.packed
		if d.combine != nil {
			given.Combine = true
			out.Combine = &node.ProgramSpec{Kind: protocol.Func, Func: p.name, Args: node.Args(protocol.Encode(given))}
		}
	default:
		out.Steps = []node.ProgramSpec{program}
	}
	return out, s.readInput(&out, parts)
}

// readInput sets the inputs of a stage that begins with a source.
func (s *stage) readInput(out *node.StageSpec, parts func(protocol.CID) ([]protocol.CID, error)) error {
	if s.reads != nil || s.fused[0].input == nil {
		return nil
	}
	in := s.fused[0].input
	paths, err := in.expand()
	if err != nil {
		return fmt.Errorf("%w: %s: %w", node.ErrInput, s.fused[0], err)
	}
	out.Inputs, out.Record, out.Split, out.Tasks = paths, in.record, in.split, in.tasks
	out.Text, out.SkipHidden = in.text, in.text
	out.PortableSplits = len(paths) > 0 // functions can observe split boundaries
	out.Width = 0
	if s.mode == sampling && len(in.paths) > 0 && in.record >= 0 {
		out.Sample, out.Split = flow.SampleBytes, flow.SampleSplit
	}
	if !in.job.Defined() {
		return nil
	}
	found, err := parts(in.job)
	if err != nil {
		return fmt.Errorf("%s: %w", s.fused[0], err)
	}
	if len(found) != s.fused[0].parts {
		return fmt.Errorf("%w: %s: the result has %d partitions, but its handle has %d", node.ErrInput, s.fused[0], len(found), s.fused[0].parts)
	}
	for _, part := range found {
		out.Inputs = append(out.Inputs, part.String())
	}
	return nil
}

func names(stages []*stage) []string {
	var out []string
	for _, s := range stages {
		out = append(out, s.name)
	}
	return out
}

// Plan returns the stages of the job for arg. It returns [node.ErrInput] if the pipeline is
// invalid.
func (p *Pipeline[A, T]) Plan(arg A) (*Plan, error) {
	m, err := p.make(arg)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", node.ErrInput, err)
	}
	return &Plan{name: p.name, stages: m.stages}, nil
}

// In adds the pipeline's operations to the flow of another pipeline, and returns the resulting set.
func (p *Pipeline[A, T]) In(f *Flow, arg A) Set[T] { return p.build(f, arg) }
