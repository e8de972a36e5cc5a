package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

// TestEachDryRun holds commands that GNU parallel 20221122 builds, so that they are checked where it
// is not installed.
func TestEachDryRun(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ args, stdin, want string }{
		{args: "-N2 echo x{}y ::: a b c", want: "echo xay xby\necho xcy\n"},
		{args: "-n2 echo x{}y ::: a b", want: "echo xa by\n"},
		{args: "-j2 -X echo x{} ::: a b c", want: "echo xa xb\necho xc\n"},
		{args: "-j1 -m echo x{} ::: a b c", want: "echo xa b c\n"},
		{args: "-L2 echo", stdin: "a \nb\nc\nd\n", want: "echo 'a b' c\necho d\n"},
		{args: "-C , echo {2}{1}", stdin: " a , b \n", want: "echo ba\n"},
		{args: "-r echo", stdin: "a\n \n\nb\n", want: "echo a\necho b\n"},
		{args: `--tagstring {}\tx echo ::: a`, want: "a\tx\techo a\n"},
		{args: "echo {.} {//} ::: a. a/../b/c", want: "echo a .\necho a/../b/c a/../b\n"},
		{args: "echo ::: a :::", want: "echo a ''\n"},
		{args: "echo :::"},
		{args: "{} x", stdin: "echo a\n", want: "echo a x\n"},
		{args: "--header : echo {b}{a.} ::: a 1.x ::: b 2", want: "echo 21\n"},
		{args: "--dryrun --will-cite --xapply --halt-on-error 2 echo ::: a b ::: c", want: "echo a c\necho b c\n"},
		{args: "--pipe --block-size 2 cat {#}", stdin: "a\nb\n", want: "cat 1\ncat 2\n"},
	} {
		if got, err := eachDryRun(t, c.stdin, strings.Fields(c.args)...); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", c.args, got, err, c.want)
		}
	}
}

func TestEachSplitsLongCommands(t *testing.T) {
	const n = 40_000
	out, err := eachDryRun(t, strings.Repeat("argument\n", n), "--transfer=false", "-j1", "-X", "echo")
	if err != nil || strings.Count(out, "\n") != 3 || strings.Count(out, "argument") != n {
		t.Errorf("%d commands with %d arguments, %v; want 3 with %d", strings.Count(out, "\n"), strings.Count(out, "argument"), err, n)
	}
}

// blockedReader calls entered and then blocks until release is closed.
type blockedReader struct {
	entered func()
	release chan struct{}
}

func (r blockedReader) Read([]byte) (int, error) {
	r.entered()
	<-r.release
	return 0, io.ErrClosedPipe
}

func TestEachIsInterruptedWhileReading(t *testing.T) {
	for _, args := range [][]string{{"--dry-run", "echo"}, {"--dry-run", "--pipe", "cat"}} {
		ctx, cancel := context.WithCancel(t.Context())
		in := blockedReader{cancel, make(chan struct{})}
		timer := time.AfterFunc(time.Minute, func() { close(in.release) })
		cmd := newEach(&app{})
		cmd.SilenceUsage, cmd.SilenceErrors = true, true
		cmd.SetArgs(args)
		cmd.SetIn(in)
		if err := cmd.ExecuteContext(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("%q: %v, want context.Canceled", args, err)
		}
		if timer.Stop() {
			close(in.release)
		}
	}
}

// eachDryRun returns the output of each --dry-run.
func eachDryRun(t *testing.T, stdin string, args ...string) (string, error) {
	var out strings.Builder
	cmd := newEach(&app{})
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetArgs(append([]string{"--dry-run"}, args...))
	cmd.SetIn(strings.NewReader(stdin))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}
