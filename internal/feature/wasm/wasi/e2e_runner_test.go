//go:build e2e

package wasi

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/protocol"
)

func TestGoModule(t *testing.T) { testGoModule(t, newGoPool(t, 1), false) }

// TestInterpreter repeats the tests with the interpreter.
func TestInterpreter(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, subprocess.Config{Size: 1})
	testGoModule(t, p, true)
	testModules(t, p, true)
}

func testGoModule(t *testing.T, p *subprocesstest.Pool, interpret bool) {
	t.Helper()
	program := Module{Path: goProgram(t), Interpret: interpret}
	big := strings.Repeat("0123456789abcde\n", 1<<18) // 4 MiB
	for _, c := range []struct {
		name, in, out string
		limits        protocol.Limits
		kind          protocol.FailKind
		code          int
		log           string
	}{
		{name: "empty input", in: "", out: ""},
		{name: "copies", in: "cat\n" + big, out: big},
		{name: "exit status", in: "exit 3\n", kind: protocol.FailExit, code: 3, log: "leaving with 3\n"},
		{name: "panic", in: "panic ouch\n", kind: protocol.FailExit, code: 2, log: "panic: ouch"},
		{name: "takes all memory", in: "allocate\n", limits: subprocess.Limits{Memory: 64 << 20}, kind: protocol.FailMemory},
		{name: "too little memory to begin", in: "cat\n", limits: subprocess.Limits{Memory: 64 << 10}, kind: protocol.FailMemory},
		{name: "never ends", in: "spin\n", limits: subprocess.Limits{Timeout: time.Second}, kind: protocol.FailTime, log: "spinning"},
		{name: "prints without end", in: "print\n", limits: subprocess.Limits{Output: 1 << 20}, kind: protocol.FailOutput},
		{name: "does not read all", in: "exit 0\n" + big, log: "leaving with 0\n"},
		{name: "after all that", in: "cat\nabc", out: "abc"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := runWith(t, p, subprocess.Run{Program: program, Limits: c.limits}, c.in)
			for c.kind == protocol.FailTime && len(r.Log) == 0 && c.limits.Timeout < time.Minute { // a busy machine takes longer to start
				c.limits.Timeout *= 2
				r = runWith(t, p, subprocess.Run{Program: program, Limits: c.limits}, c.in)
			}
			wantKind(t, r, c.kind)
			if c.kind == "" && r.Out != c.out {
				t.Errorf("printed %d bytes, want %d", len(r.Out), len(c.out))
			}
			if c.kind == protocol.FailExit && r.Err.(*subprocess.Error).Code != c.code {
				t.Errorf("exit status %d, want %d", r.Err.(*subprocess.Error).Code, c.code)
			}
			if !strings.Contains(string(r.Log), c.log) {
				t.Errorf("log %q, want %q in it", r.Log, c.log)
			}
			if c.kind == protocol.FailOutput && len(r.Out) != 1<<20 {
				t.Errorf("passed on %d bytes, want all of the limit", len(r.Out))
			}
			if limit := c.limits.Memory; limit > 0 && r.PeakMemory > limit {
				t.Errorf("a peak of %d bytes with a limit of %d", r.PeakMemory, limit)
			}
		})
	}
}

func TestLogKeepsBothEnds(t *testing.T) {
	p := newGoPool(t, 1)
	r := runWith(t, p, subprocess.Run{Program: Module{Path: goProgram(t)}, Limits: subprocess.Limits{Log: 1000}}, "log\n")
	wantKind(t, r, "")
	log := string(r.Log)
	if !strings.HasPrefix(log, "line 0\n") || !strings.HasSuffix(log, "line 99999\n") || !strings.Contains(log, "bytes left out") || len(log) > 1100 {
		t.Errorf("kept %d bytes: %q", len(log), log)
	}
}

