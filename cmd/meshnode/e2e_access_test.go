//go:build e2e

package main_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/term"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// upperServer answers a connection's whole input in capitals, and exits after "quit".
const upperServer = `import os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
data = b""
while data != b"quit":
    with server.accept()[0] as conn:
        data = conn.makefile("rb").read()
        conn.sendall(data.upper())
`

// TestAccess checks the ways into a running script, from a laptop that runs no commands itself.
func TestAccess(t *testing.T) {
	needsSandbox(t)
	needs.Tools(t, "python3", "bash", "ssh", "scp", "rsync")
	m := newMachine(t)
	laptop := m.start("laptop")
	worker := m.start("worker", "--sandbox", "--join", laptop.invite())
	other := m.start("other", "--sandbox", "--join", laptop.invite())
	m.meets(laptop, worker, other)
	dir := t.TempDir()
	write(t, filepath.Join(dir, "upper.py"), upperServer)
	laptop.expect(dir, 0, " forward ", "submit", "--name", "Upper", "--port", "8123", "--share", "other", "upper.py")

	sshRunsCommands(t, laptop, dir)
	sharingIsLimited(t, laptop, worker, other)
	sharingCanBeWide(t, laptop, worker, other, dir)
	openSSHReachesJobs(t, m, laptop, dir)
	submitForwards(t, laptop, dir)
	shellIsKeptAndReturnsFiles(t, laptop, dir)
	shellEndsWithItsNode(t, m, laptop, dir)
	forwardFollows(t, laptop, worker, other)
	switchKeepsJobsAway(t, m, laptop)
}

// wantUpper sends a text to an upperServer, and checks the answer.
func wantUpper(t *testing.T, address, text string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout)) // the read reports these failures too
	_, _ = io.WriteString(conn, text)
	_ = conn.(*net.TCPConn).CloseWrite()
	if got, err := io.ReadAll(conn); err != nil || string(got) != strings.ToUpper(text) {
		t.Fatalf("%s answered %.20q with %.20q and %v", address, text, got, err)
	}
}

// wantExit waits for a command that was started, and checks its exit status.
func wantExit(t *testing.T, cmd *exec.Cmd, status int) {
	t.Helper()
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%q: %v, want status %d", cmd.Args, err, status)
	}
}

// forward starts meshnode forward, and returns its address and the task's node.
func (p *process) forward(args ...string) (cmd *exec.Cmd, address, node string) {
	p.t.Helper()
	cmd = p.in("", append([]string{"forward", "--json"}, args...)...)
	output := startReading(p.t, cmd)(`"address"`)
	var f struct {
		Address string
		Task    api.RunningTask
	}
	if err := json.Unmarshal([]byte(output[strings.Index(output, `{"address"`):]), &f); err != nil {
		p.t.Fatal(err)
	}
	return cmd, f.Address, f.Task.NodeName
}

func sshRunsCommands(t *testing.T, laptop *process, dir string) {
	wantText(t, "the task's files and port", laptop.expect(dir, 7, "oops", "ssh", "Upper", "ls *.py; echo $PORT; echo oops >&2; exit 7"), "upper.py\n8123")
	wantText(t, "flags around the job", laptop.expect(dir, 0, "", "ssh", "Upper", "-t", "test", "-t", "0"), "")
	laptop.fails(255, "nosuchjob", "ssh", "nosuchjob", "true")
	laptop.fails(1, "cat: ", "ssh", "Upper", "cat", laptop.log)

	count := laptop.in(dir, "ssh", "Upper", "wc", "-c")
	count.Stdin = bytes.NewReader(make([]byte, 5<<20))
	if out, err := count.Output(); err != nil || string(out) != "5242880\n" {
		t.Errorf("wc printed %q: %v", out, err)
	}

	trap := laptop.in(dir, "ssh", "Upper", "trap 'exit 9' INT; echo ready; while :; do sleep 0.1; done")
	startReading(t, trap)("ready")
	laptop.shows("command in task", "job", "status", "Upper")
	if err := trap.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	wantExit(t, trap, 9)
}

func sharingIsLimited(t *testing.T, laptop, worker, other *process) {
	shared, address, _ := other.forward("laptop/Upper", "0:8123")
	wantUpper(t, address, strings.Repeat("shared", 1<<20))
	if err := shared.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	wantExit(t, shared, 130)
	other.fails(1, "shares only port 8123", "forward", "laptop/Upper", "8124")
	other.fails(255, "--share-shell", "ssh", "laptop/Upper", "true")
	other.fails(1, "MEMBER/NAME", "forward", "Upper")
	worker.fails(1, api.ErrNoAccess.Error(), "forward", "laptop/Upper")
	laptop.fails(1, "no member", "submit", "--share-shell", "nobody", "--", "true")
	laptop.fails(2, "--port", "submit", "--share", "all", "--", "true")
}

