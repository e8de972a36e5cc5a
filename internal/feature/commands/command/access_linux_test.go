//go:build e2e

package command

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// idle is a command that runs until it is stopped.
const idle = "exec sleep 600"

// entered is a running command that the test can enter.
type entered struct {
	*attach.Task
	t    *testing.T
	stop context.CancelFunc
	// wait returns the command's outcome and the files that it has returned. It is nil for a failed run.
	wait func() (*shellcmd.Outcome, map[string]string)
}

// enter starts a command, and stops it after the test.
func (c *confinedPool) enter(t *testing.T, e shellcmd.Command, access attach.Config, files ...subprocess.File) *entered {
	t.Helper()
	offered := make(chan *attach.Task, 1)
	access.Offer = func(task *attach.Task) { offered <- task }
	setup := shipping(files...)
	setup.Sandbox, setup.Access, setup.Image = c.policy, &access, c.image
	var report, log bytes.Buffer
	run := subprocess.Run{
		Program: Batch{Setup: setup, Inline: shellcmd.Append(nil, &e)}, Out: &report, Err: &log, Immediate: true,
		Env: []string{"SECRET=" + c.secret, "READABLE=" + c.readable},
	}
	run.Limits.Memory = 192 << 20
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := c.Run(ctx, run)
		ended <- err
	}()
	in := &entered{t: t, stop: stop}
	select {
	case in.Task = <-offered:
	case err := <-ended:
		if len(offered) == 0 {
			t.Fatalf("the command did not start: %v %s", err, &log)
		}
		in.Task = <-offered
		ended <- err
	}
	in.wait = sync.OnceValues(func() (*shellcmd.Outcome, map[string]string) {
		if <-ended != nil {
			return nil, nil
		}
		returned := map[string]string{}
		create := func(f shellcmd.File) (io.WriteCloser, error) {
			return &kept{done: func(s string) { returned[f.Name] = s }}, nil
		}
		sink := shellcmd.Sink{Stdout: io.Discard, Stderr: io.Discard, File: create}
		return must(shellcmd.ReadReport(bufio.NewReader(&report), sink)), returned
	})
	t.Cleanup(func() {
		stop()
		in.wait()
	})
	return in
}

// visit is a session whose output a test awaits.
type visit struct {
	*attach.Session
	t    *testing.T
	seen []byte // output that no expect has consumed
}

func (in *entered) start(r attach.Request) *visit {
	in.t.Helper()
	s, err := in.Start(in.t.Context(), r)
	if err != nil {
		in.t.Fatal(err)
	}
	in.t.Cleanup(func() { s.Close() })
	must(0, s.Stdout.(*os.File).SetReadDeadline(time.Now().Add(30*time.Second)))
	return &visit{Session: s, t: in.t}
}

// run returns the output of a command that must succeed.
func (in *entered) run(text string) string {
	in.t.Helper()
	v := in.start(attach.Request{Command: "set -e; " + text})
	defer v.Close()
	out, log := must(io.ReadAll(v.Stdout)), must(io.ReadAll(v.Stderr))
	if exit, err := v.Wait(); err != nil || exit != (attach.Exit{}) {
		in.t.Fatalf("%s: %+v, %v: %s%s", text, exit, err, out, log)
	}
	return string(out)
}

// await waits until a shell condition holds in the task.
func (in *entered) await(condition string) {
	in.t.Helper()
	in.run("until " + condition + "; do sleep 0.01; done")
}

// expect types input, and reads the output up to want.
func (v *visit) expect(input, want string) {
	v.t.Helper()
	if input != "" {
		must(io.WriteString(v.Stdin, input))
	}
	for buf := make([]byte, 4096); !bytes.Contains(v.seen, []byte(want)); {
		n, err := v.Stdout.Read(buf)
		if v.seen = append(v.seen, buf[:n]...); err != nil {
			v.t.Fatalf("after %q, got %q and %v instead of %q", input, v.seen, err, want)
		}
	}
	_, v.seen, _ = bytes.Cut(v.seen, []byte(want))
}

func (v *visit) wantEnd(want attach.Exit, wantErr error) {
	v.t.Helper()
	if exit, err := v.Wait(); exit != want || !errors.Is(err, wantErr) {
		v.t.Errorf("the session ended with %+v, %v; want %+v, %v", exit, err, want, wantErr)
	}
}

// confinedOrNot runs a test in each mode of the sandbox, and without one.
func confinedOrNot(t *testing.T, test func(*testing.T, *confinedPool)) {
	for _, mode := range append(slices.Collect(maps.Keys(modes)), "") {
		t.Run(cmp.Or(mode, "unconfined"), func(t *testing.T) {
			t.Parallel()
			c := newConfinedPool(t, cmp.Or(mode, "all"))
			if mode == "" {
				c.policy = nil
			}
			test(t, c)
		})
	}
}

