package plan

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// options returns the defaults of meshnode each, with flags such as "max-args=2 tag".
func options(flags string) *Options {
	o := &Options{MaxArgs: 1, MaxReplace: 1, MaxLines: 1, Replace: "{}", RecEnd: "\n", Retries: 1}
	fields := map[string]any{
		"max-args": &o.MaxArgs, "max-replace-args": &o.MaxReplace, "max-lines": &o.MaxLines, "m": &o.Multi, "X": &o.ContextMulti,
		"null": &o.Null, "delimiter": &o.Delimiter, "colsep": &o.Colsep, "header": &o.Header, "trim": &o.Trim, "link": &o.Link,
		"no-run-if-empty": &o.NoEmpty, "replace": &o.Replace, "arg-file": &o.Files, "tag": &o.Tag, "tagstring": &o.TagString,
		"pipe": &o.Pipe, "pipepart": &o.PipePart, "block": &o.Block, "on": &o.On, "nonall": &o.NonAll, "detach": &o.Detach,
		"joblog": &o.Joblog, "resume": &o.Resume, "resume-failed": &o.ResumeFailed, "retries": &o.Retries, "once": &o.Once,
		"halt": &o.Halt, "workdir": &o.Workdir, "transfer": &o.Transfer, "env": &o.Env, "shell": &o.Shell, "verify": &o.Verify,
	}
	given := map[string]bool{}
	for flag := range strings.FieldsSeq(flags) {
		name, value, _ := strings.Cut(flag, "=")
		given[name] = true
		switch field := fields[name].(type) {
		case *bool:
			*field = value != "false"
		case *string:
			*field = value
		case *[]string:
			*field = append(*field, value)
		default:
			if _, err := fmt.Sscan(value, field); err != nil {
				panic(fmt.Sprint(flag, ": ", err))
			}
		}
	}
	o.Given = func(flag string) bool { return given[flag] }
	return o
}

func newPlan(flags, args string, stdin io.Reader) (*Plan, error) {
	return New(options(flags), strings.Fields(args), stdin, func(string) {})
}

