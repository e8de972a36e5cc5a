package main_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// waitTimeout bounds every wait in these tests, allowing for a busy machine.
	waitTimeout = 3 * time.Minute
	// longest bounds one command.
	longest = 3 * time.Minute
)

// machine runs nodes as separate processes. Each node runs from its own link to the binary, which
// identifies its child processes.
type machine struct {
	t   *testing.T
	dir string
	bin string
	env []string // added to the environment of the nodes that start next
}

// process is a running node, and a way to run commands against it.
type process struct {
	t      *testing.T
	name   string
	bin    string
	home   string
	log    string
	peer   string   // its ID, cached by id
	env    []string // added to the environment of commands
	cmd    *exec.Cmd
	exited chan struct{}
}

// newMachine builds the binary once, unless MESHNODE_BIN names one. It marks the test as parallel,
// because these tests mostly wait.
func newMachine(t *testing.T) *machine {
	t.Helper()
	t.Parallel()
	bin, err := testBinary()
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{t: t, dir: t.TempDir(), bin: bin}
	t.Cleanup(m.awaitChildren)
	return m
}

// awaitChildren gives the children of killed nodes time to exit. They may still write to the directory that is removed next.
func (m *machine) awaitChildren() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	lifetime.Poll(ctx, 20*time.Millisecond, func() bool {
		return countProcesses(func(exe string) bool { return filepath.Dir(exe) == m.dir }) == 0
	})
}

var testBinary = sync.OnceValues(func() (string, error) {
	if bin := os.Getenv("MESHNODE_BIN"); bin != "" {
		return bin, nil
	}
	bin := filepath.Join(os.Getenv("MESHNODE_TEST_SHARED"), "meshnode")
	// The build inherits the settings of go test. With others, it would compile every package again. Unlike
	// go build, go run keeps the linked program in its cache, where the demo may have left it.
	cmd := exec.Command("go", "run", "-exec", "cp", ".", bin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building the binary: %w\n%s", err, out)
	}
	return bin, nil
})

// start starts a node on loopback and waits until it responds. A node with the same name reuses its
// directory.
func (m *machine) start(name string, args ...string) *process {
	m.t.Helper()
	return m.startIn("", name, append([]string{"--listen", "/ip4/127.0.0.1/tcp/0"}, args...)...)
}

// startIn is like start, but runs in the network namespace space, if set, and adds no listen
// address.
func (m *machine) startIn(space, name string, args ...string) *process {
	m.t.Helper()
	return m.launch(space, name, args...).answers()
}

// launch is like startIn, but does not wait.
func (m *machine) launch(space, name string, args ...string) *process {
	t := m.t
	t.Helper()
	p := &process{t: t, name: name, home: filepath.Join(m.dir, name), bin: filepath.Join(m.dir, "meshnode-"+name), exited: make(chan struct{})}
	p.log = p.home + ".log"
	if err := os.MkdirAll(p.home, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(p.bin); errors.Is(err, os.ErrNotExist) {
		if os.Link(m.bin, p.bin) != nil {
			copyFile(t, m.bin, p.bin)
		}
	}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	args = append([]string{"--dir", p.home, "start", "--name", name, "--slots", "2"}, args...)
	if p.cmd = exec.Command(p.bin, args...); space != "" {
		p.cmd = exec.Command("ip", append([]string{"netns", "exec", space, p.bin}, args...)...) // ip execs the node
	}
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Env = log, log, append(os.Environ(), m.env...)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait() // ProcessState has the status
		close(p.exited)
	}()
	t.Cleanup(p.cleanUp)
	return p
}

// answers waits until the node responds.
func (p *process) answers() *process {
	p.t.Helper()
	eventually(p.t, "node "+p.name+" answers", func() bool {
		select {
		case <-p.exited:
			p.t.Fatalf("node %s ended: %s", p.name, p.cmd.ProcessState)
		default:
		}
		_, _, status := p.run("status", "--json")
		return status == 0
	})
	return p
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}

	// A process that another test forks meanwhile would hold the copy open, which then could not be executed.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(to, b, 0o755); err != nil {
		t.Fatal(err)
	}
}

// cleanUp kills the node, and prints its log if the test failed.
func (p *process) cleanUp() {
	if info, err := os.Stat(p.log); p.t.Failed() && err == nil && info.Size() == 0 {
		p.dumpGoroutines()
	}
	p.kill()
	if p.t.Failed() {
		log, err := os.ReadFile(p.log)
		p.t.Logf("log of node %s (%v):\n%s", p.name, err, log[max(0, len(log)-16<<10):])
	}
}

