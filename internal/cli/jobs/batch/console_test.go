package batch

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// report encodes a report. A part that starts with ! is standard error, one that starts with # is a
// note, and "." ends an attempt.
func report(parts ...string) []byte {
	var b bytes.Buffer
	w := shellcmd.NewReportWriter(&b)
	for _, p := range parts {
		switch p[0] {
		case '!':
			_, _ = io.WriteString(w.Stderr(), p[1:])
		case '#':
			_ = w.Note(p[1:])
		case '.':
			_ = w.End(&shellcmd.Outcome{})
		default:
			_, _ = io.WriteString(w.Stdout(), p)
		}
	}
	return b.Bytes()
}

func TestConsole(t *testing.T) {
	whole := report("a\n", "!e\n", "b\xff", "c\n", ".")
	first := len(report("a\n"))
	for name, c := range map[string]struct {
		live           []api.OutputChunk
		lines          bool
		early          string // printed before the report arrives
		stdout, stderr string
		notes          int
	}{
		"nothing live": {stdout: "a\nb\xffc\n", stderr: "e\n"},
		"all live":     {live: []api.OutputChunk{{Data: whole[:3]}, {Offset: 3, Data: whole[3:]}}, early: "a\nb\xffc\n", stdout: "a\nb\xffc\n", stderr: "e\n"},
		"whole lines":  {live: []api.OutputChunk{{Data: report("a\n", "b\xff")}}, lines: true, early: "a\n", stdout: "a\nb\xffc\n", stderr: "e\n"},
		"a gap": {
			live:  []api.OutputChunk{{Data: whole[:first]}, {Offset: int64(first) + 1, Data: whole[first+1:]}},
			early: "a\n", stdout: "a\nb\xffc\n", stderr: "e\n", notes: 1,
		},
		"another run counts": {live: []api.OutputChunk{{Data: report("x\n")}}, early: "x\n", stdout: "x\na\nb\xffc\n", stderr: "e\n", notes: 1},
		"an old run continues": {
			live:  []api.OutputChunk{{Run: 1, Data: report("x\n")}, {Run: 2, Data: whole[:first]}, {Run: 1, Offset: int64(first), Data: report("y\n")}},
			early: "x\na\n", stdout: "x\na\nb\xffc\n", stderr: "e\n", notes: 1,
		},
		"a second attempt": {live: []api.OutputChunk{{Data: report("x\n", ".", "#again", "a\n")}}, early: "x\na\n", stdout: "x\na\nb\xffc\n",
			stderr: "e\n", notes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var stdout, stderr strings.Builder
			var notes []string
			out := newConsole(&stdout, &stderr, c.lines, func(text string) { notes = append(notes, text) })
			for _, chunk := range c.live {
				if err := out.live(chunk); err != nil {
					t.Fatal(err)
				}
			}
			if stdout.String() != c.early {
				t.Errorf("printed %q live, want %q", &stdout, c.early)
			}
			read := func(to shellcmd.Sink) (*shellcmd.Outcome, error) {
				return shellcmd.ReadReport(bufio.NewReader(bytes.NewReader(whole)), to)
			}
			if _, err := out.finish(read, nil); err != nil {
				t.Fatal(err)
			}
			if stdout.String() != c.stdout || stderr.String() != c.stderr || len(notes) != c.notes {
				t.Errorf("printed %q and %q with the notes %q; want %q and %q with %d", &stdout, &stderr, notes, c.stdout, c.stderr, c.notes)
			}
		})
	}
}

// fullOnce fails its first write, as a disk does that is full for a moment.
type fullOnce struct{ failed bool }

func (f *fullOnce) Write(p []byte) (int, error) {
	if f.failed {
		return len(p), nil
	}
	f.failed = true
	return 0, syscall.ENOSPC
}

func TestLostOutputIsAnError(t *testing.T) {
	whole := report("a\n", ".")
	for _, live := range [][]byte{nil, whole} {
		c := newConsole(&fullOnce{}, io.Discard, false, func(string) {})
		_ = c.live(api.OutputChunk{Data: live}) // the waiter ignores this error too
		_, err := c.finish(func(to shellcmd.Sink) (*shellcmd.Outcome, error) {
			return shellcmd.ReadReport(bufio.NewReader(bytes.NewReader(whole)), to)
		}, nil)
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("after %d live bytes: %v", len(live), err)
		}
	}
}
