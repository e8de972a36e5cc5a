// Package flowtest runs jobs in the current process, one task at a time, to test code that builds
// stages. It uses no network, and uses the disk only for scratch files.
//
// [Run] uses the same stage layout and task runner as a node. It replaces only the capture of
// inputs, which are strings here. It is safe for concurrent use.
package flowtest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/feature/tables/rowgroups"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Result is the output of a job.
type Result struct {
	Text  string   // the complete output
	Parts []string // the output of each task of the last computing stage
	// Manifest holds the job's stage layout.
	Manifest *protocol.Manifest
	Counters []protocol.Counter // of all tasks, not summed
}

// Run runs a job whose programs are functions or built-in operations. The maps provide the inputs
// and functions by name.
func Run(job api.JobSpec, inputs map[string]string, funcs map[string]task.Func) (Result, error) {
	b := &blocks{data: map[protocol.CID][]byte{}}
	dir, err := os.MkdirTemp("", "flowtest-*")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir)
	m, err := layout(b, job, inputs)
	if err != nil {
		return Result{}, err
	}
	r := task.NewRunner(task.Config{Store: b, Inputs: b, Funcs: funcs, Dir: dir})
	r.Parquet = rowgroups.Read
	results, err := runAll(r, b, m)
	if err != nil {
		return Result{}, err
	}
	out := Result{Manifest: m}
	for _, o := range slices.Concat(results...) {
		out.Counters = append(out.Counters, o.Counters...)
	}
	out.Text, err = b.read(results[len(results)-1][0].Result)
	for _, o := range results[scheduler.DataStage(m)] {
		part, e := b.read(o.Result)
		out.Parts, err = append(out.Parts, part), errors.Join(err, e)
	}
	return out, err
}

// layout builds the job's manifest, and validates it like a submitted one.
func layout(b *blocks, job api.JobSpec, inputs map[string]string) (*protocol.Manifest, error) {
	job.Split = cmp.Or(job.Split, 1<<20)
	split := func(ctx context.Context, s *api.StageSpec) (submit.SplitTable, error) {
		return b.split(ctx, s, submit.CutOf(&job, s, 1), inputs)
	}
	stages, err := submit.Lay(context.Background(), job.Stages, program, split)
	if err != nil {
		return nil, err
	}
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		return nil, err
	}
	m := submit.NewManifest(time.Now(), &job, stages)
	if m.Submitter, err = peer.IDFromPrivateKey(key); err == nil {
		_, err = protocol.SignManifest(*m, key)
	}
	return m, err
}

func program(_ context.Context, spec *api.ProgramSpec) (*protocol.Program, error) {
	switch p := (&protocol.Program{Kind: spec.Kind, Func: spec.Func, Args: []byte(spec.Args)}); p.Kind {
	case protocol.Builtin:
		return p, ops.Check(p.Func, p.Args)
	case protocol.Func:
		return p, nil
	}
	return nil, fmt.Errorf("programs of kind %s do not run here", spec.Kind)
}

// runAll runs every task in order, and returns the outputs by stage.
func runAll(r *task.Runner, b *blocks, m *protocol.Manifest) ([][]task.Output, error) {
	results := make([][]task.Output, len(m.Stages))
	for s := range m.Stages {
		for i := range m.Stages[s].Tasks {
			w := task.Work{Manifest: m, Task: protocol.Key{Stage: s, Index: i}}
			if m.Stages[s].IsSource() {
				w.Inputs = append(w.Inputs, protocol.Input{CID: m.Stages[s].Splits})
			}
			list, beside := protocol.Reads(m.Stages, w.Task)
			for _, span := range append(list, beside...) {
				for _, o := range results[span.Stage][span.From : span.From+span.Count] {
					w.Inputs = append(w.Inputs, protocol.Input{CID: o.Result, Size: o.Size})
				}
			}
			out, err := r.Run(context.Background(), w)
			if err != nil {
				return nil, fmt.Errorf("stage %s: %w", m.Stages[s].Name, err)
			}
			if out.Block != nil {
				if err := b.Put(context.Background(), out.Result, out.Block); err != nil {
					return nil, err
				}
			}
			results[s] = append(results[s], out)
		}
	}
	return results, nil
}

// blocks is an in-memory block store that also serves the inputs of tasks.
type blocks struct {
	mu   sync.Mutex
	data map[protocol.CID][]byte
}

func (b *blocks) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if data, ok := b.data[c]; ok {
		return data, nil
	}
	return nil, fmt.Errorf("block %s: %w", c, storage.ErrNotFound)
}

func (b *blocks) Put(_ context.Context, c protocol.CID, data []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.data[c] = bytes.Clone(data)
	return nil
}

// Getter, Streamer, Prefetch and Range implement the input interface of package task.
func (b *blocks) Getter([]protocol.Input) storage.Getter { return b }

func (b *blocks) Streamer([]protocol.Input) storage.Getter { return b }

func (b *blocks) Prefetch(context.Context, []protocol.CID, []protocol.Input) {}

func (b *blocks) Range(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, _ protocol.Input, w io.WriterAt) error {
	f, err := storage.NewFile(ctx, b, file)
	if err != nil {
		return err
	}
	hash := protocol.NewHasher(length, sum.Kind)
	if _, err := io.Copy(io.MultiWriter(io.NewOffsetWriter(w, 0), hash), io.NewSectionReader(f, offset, length)); err != nil {
		return err
	}
	if hash.Sum() != sum {
		return errors.New("the hash does not match")
	}
	return nil
}

func (b *blocks) read(root protocol.CID) (string, error) {
	f, err := storage.NewFile(context.Background(), b, root)
	if err != nil {
		return "", err
	}
	content, err := io.ReadAll(f)
	return string(content), err
}

// split divides the inputs of a stage into splits.
func (b *blocks) split(ctx context.Context, s *api.StageSpec, cut storage.Cut, inputs map[string]string) (none submit.SplitTable, _ error) {
	if s.Tasks > 0 {
		table, err := storage.EmptySplits(ctx, b, s.Tasks)
		return submit.SplitTable{CID: table, Count: s.Tasks}, err
	}
	var sources []storage.Source
	for _, name := range s.Inputs {
		text, ok := inputs[name]
		if !ok {
			return none, fmt.Errorf("stage %s reads %s, which the test does not provide", s.Name, name)
		}
		root, _, err := storage.Write(ctx, b, strings.NewReader(text))
		if err != nil {
			return none, err
		}
		sources = append(sources, storage.Source{Root: root, Name: name})
	}
	cutInputs, _ := submit.Cutter(s, rowgroups.Cut)
	table, t, err := cutInputs(ctx, b, b, sources, cut)
	return submit.SplitTable{CID: table, Count: t.Count}, err
}