// prepare returns a plan and its commands, for a mesh with two slots.
func prepare(t rapid.TB, flags, args, stdin string) (*Plan, []*Job) {
	t.Helper()
	p, err := newPlan(flags, args, strings.NewReader(stdin))
	if err != nil {
		t.Fatal(err)
	}
	ready, err := p.Prepare(context.Background(), 2, bundlefile.NewEncoder(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	return p, ready.Jobs
}

func TestDryRun(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ flags, args, stdin, want string }{
		{"", "echo", "a\nb c\n", "echo a|echo 'b c'"},
		{"", "echo {2}{1} ::: a b ::: x y", "", "echo xa|echo ya|echo xb|echo yb"},
		{"link", "echo ::: a b ::: x y", "", "echo a x|echo b y"},
		{"", "", "true; false\n", "true; false"},
		{"max-args=2", "echo ::: a b c", "", "echo a b|echo c"},
		{"max-replace-args=2", "echo -{} ::: a b c", "", "echo -a -b|echo -c"},
		{"max-lines=1", "echo", "a \nb\nc\n", "echo 'a b'|echo c"},
		{"m", "echo -{} ::: a b c d", "", "echo -a b|echo -c d"},
		{"X", "echo -{} ::: a b c d", "", "echo -a -b|echo -c -d"},
		{"null", "echo", "a\x00b\x00", "echo a|echo b"},
		{`delimiter=\t`, "echo", "a\tb", "echo a|echo b"},
		{"no-run-if-empty trim=lr", "echo", " a \n\nb\n", "echo a|echo b"},
		{"colsep=, header=:", "echo {city} {#}", "id,city\n1, Oslo\n", "echo Oslo 1"},
		{"replace=@", "echo @.x ::: a", "", "echo a.x"},
		{"tag", "echo ::: a", "", "a\techo a"},
		{"tagstring=n{#}", "echo ::: a", "", "n1\techo a"},
		{"nonall", "uptime", "unread\n", "uptime"},
		{"pipe block=4", "wc {#}", "a\nb\nc\n", "wc 1|wc 2"},
		{"pipe max-replace-args=2 header=:", "wc {#}", "name\na\nb\nc\nd\n", "wc 1|wc 2"},
	} {
		var out strings.Builder
		p, err := newPlan(c.flags, c.args, strings.NewReader(c.stdin))
		if err == nil {
			p.Options.DryRun = true
			err = p.DryRun(t.Context(), 2, &out)
		}
		if want := strings.ReplaceAll(c.want, "|", "\n") + "\n"; err != nil || out.String() != want {
			t.Errorf("%s %s: got %q, %v; want %q", c.flags, c.args, out.String(), err, want)
		}
	}
}

func TestRefusedOptions(t *testing.T) {
	for _, c := range []struct{ flags, args, want string }{
		{"max-args=2 max-replace-args=2", "echo", "-n and -N cannot"},
		{"max-lines=0", "echo", "-L at least 1"},
		{"X max-args=0", "echo", "-n0"},
		{"block=1", "echo", "add --pipe"},
		{"pipe null", "cat", "passes no arguments"},
		{"pipe", "", "needs a command"},
		{"pipe", "cat ::: a", "standard input or one file"},
		{"pipe header=x", "cat", "number of lines"},
		{"pipepart", "cat", "exactly one file"},
		{"arg-file=- arg-file=-", "echo", "only one input source"},
		{"delimiter=ab", "echo", "one character"},
		{"colsep=(", "echo", "regular expression"},
		{"trim=x", "echo", "--trim takes"},
		{"resume", "echo", "need a job log"},
		{"retries=0", "echo", "at least 1"},
		{"once retries=2", "echo", "--once and --retries"},
		{"detach halt=1", "echo", "waits for no command"},
		{"workdir=here", "echo", "absolute directory"},
		{"workdir=/data transfer", "echo", "options that send files"},
		{"on=", "echo", "must not be empty"},
		{"nonall", "", "no command to run"},
		{"nonall detach", "echo", "--detach needs a job"},
		{"nonall verify=2", "echo", "each node's own output"},
	} {
		if _, err := newPlan(c.flags, c.args, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: got %v, want an error with %q", c.flags, c.args, err, c.want)
		}
	}
}

func TestEachArgumentRunsOnceAndInOrder(t *testing.T) {
	t.Chdir(t.TempDir())
	sizes := rapid.SampledFrom([]int{1, 7, shellcmd.MaxCommand / 3})
	rapid.Check(t, func(t *rapid.T) {
		var want, got []string
		for i, size := range rapid.SliceOfN(sizes, 1, 6).Draw(t, "sizes") {
			want = append(want, strings.Repeat(fmt.Sprint(i), size))
		}
		flags := rapid.SampledFrom([]string{"", "m", "X", "max-args=2", "X max-args=5"}).Draw(t, "flags")
		_, jobs := prepare(t, flags+" transfer=false", "echo", strings.Join(want, "\n"))
		for i, j := range jobs {
			if j.Seq != i+1 || len(j.Shell.Command) > shellcmd.MaxCommand {
				t.Fatalf("command %d has the number %d and %d bytes", i+1, j.Seq, len(j.Shell.Command))
			}
			got = append(got, strings.Split(j.Shell.Command, " ")[1:]...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %.8q, want %.8q", got, want)
		}
	})
}

func TestWhichArgumentsAreSent(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("file", nil, 0o600), os.Mkdir("dir", 0o700)); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{"": "file", "transfer": "file dir", "transfer=false": "", "workdir=/data": ""} {
		var sent []string
		_, jobs := prepare(t, flags, "ls ::: file dir", "")
		for _, j := range jobs {
			for _, p := range j.Layout.Args {
				sent = append(sent, p.Remote)
			}
		}
		if strings.Join(sent, " ") != want {
			t.Errorf("%q sends %q, want %q", flags, sent, want)
		}
	}
}

func TestShellAndEnvironment(t *testing.T) {
	const function = "BASH_FUNC_greet%%=() { echo hi; }"
	name, body, _ := strings.Cut(function, "=")
	t.Setenv(name, body)
	t.Setenv("COLOR", "red")
	for _, c := range []struct{ flags, args, shell, env string }{
		{"", "echo ::: a", "", ""},
		{"env=COLOR env=A=1,2", "echo ::: a", "", "A=1,2 COLOR=red"},
		{"shell=/opt/bin/zsh", "greet ::: a", "zsh", ""},
		{"", "greet ::: a", "bash", function},
		{"", "::: greet", "bash", function},
		{"env=greet", "echo ::: a", "bash", function},
	} {
		p, jobs := prepare(t, c.flags, c.args, "")
		if env := strings.Join(slices.Sorted(slices.Values(p.Env)), " "); jobs[0].Shell.Shell != c.shell || env != c.env {
			t.Errorf("%s %s: got the shell %q with %q", c.flags, c.args, jobs[0].Shell.Shell, env)
		}
	}
	if _, err := newPlan("env=greet shell=zsh", "echo", nil); err == nil {
		t.Error("a bash function was sent to zsh")
	}
}

func TestResume(t *testing.T) {
	t.Chdir(t.TempDir())
	log, err := parallel.OpenLog("log", false)
	if err != nil {
		t.Fatal(err)
	}
	_, jobs := prepare(t, "joblog=log", "echo ::: passed failed", "")
	for exit, j := range jobs {
		err = errors.Join(err, log.Write(&parallel.Entry{Seq: j.Seq, Exit: exit, Identity: j.Packed.Identity}))
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"resume": "echo new\n", "resume-failed": "echo new\necho failed\n"} {
		var out strings.Builder
		p, err := newPlan("joblog=log "+flag, "echo ::: new passed failed", nil)
		if err == nil {
			err = p.DryRun(t.Context(), 1, &out)
		}
		if err != nil || out.String() != want {
			t.Errorf("%s: got %q, %v; want %q", flag, out.String(), err, want)
		}
	}
}

func TestResumeWithInheritedVariables(t *testing.T) {
	for _, c := range []struct {
		logged, now string
		pending     int
		warns       bool
	}{
		{"DEPTH=7", "DEPTH=7", 0, false},
		{"DEPTH=7", "DEPTH=8", 1, false},
		{"", "DEPTH=7", 0, true}, // as an earlier release has logged it
	} {
		t.Chdir(t.TempDir())
		p, jobs := prepare(t, "joblog=log resume", "echo ::: a", "")
		p.Inherit(strings.Fields(c.logged))
		log, err := parallel.OpenLog("log", false)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(log.Write(&parallel.Entry{Seq: 1, Identity: p.Identity(jobs[0])}), log.Close()); err != nil {
			t.Fatal(err)
		}
		if log, err = parallel.ReadLog("log"); err != nil {
			t.Fatal(err)
		}

		warned := false
		p.warn = func(string) { warned = true }
		p.Inherit(strings.Fields(c.now))
		if got := len(p.Pending(jobs, log)); got != c.pending || warned != c.warns {
			t.Errorf("%+v: %d commands are pending, and warned is %t", c, got, warned)
		}
	}
}

func TestPrepareFailsWithItsInput(t *testing.T) {
	broken := errors.New("broken input")
	silent, w := io.Pipe()
	defer w.Close()
	canceled, cancel := context.WithCancelCause(t.Context())
	cancel(broken)
	for _, flags := range []string{"", "pipe"} {
		for ctx, stdin := range map[context.Context]io.Reader{
			t.Context(): io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(broken)),
			canceled:    silent,
		} {
			p, err := newPlan(flags, "cat", stdin)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := p.Prepare(ctx, 1, bundlefile.NewEncoder(io.Discard)); !errors.Is(err, broken) {
				t.Errorf("with %q and %T: got %v", flags, stdin, err)
			}
		}
	}
}

func TestCommandsGetThePlacesOfAnEnvironment(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	o := options("")
	o.Project = true
	p, err := New(o, []string{"echo", ":::", "a"}, nil, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	p.Rules.Places = []shellcmd.Place{{Path: dir + "/.venv"}}

	ready, err := p.Prepare(t.Context(), 1, bundlefile.NewEncoder(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	if places := ready.Jobs[0].Shell.Places; places[len(places)-1].Path != dir+"/.venv" {
		t.Errorf("the places are %v", places)
	}
}
