package command

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// confinedPool is a pool and a policy, with files of the test in and around the sandbox.
type confinedPool struct {
	*subprocesstest.Pool
	policy                   *sandbox.Policy
	image                    *Image
	secret, readable, shared string
	mode                     string
	reuses                   bool // see setUp
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// modes reduce the layers of this system to those of others.
var modes = map[string]func(*sandbox.Layers){
	"all":      func(*sandbox.Layers) {},
	"Debian12": func(l *sandbox.Layers) { l.Landlock = min(l.Landlock, 2) },
	"Ubuntu22": func(l *sandbox.Layers) { l.Landlock, l.Interruptible = 0, true },
	"Ubuntu24": func(l *sandbox.Layers) { l.Landlock, l.Namespaces = min(l.Landlock, 4), false },
	"Landlock": func(l *sandbox.Layers) { l.Namespaces = false },
	"WSL":      func(l *sandbox.Layers) { l.Landlock, l.Supervisor = 0, false },
}

// newConfinedPool returns a pool in one of the modes, whose search path starts with the given directories.
func newConfinedPool(t testing.TB, mode string, path ...string) *confinedPool {
	t.Helper()
	layers, err := sandbox.Probe()
	if modes[mode](&layers); err != nil || !layers.Namespaces && (layers.Landlock < 3 || !layers.Supervisor || layers.Interruptible) {
		needs.NotRun(t, "this system lacks the layers of the mode %s: %v %s", mode, err, layers.NoNamespaces)
	}
	dir, nodeDir := t.TempDir(), must(os.MkdirTemp("", "n")) // short enough for sockets in a task's TMPDIR
	t.Cleanup(func() { os.RemoveAll(nodeDir) })
	c := &confinedPool{mode: mode, secret: filepath.Join(dir, "secret"), readable: filepath.Join(dir, "readable"), shared: t.TempDir()}
	for _, path := range []string{c.secret, c.readable} {
		must(0, os.WriteFile(path, []byte("text"), 0o600))
	}
	cfg := sandbox.Config{NodeDir: nodeDir, Read: []string{c.readable}, Write: []string{c.shared}, Path: strings.Join(append(path, "/usr/bin:/bin"), ":")}
	cfg.Local = []string{"/etc"}
	c.policy = must(must(sandbox.NewSurvey(cfg)).Policy())
	c.policy.Layers = layers
	c.Pool = newTestPool(t, subprocess.Config{Size: 2, Dir: nodeDir})
	return c
}

func inEachMode(t *testing.T, test func(*testing.T, *confinedPool)) {
	for mode := range modes {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, newConfinedPool(t, mode))
		})
	}
}

// wantNoFiles fails if a command has left something in the directory of its child.
func (c *confinedPool) wantNoFiles(t *testing.T) {
	t.Helper()
	if left := must(filepath.Glob(filepath.Join(c.Dir, "tasks", "*", "[0-9]*", "*"))); len(left) > 0 {
		t.Errorf("the task left %q", left)
	}
}

func (c *confinedPool) shell(t testing.TB, command string) subprocesstest.Result {
	t.Helper()
	setup, text := c.setUp(t, c.policy, command)
	return runWith(t, c.Pool, subprocess.Run{Program: Single{Text: text, Setup: setup}}, "")
}

