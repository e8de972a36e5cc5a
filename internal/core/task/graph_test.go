package task_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

func op(name, args string) *protocol.Program {
	return &protocol.Program{Kind: protocol.Builtin, Func: name, Args: []byte(args)}
}

// flow returns a job with the given stage graph. Stages without From read the files.
func (b *blocks) flow(t fataler, files []string, size int64, stages ...protocol.Stage) *protocol.Manifest {
	t.Helper()
	m := b.job(t, files, size, protocol.Stage{Kind: protocol.MapStage})
	table, tasks := m.Stages[0].Splits, m.Stages[0].Tasks
	for i := range stages {
		s := &stages[i]
		list := 0
		for _, from := range s.From {
			list += stages[from].Tasks
		}
		switch {
		case len(s.From) == 0:
			s.Kind, s.Splits, s.Tasks = protocol.MapStage, table, tasks
		case s.Kind == protocol.ReduceStage:
			s.Tasks = stages[s.From[0]].Partitions
		case s.Kind == protocol.ZipStage:
			s.Tasks = stages[s.From[0]].Tasks
		case s.Kind == protocol.ConcatStage:
			s.Tasks = 1
		default:
			s.Kind, s.Width = protocol.MapStage, max(1, s.Width)
			s.Tasks = (list + s.Width - 1) / s.Width
		}
	}
	last := len(stages) - 1
	m.Stages = append(stages, protocol.Stage{Kind: protocol.ConcatStage, From: []int{last}, Tasks: 1})
	return m
}

// TestSideBySide joins two shuffles, zips two stages, and reads a side input.
func TestSideBySide(t *testing.T) {
	b := newBlocks()
	dir := t.TempDir()
	both := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		v := task.Of(ctx)
		for i, s := range v.Streams {
			text, err := io.ReadAll(s)
			if err != nil {
				return err
			}
			fmt.Fprintf(out, "%s %d of %d, stream %d: %q\n", v.Args, v.Index, v.Tasks, i, text)
		}
		beside, err := v.Beside(ctx, 0)
		if err != nil {
			return err
		}
		defer beside.Close()
		text, err := io.ReadAll(beside)
		fmt.Fprintf(out, "beside: %q\n", text)
		if _, err := v.Beside(ctx, 1); err == nil {
			return fmt.Errorf("opened a side input that does not exist")
		}
		return err
	}
	r := task.NewRunner(task.Config{Store: b, Inputs: b, Dir: dir, Funcs: map[string]task.Func{"both": both}})
	m := b.flow(t, []string{"b\t1\na\t2\n", "a\t3\nc\t4"}, 8,
		protocol.Stage{},
		protocol.Stage{Kind: protocol.ZipStage, From: []int{0, 0}, Beside: []int{0},
			Steps: steps(&protocol.Program{Kind: protocol.Func, Func: "both", Args: []byte("zip")})})
	want := `zip 0 of 2, stream 0: "b\t1\na\t2\n"
zip 0 of 2, stream 1: "b\t1\na\t2\n"
beside: "b\t1\na\t2\na\t3\nc\t4\n"
zip 1 of 2, stream 0: "a\t3\nc\t4\n"
zip 1 of 2, stream 1: "a\t3\nc\t4\n"
beside: "b\t1\na\t2\na\t3\nc\t4\n"
`
	if got := b.read(t, runAll(t, r, m).Result); got != want {
		t.Errorf("got %s", got)
	}
	m = b.flow(t, []string{"b\t1\na\t2\n", "a\t3\nc\t4"}, 8,
		protocol.Stage{Partitions: 2},
		protocol.Stage{Partitions: 2},
		protocol.Stage{Kind: protocol.ReduceStage, From: []int{0, 1}, Steps: steps(op("join", `{}`))})
	joined := strings.Split(strings.TrimSpace(b.read(t, runAll(t, r, m).Result)), "\n")
	slices.Sort(joined)
	if got := strings.Join(joined, " "); got != "a\t2\t2 a\t2\t3 a\t3\t2 a\t3\t3 b\t1\t1 c\t4\t4" {
		t.Errorf("joined to %q", got)
	}
	noScratch(t, dir)
}

