package command

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/protocol"
)

// outcome is a report in a comparable form.
type outcome struct {
	out, err      string
	exit, signal  int
	why           string
	files         map[string]string
	missing, left []string
}

// sorted describes an outcome with its lines of output in order.
func (o outcome) sorted() string {
	o.out = strings.Join(slices.Sorted(strings.Lines(o.out)), "")
	return fmt.Sprintf("%+v", o)
}

type kept struct {
	bytes.Buffer
	done func(string)
}

func (k *kept) Close() error {
	k.done(k.String())
	return nil
}

func runCommands(t *testing.T, p *subprocesstest.Pool, limits protocol.Limits, input string) []outcome {
	t.Helper()
	return outcomesOf(t, runWith(t, p, subprocess.Run{Program: Batch{}, Limits: limits, Env: []string{"A=1"}}, input))
}

func outcomesOf(t *testing.T, r subprocesstest.Result) []outcome {
	t.Helper()
	if r.Err != nil {
		t.Fatalf("the task failed: %v", r.Err)
	}
	var all []outcome
	for in := bufio.NewReader(strings.NewReader(r.Out)); ; {
		var out, errout bytes.Buffer
		o := outcome{files: map[string]string{}}
		end, err := shellcmd.ReadReport(in, shellcmd.Sink{Stdout: &out, Stderr: &errout, File: func(f shellcmd.File) (io.WriteCloser, error) {
			return &kept{done: func(s string) { o.files[f.Name] = s }}, nil
		}})
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if end.Started.IsZero() || end.Duration < 0 {
			t.Errorf("began %v, took %v", end.Started, end.Duration)
		}
		o.out, o.err, o.exit, o.signal, o.why, o.missing = out.String(), errout.String(), end.Exit, end.Signal, end.Reason, end.Missing
		o.left = end.Left
		all = append(all, o)
	}
}