func sharingCanBeWide(t *testing.T, laptop, worker, other *process, dir string) {
	laptop.expect(dir, 0, " forward ", "submit", "--name", "open", "--port", "8124", "--share", "all", "--share-shell", "worker", "upper.py")
	wantText(t, "a shared shell", worker.expect(dir, 0, "", "ssh", "laptop/open", "echo $PORT"), "8124")
	other.fails(255, "--share-shell", "ssh", "laptop/open", "true")
	forward, address, _ := other.forward("laptop/open", "0:8124")
	wantUpper(t, address, "quit")
	wantExit(t, forward, 0)
}

func openSSHReachesJobs(t *testing.T, m *machine, laptop *process, dir string) {
	config := m.addFile("ssh_config", laptop.must("ssh-config"))
	script := exec.CommandContext(t.Context(), "sh", "-ec", `
		echo one > sent
		scp -p -F "$0" sent Upper.mesh:copy
		ssh -F "$0" Upper.mesh 'echo two >> copy' </dev/null
		rsync -e "ssh -F $0" Upper.mesh:copy back
		cat back
		timeout 60 ssh -n -F "$0" Upper.mesh 'yes; echo $? > status' | head -1
		ssh -n -F "$0" Upper.mesh cat status
		ssh -n -F "$0" -R 7500:localhost:7501 Upper.mesh true 2>&1 | grep -o 'forwarding failed'
		echo three | ssh -F "$0" -W localhost:8123 Upper.mesh`, config)
	script.Dir = dir
	if out, err := script.CombinedOutput(); err != nil || taskOutput(out) != "one\ntwo\ny\n141\nforwarding failed\nTHREE\n" {
		t.Errorf("scp, ssh and rsync: %v\n%s", err, out)
	}
}

func submitForwards(t *testing.T, laptop *process, dir string) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := strconv.Itoa(taken.Addr().(*net.TCPAddr).Port)
	laptop.fails(1, "choose another local port", "forward", "Upper", port+":8123")

	submit := laptop.in(dir, "submit", "--wait", "--port", port, "upper.py")
	output := startReading(t, submit)("forwarding ")
	if !strings.Contains(output, "local port "+port+" is not available") {
		t.Errorf("submit does not mention the taken port:\n%s", output)
	}
	wantUpper(t, regexp.MustCompile(`forwarding (\S+)`).FindStringSubmatch(output)[1], "quit")
	wantExit(t, submit, 0)
}

// screen is a command on a terminal.
type screen struct {
	t        *testing.T
	cmd      *exec.Cmd
	terminal *os.File
	mode     term.State // before the command started

	mu    sync.Mutex
	shown []byte
}

func (p *process) onTerminal(dir string, args ...string) *screen {
	t := p.t
	terminal, device, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { device.Close(); terminal.Close() })
	s := &screen{t: t, cmd: p.in(dir, args...), terminal: terminal}
	s.mode = s.currentMode()
	s.cmd.Env = append(s.cmd.Env, "NO_COLOR=1", "TERM=xterm")
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = device, device, device
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(s, terminal) }() // until the cleanup
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the terminal of %q:\n%s", args, s.text())
		}
	})
	return s
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shown = append(s.shown, p...)
	return len(p), nil
}

func (s *screen) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.shown)
}

func (s *screen) currentMode() term.State {
	mode, err := term.GetState(int(s.terminal.Fd()))
	if err != nil {
		s.t.Fatal(err)
	}
	return *mode
}

// press types keys, and waits until the terminal has shown a text.
func (s *screen) press(keys, text string) {
	s.t.Helper()
	if _, err := s.terminal.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, "the terminal shows "+text, func() bool { return strings.Contains(s.text(), text) })
}

func (s *screen) awaitRawMode() {
	eventually(s.t, "the terminal is in raw mode", func() bool { return s.currentMode() != s.mode })
}

// exits checks the command's exit status, and that it has restored the terminal's mode.
func (s *screen) exits(status int) {
	s.t.Helper()
	wantExit(s.t, s.cmd, status)
	if s.currentMode() != s.mode {
		s.t.Errorf("%q left the terminal in another mode", s.cmd.Args)
	}
}