// targets creates what the probes aim at, and returns their environment.
func (c *confinedPool) targets(t *testing.T) []string {
	needs.Tools(t, "python3")
	listen := func(network, address string) net.Addr {
		ln := must(net.Listen(network, address))
		t.Cleanup(func() { ln.Close() })
		return ln.Addr()
	}
	name := "meshnode-test-" + rand.Text()
	listen("unix", "@"+name)
	datagrams := filepath.Join(c.shared, "d")
	for _, address := range []string{datagrams, "@" + name} {
		conn := must(net.ListenPacket("unixgram", address))
		t.Cleanup(func() { conn.Close() })
	}
	shm := must(os.Create("/dev/shm/" + name))
	victim := exec.Command("sleep", "600")
	victim.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(0, victim.Start())
	t.Cleanup(func() {
		shm.Close()
		os.Remove(shm.Name())
		_ = victim.Process.Kill()
		_ = victim.Wait()
	})
	return []string{
		"SECRET=" + c.secret, "READABLE=" + c.readable, "SHARED=" + c.shared, "SHM=" + shm.Name(), "ABSTRACT=" + name,
		"SOCKET=" + listen("unix", filepath.Join(c.shared, "s")).String(), // even a writable path gives no right to connect
		"DATAGRAMS=" + datagrams,
		"PORT=" + strconv.Itoa(listen("tcp", "127.0.0.1:0").(*net.TCPAddr).Port),
		"VICTIM=" + strconv.Itoa(victim.Process.Pid), "NAMESPACES=" + strconv.FormatBool(c.policy.Layers.Namespaces),
	}
}

// probe runs testdata/probes.py and returns its lines.
func (c *confinedPool) probe(t *testing.T, policy *sandbox.Policy, env []string, mode string) []string {
	t.Helper()
	setup, text := c.setUp(t, policy, "HELPER=$PPID python3 probes.py "+mode)
	setup.Files.Shipped = []subprocess.File{{Name: "probes.py", Path: "testdata/probes.py"}}
	r := runWith(t, c.Pool, subprocess.Run{Program: Single{Text: text, Setup: setup}, Env: env}, "")
	wantKind(t, r, "")
	return strings.Split(strings.TrimSpace(r.Out), "\n")
}

func TestSandboxDeniesWhatIsOutside(t *testing.T) {
	asFirstAndLater(t, func(t *testing.T, c *confinedPool) {
		env := c.targets(t)
		free := c.probe(t, nil, env, "outside")
		if len(free) < 30 {
			t.Fatalf("too few probes: %q", free)
		}
		for _, line := range free {
			if !strings.HasSuffix(line, "=allowed") && !strings.HasPrefix(line, "ptrace") {
				t.Errorf("a probe fails even without a sandbox: %s", line)
			}
		}
		must(0, os.Remove(c.secret+".new"))
		online := c.policy.Clone()
		online.Network = true
		for _, policy := range []*sandbox.Policy{c.policy, online, withGPU(c.policy), withGPU(online)} {
			if policy.Network && !policy.Layers.Supervisor {
				continue // the node refuses to start
			}
			lines := c.probe(t, policy, env, "outside")
			count, want := len(lines), permitted(policy)
			got := slices.DeleteFunc(lines, func(line string) bool { return strings.HasSuffix(line, "=denied") })
			if slices.Sort(got); count != len(free) || !slices.Equal(got, want) {
				t.Errorf("with network %t and datagrams %t: %d probes gave %q, want %d and %q",
					policy.Network, policy.Datagrams, count, got, len(free), want)
			}
		}
		if _, err := os.Stat(c.secret + ".new"); err == nil {
			t.Error("a probe has created a file outside the sandbox")
		}
	})
}

func withGPU(p *sandbox.Policy) *sandbox.Policy {
	p = p.Clone()
	p.AllowGPUs([]string{"0"})
	return p
}

// permitted returns the sorted lines of the probes that the reference says succeed.
func permitted(p *sandbox.Policy) (lines []string) {
	l := p.Layers
	for name, allowed := range map[string]bool{
		"tcp": p.Network, "tcp fast open": p.Network, "tcp listener": p.Network || l.Namespaces, "udp socket": p.Network || l.Namespaces,
		"tcp through IPv6": p.Network, "tcp port of its choice": p.Network || l.Namespaces,
		"abstract listener": l.Namespaces && !p.Network, // in its own network
		"create":            l.Namespaces,               // in its own /tmp
		"unix":              !l.Supervisor, "unix through a link": !l.Supervisor,
		"datagram socket":   p.Datagrams && l.Supervisor,
		"signal the helper": l.Namespaces && l.Landlock < 6, // which serves only this command
	} {
		if allowed {
			lines = append(lines, name+"=allowed")
		}
	}
	return slices.Sorted(slices.Values(lines))
}

