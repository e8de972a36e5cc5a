package command

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// asFirstAndLater runs a test in each mode, once with new sandboxes and once with reused ones.
func asFirstAndLater(t *testing.T, test func(*testing.T, *confinedPool)) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		test(t, c)
		t.Run("reused", func(t *testing.T) {
			later := newConfinedPool(t, c.mode)
			later.reuses = true
			test(t, later)
		})
	})
}

// setUp returns the setup and the text of a command. If the pool reuses sandboxes, another command of the job has
// run by then, and the text fails unless it gets that command's sandbox.
func (c *confinedPool) setUp(t testing.TB, policy *sandbox.Policy, text string) (Setup, string) {
	t.Helper()
	setup := Setup{Sandbox: policy}
	if !c.reuses || policy == nil {
		return setup, text
	}
	setup.Job = rand.Text()
	return setup, c.begin(t, setup) + " || { echo the sandbox is new >&2; exit 99; }; " + text
}

// begin runs a command that leaves nothing. It returns a condition that holds only in the same sandbox.
func (c *confinedPool) begin(t testing.TB, setup Setup) (isSame string) {
	t.Helper()
	home := must(os.Open(c.output(t, setup, `printf %s "$HOME"`))) // while it is open, no other file gets its number
	t.Cleanup(func() { home.Close() })
	return fmt.Sprintf(`[ "$(stat -c %%i "$HOME")" = %d ]`, must(home.Stat()).Sys().(*syscall.Stat_t).Ino)
}

func (c *confinedPool) output(t testing.TB, setup Setup, text string) string {
	t.Helper()
	r := runWith(t, c.Pool, subprocess.Run{Program: Single{Text: text, Setup: setup}}, "")
	wantKind(t, r, "")
	return r.Out
}

func (c *confinedPool) outcomes(t *testing.T, setup Setup, commands ...shellcmd.Command) []outcome {
	t.Helper()
	var input []byte
	for _, e := range commands {
		input = shellcmd.Append(input, &e)
	}
	return outcomesOf(t, runWith(t, c.Pool, subprocess.Run{Program: Batch{Setup: setup}}, string(input)))
}

func TestSandboxPassesOnlyWithinAJob(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		wider := c.policy.Clone()
		wider.Read = append(wider.Read, c.secret)
		first := Setup{Sandbox: wider, Job: "a"}
		shared := Files{Owner: "owner", Shipped: []subprocess.File{{Name: "file", Path: c.readable}}} // keeps the directory across jobs
		for _, files := range []Files{shared, {}} {
			first.Files = files
			for name, next := range map[string]Setup{
				"the same job": first, "another job": {Sandbox: wider, Job: "b"}, "no job": {Sandbox: wider},
				"another policy": {Sandbox: c.policy, Job: "a"},
			} {
				next.Files = files
				isSame := c.begin(t, first)
				if got := c.output(t, next, isSame+" && echo reused; true"); (got != "") != (name == "the same job") {
					t.Errorf("a command of %s with %d files printed %q", name, len(files.Shipped), got)
				}
			}
		}
		if a, b := c.output(t, first, "pwd"), c.output(t, first, "pwd"); a == b {
			t.Errorf("two tasks ran in %s", a)
		}
	})
}

func TestSandboxReuseShowsReplacedPaths(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		later := filepath.Join(filepath.Dir(c.readable), "later")
		c.policy.Read = append(c.policy.Read, later)
		setup := Setup{Sandbox: c.policy, Job: "a"}
		replace := func(path string) {
			must(0, os.WriteFile(path+".new", []byte("new\n"), 0o600))
			must(0, os.Rename(path+".new", path))
		}
		for _, path := range []string{c.readable, later, filepath.Join(c.shared, "file")} {
			c.begin(t, setup)
			if filepath.Dir(path) == c.shared {
				must(0, os.Remove(c.shared))
				must(0, os.Mkdir(c.shared, 0o700))
			}
			replace(path)
			if got := c.output(t, setup, "cat "+path); got != "new\n" {
				t.Errorf("%s has %q", path, got)
			}
		}
	})
}

func TestSandboxReuseReportsLostFiles(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		got := c.outcomes(t, Setup{Sandbox: c.policy, Job: "a"},
			shellcmd.Command{Command: "true"}, shellcmd.Command{Command: "echo a >$HOME/result"}, shellcmd.Command{Command: "true"})
		if left := fmt.Sprint(got[0].left, got[1].left, got[2].left); left != "[] [~/result] []" {
			t.Errorf("the commands have left %s", left)
		}
	})
}

// TestSandboxDirectMatchesShell is like TestDirectMatchesShell. The node can see programs that the command cannot.
func TestSandboxDirectMatchesShell(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		closed := t.TempDir()
		must(0, os.WriteFile(filepath.Join(closed, "cat"), []byte("#!/bin/sh\necho closed"), 0o700))
		must(0, os.WriteFile(filepath.Join(c.shared, "plain"), []byte("echo $0"), 0o700))
		c.policy.Path = closed + ":" + c.policy.Path
		setup := Setup{Sandbox: c.policy, Job: "a"}
		for _, text := range []string{
			"env", "cat " + c.readable, "cat " + c.secret, closed + "/cat", "none", c.shared + "/plain", "ls /proc/self/fd",
			"grep -E 'Sig(Blk|Ign)|Cap|NoNewPrivs|Seccomp' /proc/self/status", "setsid sh -c 'exit 3'",
		} {
			got := c.outcomes(t, setup, shellcmd.Command{Command: text}, shellcmd.Command{Command: text, Shell: "sh"})
			if a, b := got[0].sorted(), got[1].sorted(); a != b {
				t.Errorf("%s: %.1000s\nwith the shell: %.1000s", text, a, b)
			}
		}

		parent := shellcmd.Command{Command: "grep PPid /proc/self/status"}
		if got := c.outcomes(t, setup, parent)[0].out; c.policy.Layers.Namespaces && got != childOfHelper {
			t.Errorf("a program has the parent %q, which is not the helper", got)
		}
	})
}

// childOfHelper is the line of /proc/self/status that shows a start without the shell, in a sandbox with namespaces.
const childOfHelper = "PPid:\t1\n"

// TestSandboxStartRevealsNoClosedPath lets a job direct the helper's search for a program at a closed path.
func TestSandboxStartRevealsNoClosedPath(t *testing.T) {
	c := newConfinedPool(t, "WSL")
	closed, linking := t.TempDir(), t.TempDir()
	must(0, os.Symlink(closed, filepath.Join(c.shared, "bin")))
	must(0, os.Symlink(filepath.Join(c.shared, "bin", "grep"), filepath.Join(linking, "grep")))
	skipsShell := func(nodePath string, env ...string) bool {
		policy := c.policy.Clone()
		policy.Path = nodePath + policy.Path
		e := shellcmd.Command{Command: "grep PPid /proc/self/status", Env: env}
		return c.outcomes(t, Setup{Sandbox: policy}, e)[0].out == childOfHelper
	}
	observe := func() map[string]bool {
		return map[string]bool{
			"the job's PATH":            skipsShell("", "PATH="+closed+":"+c.policy.Path),
			"a writable directory":      skipsShell(c.shared + "/bin:"),
			"a link to a writable path": skipsShell(linking + ":"),
		}
	}

	before := observe()
	must(0, os.WriteFile(filepath.Join(closed, "grep"), nil, 0o700))
	for way, after := range observe() {
		if after != before[way] {
			t.Errorf("through %s, a closed file decides whether a command skips the shell", way)
		}
	}
}