// dumpGoroutines makes a node that has logged nothing show where it hangs.
func (p *process) dumpGoroutines() {
	_ = p.cmd.Process.Signal(syscall.SIGQUIT) // it may have exited
	select {
	case <-p.exited:
	case <-time.After(5 * time.Second):
	}
}

// kill sends SIGKILL and waits. It may be called twice.
func (p *process) kill() {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("killing node %s: %v", p.name, err)
	}
	<-p.exited
}

// interrupt sends SIGINT and checks that the node exits with status 0 and leaves no process behind.
func (p *process) interrupt() {
	p.t.Helper()
	if err := p.cmd.Process.Signal(os.Interrupt); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Fatalf("interrupting node %s: %v", p.name, err)
	}
	select {
	case <-p.exited:
	case <-time.After(waitTimeout):
		p.t.Fatalf("node %s did not exit after Ctrl-C", p.name)
	}
	if code := p.cmd.ProcessState.ExitCode(); code != 0 {
		p.t.Errorf("node %s exited after Ctrl-C with %s", p.name, p.cmd.ProcessState)
	}
	if n := p.processes(); n != 0 {
		p.t.Errorf("node %s leaves %d processes behind", p.name, n)
	}
}

// run runs a command against the node.
func (p *process) run(args ...string) (stdout, stderr string, status int) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), longest)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.bin, append([]string{"--dir", p.home}, args...)...)
	var out, errout bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), p.env...), &out, &errout
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) || ctx.Err() != nil {
		p.t.Fatalf("node %s: %v: %v (%v)\n%s", p.name, args, err, ctx.Err(), errout.String())
	}
	return out.String(), errout.String(), cmd.ProcessState.ExitCode()
}

// must runs a command that must succeed, and returns its standard output.
func (p *process) must(args ...string) string {
	p.t.Helper()
	out, errout, status := p.run(args...)
	if status != 0 {
		p.t.Fatalf("node %s: %v exited with status %d:\n%s", p.name, args, status, errout)
	}
	return out
}

// invite returns a token for one more node.
func (p *process) invite() string {
	p.t.Helper()
	lines := strings.Fields(p.must("invite"))
	if len(lines) == 0 {
		p.t.Fatalf("node %s: invite prints nothing", p.name)
	}
	return lines[len(lines)-1]
}

// id returns the node's peer ID.
func (p *process) id() string {
	p.t.Helper()
	if p.peer == "" {
		var s struct {
			ID string `json:"id"`
		}
		p.json(&s, "status")
		p.peer = s.ID
	}
	return p.peer
}

// meets waits until each node sees exactly the given nodes as alive.
func (m *machine) meets(nodes ...*process) {
	m.t.Helper()
	for _, p := range nodes {
		eventually(m.t, "node "+p.name+" sees them all alive", func() bool {
			var peers []struct {
				ID    string `json:"id"`
				State string `json:"state"`
			}
			p.json(&peers, "peer", "ls")
			alive := map[string]bool{}
			for _, peer := range peers {
				if peer.State == "alive" {
					alive[peer.ID] = true
				}
			}
			for _, q := range nodes {
				if !alive[q.id()] {
					return false
				}
			}
			return len(alive) == len(nodes)
		})
	}
}

// processes counts the node and its children, which all run its copy of the binary. It returns 0
// without /proc.
func (p *process) processes() int {
	return countProcesses(func(exe string) bool { return exe == p.bin })
}

// countProcesses counts the processes whose executable matches.
func countProcesses(match func(exe string) bool) int {
	links, _ := filepath.Glob("/proc/[0-9]*/exe") // the pattern is valid
	n := 0
	for _, link := range links {
		if exe, err := os.Readlink(link); err == nil && match(exe) {
			n++
		}
	}
	return n
}

func onLinux() bool { return runtime.GOOS == "linux" }

// eventually polls until yes returns true.
func eventually(t *testing.T, what string, yes func() bool) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for !yes() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %s waiting until: %s", waitTimeout, what)
		}
		time.Sleep(20 * time.Millisecond) // polling interval
	}
}

// json runs the command with --json and decodes what it prints.
func (p *process) json(v any, args ...string) {
	p.t.Helper()
	out := p.must(append(args, "--json")...)
	if err := decode(out, v); err != nil {
		p.t.Fatalf("%v --json prints %q: %v", args, out, err)
	}
}

func decode(out string, v any) error { return json.Unmarshal([]byte(out), v) }