// TestStepPipeline checks that a step that stops reading does not stop earlier steps, that a
// failing step fails the task, and that subprocess steps run one at a time.
func TestStepPipeline(t *testing.T) {
	b := newBlocks()
	dir := t.TempDir()
	var wrote int
	funcs := map[string]task.Func{
		"many": func(_ context.Context, in io.Reader, out, _ io.Writer) error {
			for i := range 100_000 {
				if _, err := fmt.Fprintln(out, i); err != nil {
					return err
				}
				wrote = i
			}
			return nil
		},
		"first": func(_ context.Context, in io.Reader, out, _ io.Writer) error {
			line, err := bufio.NewReader(in).ReadString('\n')
			fmt.Fprint(out, line)
			return err
		},
		"fails": func(context.Context, io.Reader, io.Writer, io.Writer) error { return fmt.Errorf("no luck") },
	}
	pool := &countingPool{}
	r := withChildren(pool, task.Config{Store: b, Inputs: b, Dir: dir, Funcs: funcs})
	run := func(programs ...*protocol.Program) (string, error) {
		m := b.flow(t, []string{"x\n"}, 10, protocol.Stage{Steps: steps(programs...)})
		out, err := r.Run(t.Context(), task.Work{Manifest: m})
		if err != nil {
			return "", err
		}
		keep(t, r, out)
		return b.read(t, out.Result), nil
	}
	if got, err := run(funcProgram("many"), op("cat", "{}"), funcProgram("first"), op("count", "{}")); got != "1\n" || err != nil || wrote != 99_999 {
		t.Errorf("the first of many: %q, %v, after %d", got, err, wrote)
	}
	for _, order := range [][]*protocol.Program{
		{funcProgram("fails"), op("cat", "{}"), op("count", "{}")},
		{funcProgram("many"), funcProgram("fails"), op("cat", "{}")},
		{funcProgram("many"), op("cat", "{}"), funcProgram("fails")},
	} {
		if _, err := run(order...); err == nil || !strings.Contains(err.Error(), "no luck") {
			t.Errorf("steps of which one fails: %v", err)
		}
	}
	command := &protocol.Program{Kind: protocol.Exec, Command: "any"}
	if got, err := run(command, op("cat", "{}"), command, command); got != "x...\n" || err != nil || pool.most != 1 {
		t.Errorf("three subprocesses: %q, %v, %d at once", got, err, pool.most)
	}
	noScratch(t, dir)
}

// countingPool appends a period to each line and records its peak concurrency.
type countingPool struct{ running, most int }

func (g *countingPool) Run(_ context.Context, r subprocess.Run) (subprocess.Report, error) {
	g.running++
	g.most = max(g.most, g.running)
	defer func() { g.running-- }()
	text, err := io.ReadAll(r.In)
	if err == nil {
		_, err = io.WriteString(r.Out, strings.ReplaceAll(string(text), "\n", ".\n"))
	}
	return subprocess.Report{}, err
}

// TestSideInputIsAFile checks that a command finds a side input in a file named after its stage.
func TestSideInputIsAFile(t *testing.T) {
	b := newBlocks()
	seen := ""
	r := withChildren(poolFunc(func(r subprocess.Run) error {
		f := r.Program.(command.Single).Files.Shipped[0]
		text, err := os.ReadFile(f.Path)
		seen = f.Name + ": " + string(text)
		return err
	}), task.Config{Store: b, Inputs: b, Dir: t.TempDir()})
	m := b.flow(t, []string{"a\nb\nc\n"}, 2, protocol.Stage{Name: "table"},
		protocol.Stage{Beside: []int{0}, Steps: steps(&protocol.Program{Kind: protocol.Exec, Command: "any"})})
	runAll(t, r, m)
	if seen != "table: a\nb\nc\n" {
		t.Errorf("saw %q", seen)
	}
}

type poolFunc func(subprocess.Run) error

func (f poolFunc) Run(_ context.Context, r subprocess.Run) (subprocess.Report, error) {
	return subprocess.Report{}, f(r)
}

// TestCounters checks that counter lines are parsed, even if they arrive byte by byte.
func TestCounters(t *testing.T) {
	b := newBlocks()
	text := "reporter:counter:words,long,2\nhello\nreporter:counter:words,long,3\r\nreporter:counter:a,b,-1\nreporter:counter:a,b,x\nreporter:counter:a,b\n"
	counts := func(_ context.Context, _ io.Reader, _, log io.Writer) error {
		for i := range text {
			_, _ = io.WriteString(log, text[i:i+1])
		}
		return nil
	}
	r := task.NewRunner(task.Config{Store: b, Inputs: b, Dir: t.TempDir(), Funcs: map[string]task.Func{"counts": counts}})
	out, err := r.Run(t.Context(), task.Work{Manifest: b.flow(t, []string{"x\n"}, 10, protocol.Stage{Steps: steps(funcProgram("counts"))})})
	if err != nil || string(out.Log) != text {
		t.Fatalf("log %q, %v", out.Log, err)
	}
	want := []protocol.Counter{{Group: "a", Name: "b", N: -1}, {Group: "words", Name: "long", N: 5}}
	if !slices.Equal(out.Counters, want) {
		t.Errorf("counted %v", out.Counters)
	}
}
