package subprocess_test

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/protocol"
)

// TestKilledNodeLeavesNoProcess kills a pool's process while a command is running.
func TestKilledNodeLeavesNoProcess(t *testing.T) {
	dir := t.TempDir()
	node, out := subprocesstest.StartNode(t, dir, "setsid sleep 1000 & sleep 1000 & echo started; sleep 1000")
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "started\n" {
		t.Errorf("the command printed %q, %v", line, err)
	}
	_ = node.Process.Kill()
	_ = node.Wait()
	subprocesstest.Eventually(t, "no process is left", func() bool { return len(withText(dir)) == 0 })
	// The next pool removes the killed pool's directories.
	p := newTestPool(t, subprocess.Config{Dir: dir})
	wantKind(t, runShell(t, p, "true", ""), "")
	if entries, _ := os.ReadDir(dir + "/tasks"); len(entries) != 1 {
		t.Errorf("stale directories are left: %v", entries)
	}
}

func TestKilledNodeLeavesNoSuspendedProcess(t *testing.T) {
	// The kernel itself wakes an orphan whose new parent is in another session. In a container, it may not be.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0) }()

	dir := t.TempDir()
	node, out := subprocesstest.StartNode(t, dir, "echo $PPID; sleep 1000")
	var child int
	_, err := fmt.Fscan(out, &child)
	var frozen *proc.Frozen
	if err == nil {
		frozen, err = proc.Freeze(child, time.Minute)
	}
	defer frozen.Thaw()
	_ = node.Process.Kill()
	_ = node.Wait()
	if err != nil {
		t.Fatal(err)
	}

	subprocesstest.Eventually(t, "no process is left", func() bool { return len(withText(dir)) == 0 })
	_, _ = syscall.Wait4(child, nil, 0, nil)
}

func TestChildExitsIfNodeIsKilledWhileItHoldsItsLock(t *testing.T) {
	node, out := subprocesstest.StartNode(t, t.TempDir(), lockedKind)
	var pid int
	_, err := fmt.Fscan(out, &pid)
	_ = node.Process.Kill()
	_ = node.Wait()
	if err != nil {
		t.Fatal(err)
	}

	subprocesstest.Eventually(t, "the child exits", func() bool {
		child, err := proc.Read(pid)
		return err != nil || child.Zombie
	})
}

// TestKilledChild kills a child while its command is running.
func TestKilledChild(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	started := writerFunc(func(b []byte) (int, error) {
		for _, child := range proc.Descendants(os.Getpid()) {
			if child.Parent == os.Getpid() {
				_ = syscall.Kill(child.PID, syscall.SIGKILL)
			}
		}
		return len(b), nil
	})
	for _, env := range [][]string{nil, {"HOME=/elsewhere"}} { // its processes are found even if HOME is overridden
		_, err := p.Run(t.Context(), subprocess.Run{Program: command.Single{Text: "setsid sleep 1000 & echo started; sleep 1000"},
			Out: started, Env: env})
		wantKind(t, subprocesstest.Result{Err: err}, protocol.FailHost)
		subprocesstest.Eventually(t, "nothing is left", func() bool { return len(subprocesstest.ProcessesOf(p.Dir)) == 0 })
		wantEmpty(t, p)
	}
	wantKind(t, runShell(t, p, "true", ""), "")

	// A child that was killed while idle is replaced silently.
	_ = syscall.Kill(p.IdleChildren()[0], syscall.SIGKILL)
	wantKind(t, runShell(t, p, "true", ""), "")
}

// TestChildrenHaveLowPriority checks the niceness that lets a node answer on a busy machine.
func TestChildrenHaveLowPriority(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	r := runShell(t, p, `cut -d" " -f19 /proc/$PPID/task/*/stat /proc/$$/stat | sort -u`, "")
	wantKind(t, r, "")
	if own, _ := syscall.Getpriority(syscall.PRIO_PROCESS, 0); own == 20 && r.Out != "10\n" {
		t.Errorf("the priorities of child and command are %q, want 10", r.Out)
	}
}

// TestIdleChildEnds checks that an idle child exits and is restarted on demand.
func TestIdleChildEnds(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1, Idle: time.Millisecond})
	for range 3 {
		r := runShell(t, p, "echo $PPID", "")
		wantKind(t, r, "")
		subprocesstest.Eventually(t, "the child ends", func() bool {
			_, err := os.Stat("/proc/" + strings.TrimSpace(r.Out))
			return err != nil
		})
	}
}

// withText lists the processes whose environment or arguments hold text.
func withText(text string) []int {
	var found []int
	for _, pid := range proc.PIDs() {
		for _, name := range []string{"environ", "cmdline"} {
			b, _ := os.ReadFile(proc.Path(pid, name))
			if strings.Contains(string(b), text) && pid != os.Getpid() {
				found = append(found, pid)
			}
		}
	}
	return found
}
