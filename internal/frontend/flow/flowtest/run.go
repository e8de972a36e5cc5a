// Package flowtest runs jobs in the current process, one task at a time, to test code that builds
// stages. It uses no network, and uses the disk only for scratch files.
//
// [Run] uses the same stage layout and task runner as a node. It replaces only the capture of
// inputs, which are strings here. It is safe for concurrent use.
package flowtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/dataflow/ops"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/job/rowgroups"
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
	results, err := runAll(r, b, m)
	if err != nil {
		return Result{}, err
	}
	out := Result{Manifest: m}
	out.Text, err = b.read(results[len(results)-1][0].Result)
	for _, o := range results[scheduler.DataStage(m)] {
		part, e := b.read(o.Result)
		out.Parts, err = append(out.Parts, part), errors.Join(err, e)
	}
	return out, err
}

// layout builds the parts of a manifest that tasks use, and validates it like a submitted one.
func layout(b *blocks, job api.JobSpec, inputs map[string]string) (*protocol.Manifest, error) {
	at := map[string]int{}
	var flow []protocol.Stage
	for i := range job.Stages {
		s := &job.Stages[i]
		made := protocol.Stage{
			Name: s.Name, Kind: s.Kind, Partitions: s.Partitions, By: s.By, Pairs: s.Pairs, Packed: s.Packed, Width: s.Width,
		}
		if _, taken := at[s.Name]; taken {
			return nil, fmt.Errorf("two stages are named %s", s.Name)
		}
		if err := errors.Join(refer(at, s.From, &made.From), refer(at, s.Beside, &made.Beside)); err != nil {
			return nil, fmt.Errorf("stage %s: %w", s.Name, err)
		}
		if err := programs(s, &made); err != nil {
			return nil, fmt.Errorf("stage %s: %w", s.Name, err)
		}
		if len(s.From) == 0 {
			if err := b.split(job, s, &made, inputs); err != nil {
				return nil, err
			}
		}
		at[s.Name] = len(flow)
		flow = append(flow, made)
	}
	stages, err := scheduler.Lay(flow)
	if err != nil {
		return nil, err
	}
	return manifest(stages)
}

// manifest returns a valid manifest for the stages.
func manifest(stages []protocol.Stage) (*protocol.Manifest, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, err
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	m := &protocol.Manifest{
		Version: protocol.ManifestVersion, Nonce: make([]byte, 16), Submitter: id, Stages: stages, Copies: 1, Mode: protocol.Strict,
		Limits:  protocol.Limits{Memory: 1 << 30, Log: 1 << 16, Output: 1 << 30, Timeout: time.Minute},
		Created: now, RunUntil: now.Add(time.Hour), KeepUntil: now.Add(time.Hour),
	}
	_, err = protocol.SignManifest(*m, key)
	return m, err
}

func refer(at map[string]int, names []string, to *[]int) error {
	for _, name := range names {
		i, known := at[name]
		if !known {
			return fmt.Errorf("it reads %q, which is not an earlier stage", name)
		}
		*to = append(*to, i)
	}
	return nil
}

func programs(s *api.StageSpec, made *protocol.Stage) error {
	convert := func(p *api.ProgramSpec) (protocol.Program, error) {
		switch p.Kind {
		case protocol.Builtin:
			return protocol.Program{Kind: p.Kind, Func: p.Func, Args: []byte(p.Args)}, ops.Check(p.Func, []byte(p.Args))
		case protocol.Func:
			return protocol.Program{Kind: p.Kind, Func: p.Func, Args: []byte(p.Args)}, nil
		}
		return protocol.Program{}, fmt.Errorf("programs of kind %s do not run here", p.Kind)
	}
	for i := range s.Steps {
		p, err := convert(&s.Steps[i])
		if err != nil {
			return err
		}
		made.Steps = append(made.Steps, p)
	}
	if s.Combine == nil {
		return nil
	}
	p, err := convert(s.Combine)
	made.Combine = &p
	return err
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
func (b *blocks) split(job api.JobSpec, s *api.StageSpec, made *protocol.Stage, inputs map[string]string) error {
	if s.Tasks > 0 {
		table, err := storage.EmptySplits(context.Background(), b, s.Tasks)
		made.Splits, made.Tasks = table, s.Tasks
		return err
	}
	var sources []storage.Source
	for _, name := range s.Inputs {
		text, ok := inputs[name]
		if !ok {
			return fmt.Errorf("stage %s reads %s, which the test does not provide", s.Name, name)
		}
		root, _, err := storage.Write(context.Background(), b, strings.NewReader(text))
		if err != nil {
			return err
		}
		sources = append(sources, storage.Source{Root: root, Name: name})
	}
	cut := storage.Cut{Size: 1 << 20, Record: s.Record, Sample: s.Sample, Text: s.Text, TextOnly: s.TextOnly, Quoted: s.CSV, ZeroTerminated: s.ZeroTerminated}
	for _, size := range []int64{job.Split, s.Split} {
		if size > 0 {
			cut.Size = size
		}
	}
	cutInputs, _ := rowgroups.Cutter(s)
	table, t, err := cutInputs(context.Background(), b, b, sources, cut)
	made.Splits, made.Tasks = table, t.Count
	return err
}
