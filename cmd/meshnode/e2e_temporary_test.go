//go:build e2e

package main_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/node/daemon"
)

// newcomer is a user who has never started a node.
type newcomer struct {
	*machine
	home, tmp string
}

func newNewcomer(t *testing.T) *newcomer {
	u := &newcomer{machine: newMachine(t), home: t.TempDir(), tmp: t.TempDir()}
	if err := os.WriteFile(filepath.Join(u.dir, "in"), []byte("b 2\na 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return u
}

// command returns a command that runs meshnode as this user, and collects its errors.
func (u *newcomer) command(errout *bytes.Buffer, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(u.t.Context(), longest)
	u.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, u.bin, args...)
	cmd.Env = append(os.Environ(), "HOME="+u.home, "MESHNODE_DIR=", "TMPDIR="+u.tmp, "XDG_CACHE_HOME="+filepath.Join(u.dir, "cache"))
	cmd.Dir, cmd.Stderr, cmd.Env = u.dir, errout, append(cmd.Env, u.env...)
	return cmd
}

func (u *newcomer) run(args ...string) (stdout, stderr string, status int) {
	var errout bytes.Buffer
	cmd := u.command(&errout, args...)
	out, _ := cmd.Output() // the status tells
	return string(out), errout.String(), cmd.ProcessState.ExitCode()
}

// leftovers returns the files in the user's home and temporary directories.
func (u *newcomer) leftovers() []string {
	home, _ := filepath.Glob(filepath.Join(u.home, "*")) // the pattern is valid
	tmp, _ := filepath.Glob(filepath.Join(u.tmp, "*"))
	return append(home, tmp...)
}

const temporaryNote = "runs on a temporary one"

func TestTemporaryNodeRunsJobs(t *testing.T) {
	u := newNewcomer(t)
	// These commands end only if there are more slots than cores, because all wait for the last.
	n := runtime.NumCPU() + 1
	meet := []string{"each", "-j", strconv.Itoa(n), fmt.Sprintf("cd %s; touch up{}; until [ -e up%d ]; do sleep 0.1; done", u.dir, n), ":::"}
	for i := range n {
		meet = append(meet, strconv.Itoa(i+1))
	}
	for _, c := range []struct {
		args   []string
		out    string
		status int
	}{
		{strings.Fields("each -k echo ::: a b"), "a\nb\n", 0},
		{strings.Fields("each exit ::: 1 0 1"), "", 2},
		{strings.Fields("run --map exec:cat --in in"), "b 2\na 1\n", 0},
		{strings.Fields("run --map exec:false --in in"), "", 1},
		{strings.Fields("run --map exec:false --in in --json --keep-going"), "", 1},
		{strings.Fields("sort in"), "a 1\nb 2\n", 0},
		{strings.Fields("join in in"), "a 1 1\nb 2 2\n", 0},
		{strings.Fields("streaming -input in -output out -mapper cat -reducer cat"), "", 0},
		{meet, "", 0},
	} {
		out, errout, status := u.run(c.args...)
		if out != c.out || status != c.status || strings.Count(errout, temporaryNote) != 1 {
			t.Errorf("%v: status %d, output %q, want %d, %q and one note:\n%s", c.args, status, out, c.status, c.out, errout)
		}
		if strings.Contains(errout, "meshnode job") || strings.Contains(errout, "warning") {
			t.Errorf("%v speaks of a lasting node:\n%s", c.args, errout)
		}
		if left := u.leftovers(); len(left) > 0 {
			t.Fatalf("%v left %v", c.args, left)
		}
	}
	if part, err := os.ReadFile(filepath.Join(u.dir, "out", "part-00000")); !strings.HasPrefix(string(part), "a 1") {
		t.Errorf("streaming wrote %q, %v", part, err)
	}
}

func TestTemporaryNodeIsRefused(t *testing.T) {
	u := newNewcomer(t)
	fails := func(args, want string) {
		t.Helper()
		_, errout, status := u.run(strings.Fields(args)...)
		if status == 0 || !strings.Contains(errout, want) || !strings.Contains(errout, "hint: start one with") || strings.Contains(errout, temporaryNote) {
			t.Errorf("%s: status %d, want a failure with %q and a hint:\n%s", args, status, want, errout)
		}
	}
	for args, part := range map[string]string{
		"each --detach echo ::: a":                            "--detach",
		"each --secret KEY echo ::: a":                        "--secret",
		"each --nonall uptime":                                "--onall or --nonall",
		"each --on two echo ::: a":                            "--on",
		"each --verify 2 echo ::: a":                          "--verify",
		"run --map exec:cat --in in --detach":                 "--detach",
		"run --map exec:cat --in in --memo":                   "--memo",
		"run --map exec:cat --in mesh:/in":                    "the input mesh:/in",
		"sort in --out mesh:/out":                             "the output mesh:/out",
		"sort in --copies 2":                                  "--copies",
		"join in mesh:/in":                                    "the input mesh:/in",
		"streaming -input in -output mesh:/o -mapper cat":     "the output mesh:/o",
		"streaming -input mesh:/in -output o -mapper cat":     "the input mesh:/in",
		"streaming -input in -output o -mapper cat -verify 2": "--verify",
		"run --map exec:cat --in in --spot-check 5%":          "--spot-check",
	} {
		fails(args, part+" cannot be used with a temporary one")
	}
	if left := u.leftovers(); len(left) > 0 {
		t.Errorf("refused commands left %v", left)
	}

	const notRunning = "no node is running in "
	dir := filepath.Join(u.home, defaultDir)
	fails("submit -- true", notRunning)
	fails("--dir "+dir+" sort in", notRunning)
	fails("streaming --dir "+dir+" -input in -output o -mapper cat", notRunning)
	u.env = []string{"MESHNODE_DIR=" + dir}
	fails("sort in", notRunning)
	u.env = nil
	(&machine{t: t, dir: u.home, bin: u.bin}).start(defaultDir).interrupt()
	fails("sort in", notRunning)
	fails("each echo ::: a", notRunning)
}

// TestTemporaryNodeEndsWithItsCommand ends several commands that run at once, each in another way.
func TestTemporaryNodeEndsWithItsCommand(t *testing.T) {
	u := newNewcomer(t)
	type run struct {
		cmd        *exec.Cmd
		errout     bytes.Buffer
		node, task int
		closeOut   func() error
	}
	cases := []struct {
		name   string
		end    func(*run) error
		status int
	}{
		{"Ctrl-C", func(r *run) error { return syscall.Kill(-r.cmd.Process.Pid, syscall.SIGINT) }, 130},
		{"SIGTERM", func(r *run) error { return syscall.Kill(r.cmd.Process.Pid, syscall.SIGTERM) }, 143},
		{"SIGKILL", func(r *run) error { return syscall.Kill(-r.cmd.Process.Pid, syscall.SIGKILL) }, -1},
		{"a killed node", func(r *run) error { return syscall.Kill(r.node, syscall.SIGKILL) }, 255},
		{"a closed pipe", func(r *run) error {
			_ = r.closeOut() // the status shows whether it worked
			return os.WriteFile(filepath.Join(u.dir, "go"+strconv.Itoa(r.cmd.Process.Pid)), nil, 0o600)
		}, 141},
	}
	runs, known := make([]run, len(cases)), map[string]bool{}
	for i := range runs {
		r, mark := &runs[i], filepath.Join(u.dir, "task"+strconv.Itoa(i))
		r.cmd = u.command(&r.errout, "each", "-j", "3", ":::",
			"echo $$ >"+mark+"; exec sleep 600",
			"until [ -s "+mark+" ]; do sleep 0.1; done; cat "+mark,
			"until [ -s "+mark+".pid ] && [ -e "+u.dir+"/go$(cat "+mark+".pid) ]; do sleep 0.1; done; echo more")
		r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		out, err := r.cmd.StdoutPipe()
		if err == nil {
			err = r.cmd.Start()
		}
		if err == nil {
			err = os.WriteFile(mark+".pid", []byte(strconv.Itoa(r.cmd.Process.Pid)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		line, _ := bufio.NewReader(out).ReadString('\n')
		if r.task, err = strconv.Atoi(strings.TrimSpace(line)); err != nil {
			t.Fatalf("each printed %q: %v\n%s", line, r.cmd.Wait(), &r.errout)
		}
		r.closeOut = out.Close
		for _, root := range u.leftovers() {
			if p, _ := daemon.Running(filepath.Join(root, "node")); p != nil && !known[root] {
				known[root], r.node = true, p.PID
			}
		}
		if r.node == 0 {
			t.Fatalf("no new node among %v", u.leftovers())
		}
	}
	for i, c := range cases {
		r := &runs[i]
		if err := c.end(r); err != nil {
			t.Fatal(err)
		}
		_ = r.cmd.Wait() // the status tells
		if got := r.cmd.ProcessState.ExitCode(); got != c.status || strings.Contains(r.errout.String(), "meshnode job") {
			t.Errorf("%s: status %d, want %d and no advice about the job:\n%s", c.name, got, c.status, &r.errout)
		}
		eventually(t, "the node and its task exit after "+c.name, func() bool { return hasExited(r.node) && hasExited(r.task) })
		if left, want := u.leftovers(), len(cases)-i-1; len(left) != want {
			t.Errorf("after %s, there are %v; want only the directories of %d other nodes", c.name, left, want)
		}
	}
}

// hasExited reports whether a process is gone or a zombie.
func hasExited(pid int) bool {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat") // only Linux has it
	return syscall.Kill(pid, 0) != nil || bytes.Contains(stat, []byte(") Z "))
}
