package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

func TestCommand(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, subprocess.Config{Size: 1})
	child := childOf(t, p)
	big := strings.Repeat("0123456789abcde\n", 1<<18)
	for _, c := range []struct {
		name, command, in, out string
		limits                 protocol.Limits
		env                    []string
		kind                   protocol.FailKind
		code                   int
		log                    string
	}{
		{name: "nothing", command: "true"},
		{name: "copies", command: "cat", in: big, out: big},
		{name: "a pipe", command: "sort | uniq -c | sed 's/ *//'", in: "b\na\nb\n", out: "1 a\n2 b\n"},
		{name: "exit status", command: "echo why >&2; exit 7", kind: protocol.FailExit, code: 7, log: "why\n"},
		{name: "not found", command: "no-such-command-here", kind: protocol.FailExit, code: 127, log: "not found"},
		{name: "a signal", command: "kill -SEGV $$", kind: protocol.FailTrap},
		{name: "does not read", command: "echo done", in: big, out: "done\n"},
		{name: "reads a little", command: "head -c 3", in: big, out: "012"},
		{name: "closes its input", command: "exec <&-; echo done", in: big, out: "done\n"},
		{name: "never ends", command: "sleep 1000 & sleep 1000", limits: subprocess.Limits{Timeout: time.Second}, kind: protocol.FailTime},
		{name: "ignores signals", command: "trap '' TERM INT HUP; while :; do :; done", limits: subprocess.Limits{Timeout: time.Second}, kind: protocol.FailTime},
		{name: "prints without end", command: "yes", limits: subprocess.Limits{Output: 1 << 20}, kind: protocol.FailOutput},
		{name: "environment", command: "env | sed 's/=.*//' | grep -v -e '^PWD$' -e '^SHLVL$' -e '^_$' -e OLDPWD | LC_ALL=C sort",
			out: strings.Join(slices.Sorted(slices.Values(append([]string{"HOME", "LANG", "PATH"}, threadVars...))), "\n") + "\n"},
		{name: "more environment", command: `echo "$A,$B,$LANG,$MESHNODE_TASK"; [ -n "$PATH" ]`,
			env: []string{"A=1 2", "B=x=y", "LANG=C", "MESHNODE_TASK=0/3"}, out: "1 2,x=y,C,0/3\n"},
		{name: "another home", command: `setsid sleep 1000 & echo $HOME`, env: []string{"HOME=/none"}, out: "/none\n"},
		{name: "home is the directory", command: `[ "$HOME" = "$PWD" ] && ls -A && stat -c %a .`, out: "700\n"},
		{name: "no descriptor leaks", command: "exec ls /proc/self/fd", out: "0\n1\n2\n3\n"},
		{name: "leaves a process", command: "sleep 1000 & echo started", out: "started\n"},
		{name: "leaves a session", command: "setsid sh -c 'sleep 1000 & sleep 1000' & echo started", out: "started\n"},
		{name: "removes its own permissions", command: "mkdir -p a/b; touch a/b/c; chmod 0 a/b a"},
		{name: "after all that", command: "cat", in: "abc", out: "abc"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := runWith(t, p, subprocess.Run{Program: Single{Text: c.command}, Limits: c.limits, Env: c.env}, c.in)
			wantKind(t, r, c.kind)
			if c.kind == "" && r.Out != c.out {
				t.Errorf("printed %.100q (%d bytes), want %.100q", r.Out, len(r.Out), c.out)
			}
			if c.kind == protocol.FailExit && r.Err.(*subprocess.Error).Code != c.code {
				t.Errorf("exit status %d, want %d", r.Err.(*subprocess.Error).Code, c.code)
			}
			if !strings.Contains(string(r.Log), c.log) {
				t.Errorf("log %q, want %q in it", r.Log, c.log)
			}
		})
	}
	wantEmpty(t, p)
	if last := childOf(t, p); last != child {
		t.Errorf("the child %d was replaced by %d", child, last)
	}
}

func TestThreadLimits(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	program := Single{Text: `echo "$OMP_NUM_THREADS,$OPENBLAS_NUM_THREADS,$MKL_NUM_THREADS"`}
	for _, c := range []struct {
		slots int
		env   []string
		want  string
	}{
		{0, nil, "1,1,1\n"},
		{3, nil, "3,3,3\n"},
		{2, []string{"MKL_NUM_THREADS=8"}, "2,2,8\n"},
		{2, []string{"OMP_NUM_THREADS=8"}, "8,,\n"},
	} {
		program.Slots = c.slots
		r := runWith(t, p, subprocess.Run{Program: program, Env: c.env}, "")
		if r.Err != nil || r.Out != c.want {
			t.Errorf("%d slots and %v: got %q, %v; want %q", c.slots, c.env, r.Out, r.Err, c.want)
		}
	}
}

func TestCommandMemory(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	// Two processes each double a shell variable, which reaches 16 MiB after 24 rounds. Their sum
	// exceeds the limit before either does alone.
	double := "x=0123456789abcdef; while :; do x=$x$x; done"
	r := runWith(t, p, subprocess.Run{Program: Single{Text: "(" + double + ") & " + double},
		Limits: subprocess.Limits{Memory: 100 << 20, Timeout: time.Minute}}, "")
	wantKind(t, r, protocol.FailMemory)
	if r.PeakMemory <= 100<<20 {
		t.Errorf("the peak of %d bytes is within the limit", r.PeakMemory)
	}
	wantEmpty(t, p)
}

func TestCommandFiles(t *testing.T) {
	stored := filepath.Join(t.TempDir(), "stored")
	if err := os.WriteFile(stored, []byte("#!/bin/sh\necho ran \"$@\"\n"), 0o400); err != nil {
		t.Fatal(err)
	}
	p := newTestPool(t, subprocess.Config{Size: 1})
	program := Single{Text: "./tool.sh a; cat data.txt | wc -l; echo changed > data.txt; echo changed > tool.sh"}
	program.Files.Shipped = []subprocess.File{{Name: "tool.sh", Path: stored, Exec: true}, {Name: "data.txt", Path: stored}}
	r := runWith(t, p, subprocess.Run{Program: program}, "")
	wantKind(t, r, "")
	if r.Out != "ran a\n2\n" {
		t.Errorf("printed %q", r.Out)
	}
	if b, _ := os.ReadFile(stored); !strings.HasPrefix(string(b), "#!/bin/sh") {
		t.Errorf("the program changed the stored file: %q", b)
	}
	program.Files.Shipped = []subprocess.File{{Name: "../evil", Path: stored}}
	wantKind(t, runWith(t, p, subprocess.Run{Program: program}, ""), protocol.FailHost)
	program.Files.Shipped = []subprocess.File{{Name: "gone", Path: stored + "x"}}
	wantKind(t, runWith(t, p, subprocess.Run{Program: program}, ""), protocol.FailHost)
}