func shellIsKeptAndReturnsFiles(t *testing.T, laptop *process, dir string) {
	laptop.fails(2, "must be a terminal", "shell")
	_, _, busy := laptop.forward("Upper", "0:8123")
	waiting := laptop.onTerminal(dir, "shell", "--name", "waiting", "--cpus", "2", "--require", "node="+busy)
	waiting.press("", "the job is waiting")
	waiting.press("\x03", "was cancelled")
	waiting.exits(130)
	laptop.shows("cancelled", "job", "status", "waiting")

	shell := laptop.onTerminal(dir, "shell", "--return", "made")
	shell.awaitRawMode()
	shell.press(`sh -c 'echo sleep""ing; exec sleep 600'`+"\r", "sleeping")
	shell.press("\x03", "^C")
	// The size changes while a command runs. At each prompt, readline reads the size and writes it back.
	shell.press(`echo poll""ing; until [ "$(stty size)" = "31 97" ]; do sleep 0.1; done; echo resi""zed`+"\r", "polling")
	if err := pty.Setsize(shell.terminal, &pty.Winsize{Rows: 31, Cols: 97}); err != nil {
		t.Fatal(err)
	}
	shell.press("", "resized")
	shell.press("echo text > made; exit 3\r", "")
	shell.exits(3)
	if got, err := os.ReadFile(filepath.Join(dir, "made")); string(got) != "text\n" {
		t.Errorf("the shell returned %q: %v", got, err)
	}

	kept := laptop.onTerminal(dir, "shell", "--name", "kept")
	kept.awaitRawMode()
	kept.press("status=4; echo is$status\r", "is4")
	kept.press("~.", "is kept for")
	kept.exits(255)
	killed := laptop.onTerminal(dir, "ssh", "kept")
	killed.press("", "is4")
	if err := killed.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	killed.exits(143)
	again := laptop.onTerminal(dir, "ssh", "kept")
	again.awaitRawMode()
	again.press("exit $status\r", "the shell has ended")
	again.exits(4)
}

func forwardFollows(t *testing.T, laptop, worker, other *process) {
	forward, address, node := laptop.forward("Upper", "0:8123")
	wantUpper(t, address, "before")
	map[string]*process{worker.name: worker, other.name: other}[node].interrupt()
	wantUpper(t, address, "after")
	laptop.must("job", "cancel", "Upper")
	wantExit(t, forward, 0)
	laptop.fails(1, "ended", "forward", "Upper")
}

func switchKeepsJobsAway(t *testing.T, m *machine, laptop *process) {
	closed := m.start("closed", "--sandbox", "--no-access", "--join", laptop.invite())
	mentions(t, closed.settings(), "no-access: true\n")
	closed.fails(1, "--no-access", "submit", "--port", "8123", "--require", "node=closed", "--", "true")
}

// shellEndsWithItsNode follows a shell through its wait, an outage, the removal of a visitor and its node's death.
func shellEndsWithItsNode(t *testing.T, m *machine, laptop *process, dir string) {
	start := func(name string) *process {
		p := m.start(name, "--sandbox", "--label", "gpu", "--join", laptop.invite())
		eventually(t, name+" takes a job", func() bool {
			_, _, status := laptop.run("submit", "--name", "on-"+name, "--cpus", "2", "--require", "node="+name, "--", "sleep 600")
			return status == 0
		})
		laptop.must("ssh", "on-"+name, "true")
		return p
	}
	start("busy")
	freed := start("freed")
	shell := laptop.onTerminal(dir, "shell", "--name", "doomed", "--require", "label=gpu", "--port", "8125", "--share", "all")
	shell.press("", "the job is waiting")
	laptop.must("job", "cancel", "on-freed")
	shell.press("", "the shell runs on freed")
	shell.awaitRawMode()

	guest := m.start("guest", "--join", laptop.invite())
	forward := guest.onTerminal(dir, "forward", "laptop/doomed", "0:8125")
	forward.press("", "forwarding ")
	signal := func(sig syscall.Signal) {
		if err := freed.cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
	}
	shell.press("echo be''fore\r", "before")
	signal(syscall.SIGSTOP)
	shell.press("echo af''ter\r", "is interrupted")
	forward.press("", "is interrupted")
	signal(syscall.SIGCONT)
	shell.press("", "is back")
	shell.press("", "after")
	forward.press("", "is back")

	laptop.must("member", "remove", "guest")
	forward.press("", "access to the task has ended: this node was removed")
	forward.exits(1)

	signal(syscall.SIGKILL)
	shell.press("", "the shell has ended, because its node freed")
	shell.press("", "has stopped")
	shell.exits(1)
	laptop.fails(255, "because its node freed", "ssh", "doomed")
	laptop.fails(1, "open a new one with: meshnode shell", "job", "retry", "doomed")
}
