//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// shows waits until a command's output contains text.
func (p *process) shows(text string, args ...string) {
	p.t.Helper()
	eventually(p.t, fmt.Sprintf("%v on node %s shows %q", args, p.name, text), func() bool {
		out, _, _ := p.run(args...)
		return strings.Contains(out, text)
	})
}

// gatedCommand returns a command that counts its starts and then waits until it is released.
func gatedCommand(t *testing.T) (command string, starts func() int, release func()) {
	dir := t.TempDir()
	starts = func() int {
		text, _ := os.ReadFile(filepath.Join(dir, "starts")) // missing before the first
		return len(text)
	}
	release = func() {
		if err := os.WriteFile(filepath.Join(dir, "gate"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("cd %s; echo >>starts; until [ -e gate ]; do sleep 0.1; done; echo done {}", dir), starts, release
}

// TestPause pauses the only node that runs commands, in the middle of one, and restarts it.
func TestPause(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	command, starts, release := gatedCommand(t)
	job := strings.TrimSpace(a.must("each", "--detach", command, ":::", "x"))
	eventually(t, "the command starts", func() bool { return starts() == 1 })

	b.fails(2, "positive duration", "pause", "soon")
	b.must("pause")
	b.shows("0 running", "status")
	a.shows("waits for a node to resume", "job", "status", job)
	b.interrupt()
	b = m.start("b", "--allow-exec")
	b.shows("until it is resumed", "status")
	b.shows("this node is paused", "doctor")
	a.shows("alive (paused)", "peer", "ls")
	a.shows("1 other member paused", "doctor")
	later := strings.TrimSpace(a.must("each", "--detach", "--once", "echo", ":::", "later"))
	a.shows("waits for a node to resume", "job", "status", later)
	if starts() != 1 {
		t.Errorf("the command started %d times on a paused node", starts()-1)
	}

	release()
	b.must("resume")
	for job, want := range map[string]string{job: "done x\n", later: "later\n"} {
		a.must("job", "wait", job)
		if got := a.must("job", "result", job); got != want {
			t.Errorf("the result is %q, want %q", got, want)
		}
	}
}

func TestPauseLetsOnceCommandFinish(t *testing.T) {
	a := newMachine(t).start("a", "--allow-exec")
	command, starts, release := gatedCommand(t)
	job := strings.TrimSpace(a.must("each", "--detach", "--once", command, ":::", "x"))
	eventually(t, "the command starts", func() bool { return starts() == 1 })
	a.must("pause", "1s") // returns when the pause is over, because the command keeps running
	a.shows(`"paused": null`, "status", "--json")
	release()
	a.must("job", "wait", job)
	if got := a.must("job", "result", job); got != "done x\n" || starts() != 1 {
		t.Errorf("the result is %q after %d starts", got, starts())
	}
}

func TestWhenIdleOnBattery(t *testing.T) {
	if !onLinux() {
		needs.NotRun(t, "the stand-in battery is a sysfs directory")
	}
	m := newMachine(t)
	a := m.unstarted("a")
	m.addFile("sys/class/power_supply/BAT0/type", "Battery\n")
	m.addFile("sys/class/power_supply/BAT0/status", "Discharging\n")
	a.env = []string{"HOST_SYS=" + filepath.Join(m.dir, "sys")}
	a.must("start", "--detach", onLoopback, "--when-idle")
	if out := a.must("resume"); !strings.Contains(out, "paused because the machine is on battery power") {
		t.Errorf("resume printed %q", out)
	}
}

func TestBatteryMakesPortable(t *testing.T) {
	if !onLinux() {
		needs.NotRun(t, "the stand-in battery is a sysfs directory")
	}
	m := newMachine(t)
	a := m.unstarted("a")
	m.addFile("sys/class/power_supply/BAT0/type", "Battery\n")
	for _, c := range []struct {
		noBattery, flag string
		want            string // in the banner's row; "" for no row
	}{
		{noBattery: "1"},
		{want: "because this machine has a battery"},
		{flag: "--portable=false"},
		{}, // the flag was saved
		{noBattery: "1", flag: "--portable", want: "prefers stationary nodes"},
	} {
		a.env = []string{"HOST_SYS=" + filepath.Join(m.dir, "sys"), "MESHNODE_NO_BATTERY=" + c.noBattery}
		out := a.must(append([]string{"start", "--detach", onLoopback}, strings.Fields(c.flag)...)...)
		if strings.Contains(out, "portable ") != (c.want != "") || !strings.Contains(out, c.want) {
			t.Errorf("%+v: start printed %q", c, out)
		}
		a.must("stop")
	}
}

// addFile creates an executable file below the machine's directory, and returns its path.
func (m *machine) addFile(name, text string) string {
	m.t.Helper()
	path := filepath.Join(m.dir, name)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o700)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return path
}