// TestBatch runs many commands in one task. None fails the task or sees another's files, and each
// gets its own input.
func TestBatch(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, subprocess.Config{Size: 1})
	child := childOf(t, p)
	big := strings.Repeat("0123456789abcde\n", 1<<17)
	var input []byte
	var want []outcome
	add := func(e shellcmd.Command, content string, o outcome) {
		e.Seq = len(want) + 1
		input = append(shellcmd.Append(input, &e), content...)
		want = append(want, o)
	}
	add(shellcmd.Command{Command: "true"}, "", outcome{})
	add(shellcmd.Command{Command: "echo out; echo err >&2; exit 3"}, "", outcome{out: "out\n", err: "err\n", exit: 3})
	add(shellcmd.Command{Command: "kill -9 $$"}, "", outcome{signal: 9})
	add(shellcmd.Command{Command: "echo $PARALLEL_SEQ $A; touch left"}, "", outcome{out: "4 1\n"})
	add(shellcmd.Command{Command: "ls", Input: int64(len(big))}, big, outcome{})
	add(shellcmd.Command{Command: "cat", Input: int64(len(big))}, big, outcome{out: big})
	add(shellcmd.Command{Command: "head -c 3; cat x/y", Input: 5, Files: []shellcmd.File{{Name: "x/y", Size: 4}}}, "file12345", outcome{out: "123file"})
	add(shellcmd.Command{Command: "./run", Files: []shellcmd.File{{Name: "run", Size: 17, Exec: true}}}, "#!/bin/sh\necho hi", outcome{out: "hi\n"})
	add(shellcmd.Command{Command: "mkdir a; echo made >a/b; : >empty", Returns: []string{"a/b", "empty", "none", "a"}}, "",
		outcome{files: map[string]string{"a/b": "made\n", "empty": "", "a": ""}, missing: []string{"none"}}) // a directory is returned with its contents
	add(shellcmd.Command{Command: "true", Dir: "project", Returns: []string{"project/out/none"}}, "", outcome{missing: []string{"out/none"}})
	add(shellcmd.Command{Command: "[[ a == a* ]] && echo yes", Shell: "bash"}, "", outcome{out: "yes\n"})
	add(shellcmd.Command{Command: "true", Shell: "nosuchshell", Input: 2}, "xx", outcome{exit: 1, why: "the shell nosuchshell is not installed on this node"})
	add(shellcmd.Command{Command: "ls -A caf*; cat d/e/f",
		Files: []shellcmd.File{{Name: "caf\xe9"}, {Name: "d/e", Folder: true}, {Name: "d/e/f", Size: 1}}}, "1", outcome{out: "caf\xe9\n1"})
	add(shellcmd.Command{Command: "pwd", Dir: "/"}, "", outcome{out: "/\n"})
	add(shellcmd.Command{Command: "pwd", Dir: "/none/such", Input: 2}, "xx", outcome{exit: 1, why: "the directory /none/such does not exist"})
	add(shellcmd.Command{Command: "echo begun; sleep 1000 & sleep 1000", Timeout: time.Second}, "",
		outcome{out: "begun\n", exit: -1, signal: 15, why: "longer than its time limit of 1s"})
	add(shellcmd.Command{Command: "sleep 1000 & setsid sleep 1000 & echo on"}, "", outcome{out: "on\n"})
	add(shellcmd.Command{Command: "head -c 200000000 /dev/zero | tail -c 199999999 | sleep 1000"}, "", outcome{exit: -1, signal: 9, why: "more memory"})
	add(shellcmd.Command{Command: "printf abc; yes", Limit: 1 << 20}, "", outcome{out: "?", exit: -1, signal: 9, why: "printed more than its limit of 1 MiB"})
	add(shellcmd.Command{Command: "printf abcd", Limit: 3}, "", outcome{exit: -1, signal: 9, why: "printed more than its limit of 3 bytes"})
	add(shellcmd.Command{Command: "cat"}, "", outcome{})
	got := runCommands(t, p, subprocess.Limits{Memory: 64 << 20}, string(input))
	if len(got) != len(want) {
		t.Fatalf("%d reports, want %d", len(got), len(want))
	}
	for i, w := range want {
		g := got[i]
		same := (g.out == w.out || w.out == "?" &&
			strings.HasPrefix(g.out, "abc") && len(g.out) <= 1<<20) && strings.Contains(g.err, w.err) &&
			g.exit == w.exit && g.signal == w.signal && strings.Contains(g.why, w.why) && (w.why != "") == (g.why != "")
		if !same || len(g.files) != len(w.files) || !slices.Equal(g.missing, w.missing) {
			t.Errorf("command %d: %.300s, want %.300s", i+1, fmt.Sprintf("%+v", g), fmt.Sprintf("%+v", w))
		}
		for name, content := range w.files {
			if g.files[name] != content {
				t.Errorf("command %d: %s is %q, want %q", i+1, name, g.files[name], content)
			}
		}
	}
	wantOnlySpares(t, p, 1)
	if last := childOf(t, p); last != child {
		t.Errorf("the child %d was replaced by %d", child, last)
	}
}

func TestMalformedBatch(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	for _, input := range []string{
		"not a command",
		string(shellcmd.Append(nil, &shellcmd.Command{Command: "true", Files: []shellcmd.File{{Name: "../x"}}})),
	} {
		r := runWith(t, p, subprocess.Run{Program: Batch{}}, input)
		wantKind(t, r, protocol.FailLoad)
	}
	e := shellcmd.Command{Command: "true", Files: []shellcmd.File{{Name: "x", Size: 9}}}
	wantKind(t, runWith(t, p, subprocess.Run{Program: Batch{}},
		string(shellcmd.Append(nil, &e))+"short"), protocol.FailHost)
	wantEmpty(t, p)
}

func TestBatchRedactsNamesOfFiles(t *testing.T) {
	input := shellcmd.Append(nil, &shellcmd.Command{Command: `touch "page?key=$TOKEN"`})
	run := subprocess.Run{Program: Batch{}, Env: []string{"TOKEN=hunter2"}, Redact: []string{"hunter2"}}
	if r := runWith(t, newTestPool(t, subprocess.Config{Size: 1}), run, string(input)); !strings.Contains(r.Out, "page?key=***") {
		t.Errorf("the report is %q, %v", r.Out, r.Err)
	}
}