func TestSandboxSeparatesTasks(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		first := make(chan subprocesstest.Result)
		go func() {
			first <- c.shell(t, fmt.Sprintf(`echo private | tee mine >$HOME/mine; cd %s; echo $$ $OLDPWD $HOME >tmp; mv tmp first
				until [ -e done ]; do sleep 0.01; done`, c.shared))
		}()
		second := c.shell(t, fmt.Sprintf(`cd %s; until [ -e first ]; do sleep 0.01; done; read pid dir home <first
			[ $pid != $$ ] || pid=0$pid # each namespace has its own IDs
			cat $dir/mine $home/mine /proc/$pid/cwd/first /proc/$pid/environ; [ $pid -ne $$ ] && kill $pid && echo killed
			! %t || grep -l 'tee min[e]' /proc/*/cmdline; touch done`, c.shared, c.policy.Layers.Namespaces))
		wantKind(t, <-first, "")
		if second.Out != "" || strings.Count(string(second.Log), "cat: ") != 4 {
			t.Errorf("the second task printed %q and %q", second.Out, second.Log)
		}
	})
}

func TestSandboxedProcessesEndWithTheirTask(t *testing.T) {
	asFirstAndLater(t, func(t *testing.T, c *confinedPool) {
		pipe := filepath.Join(c.shared, "pipe")
		must(0, syscall.Mkfifo(pipe, 0o600))
		reader := must(syscall.Open(pipe, syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0))
		defer syscall.Close(reader)
		wantKind(t, c.shell(t, `env -i setsid sh -c 'touch ready; exec sleep 600' >`+pipe+` 2>&1 &
			until [ -e ready ]; do sleep 0.01; done; kill -9 $PPID; true`), "")
		if n, err := syscall.Read(reader, make([]byte, 1)); n != 0 || err != nil {
			t.Errorf("a process outlived its task, and holds the pipe: read %d bytes, %v", n, err)
		}
	})
}

func TestSandboxReturnsOnlyReadableFiles(t *testing.T) { asFirstAndLater(t, returnsOnlyReadableFiles) }

func returnsOnlyReadableFiles(t *testing.T, c *confinedPool) {
	var input []byte
	for _, e := range []*shellcmd.Command{
		{Command: "ln -s " + c.secret + " out; ln -s " + filepath.Dir(c.secret) + " dir; echo ok >own", Returns: []string{"out", "dir/secret", "own"}},
		{Command: "ln -s /proc/1/root" + c.secret + " out; ln -s /proc/self/root" + c.secret + " self", Returns: []string{"out", "self"}},
		{Command: "here=$PWD; cd ..; mv $here moved && ln -s " + filepath.Dir(c.secret) + " $here && echo text", Returns: []string{"secret"}},
		{Command: "mv -T $HOME $HOME.moved && echo text"},
		{Command: "true", Dir: filepath.Dir(c.secret), Returns: []string{"secret"}},
		{Command: "true", Dir: filepath.Dir(c.secret), Returns: []string{"secret"}, Shell: "no-such-shell"},
	} {
		if c.reuses {
			input = shellcmd.Append(input, &shellcmd.Command{Command: "true"})
		}
		input = shellcmd.Append(input, e)
	}
	setup, _ := c.setUp(t, c.policy, "")
	r := runWith(t, c.Pool, subprocess.Run{Program: Batch{Setup: setup}}, string(input))
	wantKind(t, r, "")
	if strings.Contains(strings.ReplaceAll(r.Out, "echo text", ""), "text") || !strings.Contains(r.Out, "ok\n") {
		t.Errorf("the reports are %q", r.Out)
	}
}