func TestSessionHasWhatItsTaskHas(t *testing.T) {
	const describe = `pwd; echo $HOME $LAUNCHED $OWN; cat $READABLE; cat $SECRET 2>/dev/null || echo closed
		cd /proc/self; readlink ns/mnt ns/net ns/pid ns/user; grep -E '^(Cap|NoNewPrivs|Seccomp)' status`
	confinedOrNot(t, func(t *testing.T, c *confinedPool) {
		launcher := subprocess.File{Name: shellcmd.Launcher, Path: filepath.Join(t.TempDir(), "launcher")}
		must(0, os.WriteFile(launcher.Path, []byte(`LAUNCHED=launched exec "$@"`), 0o600))
		e := shellcmd.Command{Command: "(" + describe + ") >task; echo $$ >pid; " + idle, Dir: "sub", Env: []string{"OWN=own"}}
		in := c.enter(t, e, attach.Config{}, launcher)
		in.await("test -s pid")
		task, session := in.run("cat task"), in.run(describe)
		if session != task || !strings.Contains(task, " launched own\n") {
			t.Errorf("the session has\n%s\nbut the task has\n%s", session, task)
		}
		if closed := strings.Contains(session, "closed"); closed != (c.policy != nil) {
			t.Errorf("the session has\n%s", session)
		}
		in.run("kill -0 $(cat pid); grep -q OWN=own /proc/$(cat pid)/environ")
	})
}

func TestSessionHasThePlacesOfItsTask(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		path := filepath.Join(t.TempDir(), "missing", "proj")
		e := shellcmd.Command{Command: "echo task >file; " + idle, Dir: "proj", Places: []shellcmd.Place{{Name: "proj", Path: path}}}
		in := c.enter(t, e, attach.Config{})
		in.await("test -s file")
		if out := in.run("pwd -P; cat " + path + "/file"); out != path+"\ntask\n" {
			t.Errorf("printed %q", out)
		}
		in.start(attach.Request{Command: "echo seen >/dev/tty", Terminal: &attach.Terminal{}}).expect("", "seen")
	})
}

func TestSessionWithPipes(t *testing.T) {
	t.Parallel()
	c := &confinedPool{Pool: newTestPool(t, subprocess.Config{Size: 1})}
	in := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{})

	v := in.start(attach.Request{Command: "wc -c; echo $X >&2; exit 7", Env: []string{"X=\xff"}})
	must(v.Stdin.Write(make([]byte, 1<<20)))
	v.Stdin.Close()
	v.expect("", "1048576\n")
	if log := string(must(io.ReadAll(v.Stderr))); log != "\xff\n" {
		t.Errorf("the standard error is %q", log)
	}
	v.wantEnd(attach.Exit{Status: 7}, nil)

	v = in.start(attach.Request{})
	v.expect("echo ready; exec sleep 600\n", "ready")
	must(0, v.Signal(syscall.SIGTERM))
	v.wantEnd(attach.Exit{Signal: syscall.SIGTERM}, nil)

	v = in.start(attach.Request{Command: `(trap 'touch hung-up; exit' HUP; echo ready; sleep 600 & wait); true`})
	v.expect("", "ready")
	v.Close()
	in.await("test -e hung-up") // so the task has survived

	for want, kind := range map[error]attach.Kind{attach.ErrNoShell: attach.Shell, attach.ErrUnsupported: attach.SFTP} {
		if _, err := in.Start(t.Context(), attach.Request{Kind: kind}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	for _, bad := range []attach.Request{{Kind: 99}, {Command: "\x00"}, {Command: strings.Repeat("x", 2<<20)}} {
		if _, err := in.Start(t.Context(), bad); err == nil || errors.Is(err, attach.ErrEnded) {
			t.Errorf("a bad request got %v", err)
		}
	}
}

func TestSessionsAreLimited(t *testing.T) {
	t.Parallel()
	c := &confinedPool{Pool: newTestPool(t, subprocess.Config{Size: 1})}
	in := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{})
	var last *visit
	for range attach.MaxSessions {
		last = in.start(attach.Request{Command: "read line"})
	}
	if _, err := in.Start(t.Context(), attach.Request{}); !errors.Is(err, attach.ErrTooMany) {
		t.Errorf("got %v", err)
	}
	last.Stdin.Close()
	last.wantEnd(attach.Exit{Status: 1}, nil)

	in.start(attach.Request{Command: "tail /dev/zero"})
	if end, _ := in.wait(); end == nil || !strings.Contains(end.Reason, "more memory than its limit") {
		t.Errorf("the task ended with %+v", end)
	}
}

