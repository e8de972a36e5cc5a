package task_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(wasi.Kind, command.Kind)
	goleak.VerifyTestMain(m)
}

// blocks is an in-memory store that also implements Inputs.
type blocks struct {
	mu     sync.Mutex
	data   map[protocol.CID][]byte
	full   bool // puts fail
	before func(protocol.CID)
}

var errFull = errors.New("no space left on device")

func newBlocks() *blocks { return &blocks{data: map[protocol.CID][]byte{}} }

func (b *blocks) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if b.before != nil {
		b.before(c)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	data, ok := b.data[c]
	if !ok {
		return nil, fmt.Errorf("block %s: %w", c, storage.ErrNotFound)
	}
	return data, nil
}

func (b *blocks) Put(_ context.Context, c protocol.CID, data []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.full {
		return errFull
	}
	b.data[c] = bytes.Clone(data)
	return nil
}

func (b *blocks) forget(c protocol.CID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.data, c)
}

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

// fataler is a testing.T or a rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

func (b *blocks) add(t fataler, content string) protocol.CID {
	t.Helper()
	root, _, err := storage.Write(context.Background(), b, bytes.NewReader([]byte(content)))
	if err != nil {
		t.Fatalf("adding a file: %v", err)
	}
	return root
}

func (b *blocks) read(t fataler, root protocol.CID) string {
	t.Helper()
	f, err := storage.NewFile(context.Background(), b, root)
	if err != nil {
		t.Fatalf("opening %s: %v", root, err)
	}
	content, err := io.ReadAll(f)
	if err != nil {
		t.Fatalf("reading %s: %v", root, err)
	}
	return string(content)
}

// job returns a manifest for files, cut into splits of size bytes.
func (b *blocks) job(t fataler, files []string, size int64, stages ...protocol.Stage) *protocol.Manifest {
	t.Helper()
	m := &protocol.Manifest{
		Stages: stages,
		Limits: protocol.Limits{Memory: 1 << 30, Log: 1 << 16, Output: 1 << 30, Timeout: time.Minute},
	}
	for _, f := range files {
		m.Inputs = append(m.Inputs, b.add(t, f))
	}
	var sources []storage.Source
	for _, root := range m.Inputs {
		sources = append(sources, storage.Source{Root: root})
	}
	splits, table, err := storage.CutInputs(context.Background(), b, b, sources, storage.Cut{Size: size})
	if err != nil {
		t.Fatalf("planning splits: %v", err)
	}
	m.Stages[0].Splits, m.Stages[0].Tasks = splits, table.Count
	chainStages(m)
	return m
}

// chainStages makes each stage read the previous one.
func chainStages(m *protocol.Manifest) {
	for i := 1; i < len(m.Stages); i++ {
		m.Stages[i].From = []int{i - 1}
	}
}

// keep stores an inline result, as the caller of Run must.
func keep(t fataler, r *task.Runner, out task.Output) {
	t.Helper()
	if out.Block == nil {
		return
	}
	if !out.Result.Verify(out.Block) {
		t.Fatalf("the inline block does not match %s", out.Result)
	}
	if err := r.Store().Put(context.Background(), out.Result, out.Block); err != nil {
		t.Fatalf("%v", err)
	}
}

// runAll runs every task of a job in order, passing results along, and returns the final one.
func runAll(t fataler, r *task.Runner, m *protocol.Manifest) task.Output {
	t.Helper()
	results := make([][]task.Output, len(m.Stages))
	for s, stage := range m.Stages {
		for i := range stage.Tasks {
			w := task.Work{Manifest: m, Task: protocol.Key{Stage: s, Index: i}}
			if stage.IsSource() {
				w.Inputs = append(w.Inputs, protocol.Input{CID: stage.Splits})
			}
			list, beside := protocol.Reads(m.Stages, w.Task)
			for _, span := range append(list, beside...) {
				for _, o := range results[span.Stage][span.From : span.From+span.Count] {
					w.Inputs = append(w.Inputs, protocol.Input{CID: o.Result, Size: o.Size})
				}
			}
			out, err := r.Run(context.Background(), w)
			if err != nil {
				t.Fatalf("running %s: %v", w.Task, err)
			}
			keep(t, r, out)
			results[s] = append(results[s], out)
		}
	}
	return results[len(results)-1][0]
}

// noScratch fails the test if any file is left in the runner's scratch directory.
func noScratch(t *testing.T, dir string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, "scratch"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			t.Errorf("%s was left behind", path)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func funcProgram(name string) *protocol.Program {
	return &protocol.Program{Kind: protocol.Func, Func: name}
}

func steps(programs ...*protocol.Program) []protocol.Program {
	var out []protocol.Program
	for _, p := range programs {
		out = append(out, *p)
	}
	return out
}