func TestSandboxIgnoresReplacedPaths(t *testing.T) {
	asFirstAndLater(t, func(t *testing.T, c *confinedPool) {
		c.policy.Read = append(c.policy.Read, filepath.Join(c.shared, "later"), filepath.Join(c.shared, "later", "secret"), "/missing")
		wantKind(t, c.shell(t, "ln -s "+filepath.Dir(c.secret)+" "+c.shared+"/later"), "")
		r := c.shell(t, "cat "+c.shared+"/later/secret "+c.secret)
		if wantKind(t, r, protocol.FailExit); r.Out != "" || !strings.Contains(string(r.Log), "hint: "+c.secret+" is outside") {
			t.Errorf("the command printed %q and %s", r.Out, r.Log)
		}
	})
}

// TestSandboxedShellKillsChildren sends signals while the shell receives SIGCHLD, which dash handles
// without SA_RESTART.
func TestSandboxedShellKillsChildren(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		r := c.shell(t, `for i in $(seq 10); do sleep 600 & all="$all $!"; done; for pid in $all; do kill -9 $pid; done`)
		// On an overloaded machine, a child can take longer to exit than the supervisor waits.
		if wantKind(t, r, ""); strings.Count(string(r.Log), "kill:") > 1 {
			t.Errorf("the shell printed %s", r.Log)
		}
	})
}

func TestSandboxOpensGPUs(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		device := c.secret + ".device"
		must(0, syscall.Mkfifo(device, 0o600))
		command := "test -p " + device + " && exec 3<>" + device
		wantKind(t, c.shell(t, command), protocol.FailExit)
		c.policy.GPUs = []string{device}
		wantKind(t, c.shell(t, command), "")
	})
}

func TestSandboxDirectoriesCountAsDisk(t *testing.T) {
	c := newConfinedPool(t, "all")
	program := Single{Text: "head -c 2000000 /dev/urandom >$TMPDIR/big; sleep 600", Sandbox: c.policy, Disk: 1 << 20}
	wantKind(t, runWith(t, c.Pool, subprocess.Run{Program: program}, ""), protocol.FailOutput)
}

func TestConfinedPoolRefusesUnconfinedCommands(t *testing.T) {
	wantKind(t, runShell(t, newTestPool(t, subprocess.Config{Confined: true}), "true", ""), protocol.FailHost)
}

func TestSandboxUnpacksArchivesOfOtherUsers(t *testing.T) {
	r := newConfinedPool(t, "all").shell(t, `echo >f; tar cf a.tar --owner=1234 --group=1234 --mode=6755 f; rm f
		tar xpf a.tar && stat -c '%a %u' f`)
	if wantKind(t, r, ""); r.Out != fmt.Sprintf("755 %d\n", os.Geteuid()) {
		t.Errorf("the file has the mode and owner %q", r.Out)
	}
}

func TestSandboxReportsUnreadableResults(t *testing.T) {
	c := newConfinedPool(t, "all")
	input := shellcmd.Append(nil, &shellcmd.Command{Command: "mkdir out; touch out/a out/b; chmod 0 out/b; mkfifo out/pipe", Returns: []string{"out"}})
	r := runWith(t, c.Pool, subprocess.Run{Program: Batch{Setup: Setup{Sandbox: c.policy}}}, string(input))
	end := must(shellcmd.ReadReport(bufio.NewReader(strings.NewReader(r.Out)), shellcmd.Sink{}))
	if !slices.Equal(end.Missing, []string{"a readable out/b"}) {
		t.Errorf("the missing files are %q", end.Missing)
	}
}

// TestSandboxRemovesReadOnlyTrees builds a tree that is deeper than a path can be long.
func TestSandboxRemovesReadOnlyTrees(t *testing.T) {
	c := newConfinedPool(t, "all")
	wantKind(t, c.shell(t, `set -e; mkdir -p a/closed/inner; chmod 500 a/closed
		for i in $(seq 20); do mkdir b; mv a b/`+strings.Repeat("x", 250)+`; mv b a; done`), "")
	c.wantNoFiles(t)
}

// BenchmarkTrueInSandbox is the counterpart of BenchmarkTrue.
func BenchmarkTrueInSandbox(b *testing.B) {
	c := newConfinedPool(b, "all")
	c.shell(b, "true") // starts the child
	for b.Loop() {
		wantKind(b, c.shell(b, "true"), "")
	}
}