// TestSessionEndsWithItsTask would time out if the task gave a session its grace period.
func TestSessionEndsWithItsTask(t *testing.T) {
	confinedOrNot(t, func(t *testing.T, c *confinedPool) {
		for _, stopped := range []bool{false, true} {
			e := shellcmd.Command{Command: "until test -e end; do sleep 0.01; done", Grace: time.Hour}
			in := c.enter(t, e, attach.Config{})
			v := in.start(attach.Request{Command: "trap '' TERM HUP; echo ready; read line; touch end; yes"})
			v.expect("", "ready")
			if stopped {
				in.stop()
			} else {
				v.expect("\n", "")
			}
			if end, _ := in.wait(); !stopped && (end == nil || end.Failed()) {
				t.Errorf("the task ended with %+v", end)
			}
			v.wantEnd(attach.Exit{}, attach.ErrEnded)
			<-in.Done()
			if _, err := in.Start(t.Context(), attach.Request{}); !errors.Is(err, attach.ErrEnded) {
				t.Errorf("a late session got %v", err)
			}
		}
	})
}

func TestSessionOnATerminal(t *testing.T) {
	needs.Tools(t, "bash")
	confinedOrNot(t, func(t *testing.T, c *confinedPool) {
		in := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{})
		v := in.start(attach.Request{Terminal: &attach.Terminal{Term: "vt100", Size: attach.Size{Rows: 30, Cols: 100}}})
		// The size changes while a command runs. At each prompt, readline reads the size and writes it back.
		awaitResize := `until [ "$(stty size)" != "30 100" ]; do sleep 0.01; done; stty size`
		v.expect("echo $TERM $(stty size) >/dev/tty; "+awaitResize+"\n", "vt100 30 100")
		must(0, v.Resize(attach.Size{Rows: 40, Cols: 120}))
		v.expect("", "40 120")
		v.expect(`sh -c 'echo =$((6 * 7))=; exec sleep 600'`+"\n", "=42=")
		v.expect("\x1a", "Stopped")
		v.expect("kill -9 %1; wait\n"+`sh -c 'echo =$((7 * 7))=; exec sleep 600'`+"\n", "=49=")
		v.expect("\x03", "^C")
		v.expect("echo status $?\n", "status 130")
		v.expect("sleep 600 & seq 9999; exit 3\n", "9998\r\n9999\r\n")
		must(io.ReadAll(v.Stdout)) // ends although a process has the terminal open
		v.wantEnd(attach.Exit{Status: 3}, nil)
		in.run("true")
	})
}

func TestKeptShell(t *testing.T) {
	confinedOrNot(t, func(t *testing.T, c *confinedPool) {
		e := shellcmd.Command{Command: shellcmd.InteractiveShell, Terminal: true, Returns: []string{"out"}}
		in := c.enter(t, e, attach.Config{})
		request := attach.Request{Kind: attach.Shell, Terminal: &attach.Terminal{Size: attach.Size{Rows: 30, Cols: 100}}}
		opening := request
		opening.Opens = true
		first := in.start(opening)
		first.expect("kept=yes; stty size >&2\n", "30 100")
		first.expect("echo =$((6 * 7))=; read line; seq 50000; touch printed\n", "=42=")
		second := in.start(request)
		first.wantEnd(attach.Exit{}, attach.ErrReplaced)
		second.expect("", "30 100")
		second.expect("\n", "\n100\r")
		second.Close()
		in.await("test -e printed")

		third := in.start(request)
		third.expect("", "49999\r\n50000\r\n")
		third.expect("echo $kept >out; echo =$((7 * 7))=; exit 5\n", "=49=")
		third.wantEnd(attach.Exit{Status: 5}, nil)
		if end, files := in.wait(); end == nil || end.Exit != 5 || files["out"] != "yes\n" {
			t.Errorf("the task ended with %+v and returned %q", end, files)
		}
	})
}

func TestKeptShellEndsWithoutVisitors(t *testing.T) {
	t.Parallel()
	c := &confinedPool{Pool: newTestPool(t, subprocess.Config{Size: 1})}
	e := shellcmd.Command{Command: shellcmd.InteractiveShell, Terminal: true, Returns: []string{"out"}, Grace: time.Hour}
	unopened := e
	unopened.Command = "echo started >out; " + e.Command
	end, files := c.enter(t, unopened, attach.Config{FirstVisitWait: 50 * time.Millisecond}).wait()
	if end == nil || end.Reason != "no session was attached to its terminal for 50ms" || files["out"] != "" {
		t.Errorf("without any visitor, the task ended with %+v and returned %q", end, files)
	}

	in := c.enter(t, e, attach.Config{KeptFor: time.Millisecond})
	v := in.start(attach.Request{Kind: attach.Shell, Opens: true})
	v.expect("echo text >out; echo =$((6 * 7))=\n", "=42=")
	v.Close()
	if end, files := in.wait(); end == nil || !strings.HasSuffix(end.Reason, "for 1ms") || files["out"] != "text\n" {
		t.Errorf("after a visitor, the task ended with %+v and returned %q", end, files)
	}
}