func TestGoModuleIsDeterministic(t *testing.T) {
	p := newGoPool(t, 2)
	program := Module{Path: goProgram(t)}
	runSeed := func(seed byte) string {
		program.Seed = [32]byte{seed}
		r := runWith(t, p, subprocess.Run{Program: program}, "random\n")
		wantKind(t, r, "")
		return r.Out
	}
	first := runSeed(1)
	if again := runSeed(1); again != first {
		t.Errorf("equal seeds gave %q and %q", first, again)
	}
	if other := runSeed(2); other == first {
		t.Errorf("different seeds gave the same %q", other)
	}
	if strings.Contains(first, "PATH") {
		t.Errorf("the environment shows: %q", first)
	}
}

func TestGoModuleSeesItsEnvironment(t *testing.T) {
	p := newGoPool(t, 1)
	env := []string{"A=1 2", "B=x=y", "C="}
	r := runWith(t, p, subprocess.Run{Program: Module{Path: goProgram(t)}, Env: env}, "random\n")
	wantKind(t, r, "")
	if !strings.HasSuffix(r.Out, "[A=1 2 B=x=y C=]\n") {
		t.Errorf("the environment is not %q: %q", env, r.Out)
	}
}

func TestGoModuleSeesItsFilesOnly(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "stored-under-another-name")
	if err := os.WriteFile(path, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := newGoPool(t, 1)
	program := Module{Path: goProgram(t),
		Files: []subprocess.File{{Name: "b.txt", Path: path}, {Name: "a.sh", Path: path, Exec: true}}}
	for _, c := range []struct{ in, want string }{
		{"file b.txt", "content <nil>"},
		{"file /b.txt", "content <nil>"},
		{"file missing", "No such file"},
		{"file ../../../../../etc/passwd", "No such file"},
		{"file /etc/passwd", "No such file"},
		{"file " + path, "No such file"},
		{"list", "a.sh 7\nb.txt 7\n<nil>"},
	} {
		r := runWith(t, p, subprocess.Run{Program: program}, c.in+"\n")
		wantKind(t, r, "")
		if !strings.Contains(r.Out, c.want) || strings.Contains(r.Out, "root:") {
			t.Errorf("%s: got %q, want %q", c.in, r.Out, c.want)
		}
	}
}

func TestCancelKillsModule(t *testing.T) {
	p := newGoPool(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	in := &onRead{Reader: strings.NewReader("spin\n"), at: 2, do: cancel}
	_, err := p.Run(ctx, subprocess.Run{Program: Module{Path: goProgram(t)}, In: in})
	if err != context.Canceled {
		t.Fatalf("got %v, want a cancellation", err)
	}
	wantKind(t, runWith(t, p, subprocess.Run{Program: Module{Path: goProgram(t)}}, "cat\n"), "")
}

// onRead calls do during read number at.
type onRead struct {
	*strings.Reader
	at int
	do func()
}

func (o *onRead) Read(p []byte) (int, error) {
	if o.at--; o.at == 0 {
		o.do()
	}
	return o.Reader.Read(p)
}

func TestModuleIsRetriedWithMoreMemory(t *testing.T) {
	p := newGoPool(t, 1)
	r := subprocess.Run{Program: Module{Path: goProgram(t)}, Limits: subprocess.Limits{Memory: 64 << 20, Elastic: true}}
	r.Share = resource.Share{Budget: resource.NewBudget(1 << 30), Ceiling: 100 << 20}
	var e *subprocess.Error
	if got := runWith(t, p, r, "allocate\n"); !errors.As(got.Err, &e) || e.Kind != protocol.FailHost || e.Memory != 100<<20 {
		t.Fatalf("the first run: %+v", got.Err)
	}
	r.Share.Reserved = e.Memory
	got := runWith(t, p, r, "allocate\n")
	if wantKind(t, got, protocol.FailMemory); !strings.Contains(got.Err.Error(), "100 MiB") || !strings.Contains(got.Err.Error(), "--memory") {
		t.Errorf("the last run: %v", got.Err)
	}
}
