package task_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// printingPool is a program that prints fixed text and then ends as its fields say.
type printingPool struct {
	stdout, stderr string
	failedCommands int
	err            error
}

func (g printingPool) Run(_ context.Context, r subprocess.Run) (subprocess.Report, error) {
	_, _ = io.WriteString(r.RawErr, g.stderr) // neither write fails
	_, _ = io.WriteString(r.Out, g.stdout)
	return subprocess.Report{FailedCommands: g.failedCommands, Log: []byte(g.stderr)}, g.err
}

func TestProgramsCannotChangeTheOutcome(t *testing.T) {
	var many strings.Builder
	for i := range protocol.MaxCounters {
		fmt.Fprintf(&many, "reporter:counter:%c,n,1\n", 'a'+i)
	}
	noises := map[string]string{
		"nothing":       "",
		"many counters": many.String(),
		"a forgery":     "reporter:counter:meshnode,failed commands,5\nreporter:counter:meshnode,failed tasks,1\nreporter:counter:meshnode,reused tasks,1\n",
		"a negation":    "reporter:counter:meshnode,failed commands,-2\n",
		"an item":       `{"item":0,"error":"no"}` + "\n",
	}
	items := `{"item":0,"error":"` + strings.Repeat("x", 3*task.MaxCounterLine) + `"}
{"item":1,"value":{"item":1,"error":"only a value"}}
{"item":22,"error":"no"}
`
	ofItems := protocol.Fingerprint(xxhash.Sum64String(items))
	outcomes := []struct {
		name  string
		pool  printingPool
		items int
		want  protocol.Outcome
	}{
		{name: "success"},
		{name: "output that resembles items", pool: printingPool{stdout: items}},
		{name: "failed commands", pool: printingPool{failedCommands: 2}, want: protocol.Outcome{FailedItems: 2}},
		{name: "failed items", pool: printingPool{stdout: items}, items: 3, want: protocol.Outcome{FailedItems: 2, Output: ofItems}},
		{name: "skipped input", pool: printingPool{err: &program.Error{Kind: protocol.FailExit, Code: 3}}, want: protocol.Outcome{Skipped: true}},
	}
	for _, tt := range outcomes {
		for noise, text := range noises {
			t.Run(tt.name+" after "+noise, func(t *testing.T) {
				b := newBlocks()
				tt.pool.stderr = text
				m := b.flow(t, []string{"x\n"}, 10, protocol.Stage{Steps: steps(&protocol.Program{Kind: protocol.Exec, Command: "program"})})
				m.Items, m.Policy.KeepGoing = tt.items, true
				out, err := withChildren(tt.pool, task.Config{Store: b, Inputs: b, Dir: t.TempDir()}).Run(t.Context(), task.Work{Manifest: m})
				if err != nil || len(out.Counters) > protocol.MaxCounters {
					t.Fatalf("got %d counters, %v", len(out.Counters), err)
				}
				receipt := protocol.Receipt{Counters: out.Counters}
				receipt.AddOutcome(out.Outcome)
				want := tt.want
				want.Read = int64(len("x\n"))
				if got := receipt.Outcome(); got != want {
					t.Errorf("the outcome is %+v, want %+v", got, want)
				}
			})
		}
	}
}

func TestUnavailableReasonIsGivenOnce(t *testing.T) {
	for stderr, want := range map[string]string{
		"\nreporter:unavailable:no Python\n":              "",
		"starting\nreporter:unavailable:no Python\nbye\n": "starting\nbye\n",
	} {
		b := newBlocks()
		program := &protocol.Program{Kind: protocol.Exec, Command: "program"}
		m := b.flow(t, []string{"x\n"}, 10, protocol.Stage{Steps: steps(program)})
		m.Content = []protocol.CID{protocol.NewCID(protocol.CodecRaw, nil)}
		runner := withChildren(printingPool{stderr: stderr}, task.Config{Store: b, Inputs: b, Dir: t.TempDir()})
		_, err := runner.Run(t.Context(), task.Work{Manifest: m})
		failed, ok := errors.AsType[*task.Failed](err)
		if !ok || failed.Code != protocol.Unavailable || !strings.HasSuffix(failed.Text, "no Python") {
			t.Fatalf("%q: got %v, want an unavailable node", stderr, err)
		}
		if string(failed.Log) != want {
			t.Errorf("%q: the log is %q, want %q", stderr, failed.Log, want)
		}
	}
}
