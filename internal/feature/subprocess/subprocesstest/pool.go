// Package subprocesstest runs programs in the tests of the pool and of the kinds of task.
//
// Concurrency: all functions are safe for concurrent use.
package subprocesstest

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Pool is a pool whose directory is known.
type Pool struct {
	*subprocess.Pool
	Dir string
}

// NewPool returns a pool, by default with its own directory, and closes it after the test.
func NewPool(t testing.TB, cfg subprocess.Config) *Pool {
	t.Helper()
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	p := &Pool{subprocess.NewPool(cfg), cfg.Dir}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("closing the pool: %v", err)
		}
	})
	return p
}

// Result is the outcome of a run.
type Result struct {
	subprocess.Report
	Out string
	Err error
}

// Run runs r with the given input.
func Run(t testing.TB, p *Pool, r subprocess.Run, in string) Result {
	t.Helper()
	var out bytes.Buffer
	r.In = strings.NewReader(in)
	r.Out = &out
	report, err := p.Run(t.Context(), r)
	return Result{report, out.String(), err}
}

// WantKind checks that a run failed with the given kind, or succeeded if kind is "".
func WantKind(t testing.TB, r Result, kind protocol.FailKind) {
	t.Helper()
	var e *subprocess.Error
	switch {
	case kind == "" && r.Err != nil:
		t.Fatalf("the run failed: %v\nlog: %s", r.Err, r.Log)
	case kind == "":
	case !errors.As(r.Err, &e):
		t.Fatalf("got error %v, want one of kind %s", r.Err, kind)
	case e.Kind != kind:
		t.Fatalf("got kind %s (%v), want %s\nlog: %s", e.Kind, e, kind, r.Log)
	}
}

// Benchmark runs a program again and again in a warm child.
func Benchmark(b *testing.B, program subprocess.Program, in string) {
	p := NewPool(b, subprocess.Config{Size: 1})
	run := func() {
		if _, err := p.Run(b.Context(), subprocess.Run{Program: program, In: strings.NewReader(in), Out: io.Discard}); err != nil {
			b.Fatal(err)
		}
	}
	run() // starts the child and compiles
	b.SetBytes(int64(len(in)))
	for b.Loop() {
		run()
	}
}
