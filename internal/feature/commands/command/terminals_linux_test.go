//go:build e2e

package command

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/creack/pty"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// terminalVar names the controlling terminal with which a test has started itself again.
const terminalVar = "MESHNODE_TEST_TERMINAL"

func TestSandboxHasOnlyItsOwnTerminals(t *testing.T) {
	needs.Tools(t, "python3")
	if os.Getenv(terminalVar) == "" {
		t.Parallel()
		rerunOnTerminal(t)
		return
	}
	confinedOrNot(t, func(t *testing.T, c *confinedPool) {
		r := c.shell(t, "for path in /dev/tty "+os.Getenv(terminalVar)+"; do (: <$path) && echo read; (: >>$path) && echo written; done; true")
		wantKind(t, r, "")
		want := ""
		if c.policy == nil {
			want = "read\nwritten\nread\nwritten\n"
		}
		if r.Out != want {
			t.Errorf("the node's terminal was %q, want %q", r.Out, want)
		}
		r = c.shell(t, `python3 -c 'import pty; pty.spawn(["sh", "-c", "echo seen >/dev/tty; echo again >$(tty)"])'`)
		canCreate := c.policy == nil || c.policy.Layers.Namespaces
		if created := r.Out == "seen\r\nagain\r\n"; created != canCreate {
			t.Errorf("a new terminal showed %q: %s", r.Out, r.Log)
		}
	})
}

func TestSandboxLimitsItsOwnTerminals(t *testing.T) {
	needs.Tools(t, "python3")
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		in := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{})
		for _, request := range []string{"TIOCSTI", "TIOCSETD"} { // 0 is the line discipline that the terminal has
			text := "python3 -c 'import fcntl, termios; fcntl.ioctl(0, termios." + request + ", bytes(4))'"
			in.start(attach.Request{Command: text, Terminal: &attach.Terminal{}}).expect("", "Operation not permitted")
		}
	})
}

// rerunOnTerminal runs the test in a process that has a new controlling terminal.
func rerunOnTerminal(t *testing.T) {
	newConfinedPool(t, "all") // reports a system without a sandbox
	cmd := exec.Command("sh", "-c", terminalVar+`=$(tty) exec "$@"`, "sh", must(os.Executable()), "-test.run=^"+t.Name()+"$")
	master := must(pty.Start(cmd))
	defer master.Close()
	out, _ := io.ReadAll(master) // its end is an error
	if err := cmd.Wait(); err != nil || !strings.Contains(string(out), "PASS") {
		t.Errorf("%v: %s", err, out)
	}
}
