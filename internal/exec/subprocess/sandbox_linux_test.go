package subprocess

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

	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// confinedPool is a pool and a policy, with files of the test in and around the sandbox.
type confinedPool struct {
	*Pool
	policy                   *sandbox.Policy
	secret, readable, shared string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newConfinedPool(t testing.TB, abi int) *confinedPool {
	t.Helper()
	if _, err := sandbox.Probe(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	dir, nodeDir := t.TempDir(), must(os.MkdirTemp("", "n")) // short enough for sockets in a task's TMPDIR
	t.Cleanup(func() { os.RemoveAll(nodeDir) })
	c := &confinedPool{secret: filepath.Join(dir, "secret"), readable: filepath.Join(dir, "readable"), shared: t.TempDir()}
	for _, path := range []string{c.secret, c.readable} {
		must(0, os.WriteFile(path, []byte("text"), 0o600))
	}
	c.policy = must(sandbox.NewPolicy(sandbox.Config{NodeDir: nodeDir, Read: []string{c.readable}, Write: []string{c.shared}}))
	c.policy.ABI = min(c.policy.ABI, abi)
	c.Pool = newTestPool(t, Config{Size: 2, Dir: nodeDir})
	return c
}

// forEachABI runs a test with the kernel's Landlock, and as on Ubuntu 24.04.
func forEachABI(t *testing.T, test func(*testing.T, *confinedPool)) {
	for name, abi := range map[string]int{"newest": 100, "ABI4": 4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newConfinedPool(t, abi))
		})
	}
}

func (c *confinedPool) shell(t testing.TB, command string) result {
	t.Helper()
	return runWith(t, c.Pool, Run{Program: Program{Kind: protocol.Exec, Command: command}, Sandbox: c.policy}, "")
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
		"PORT=" + strconv.Itoa(listen("tcp", "127.0.0.1:0").(*net.TCPAddr).Port),
		"VICTIM=" + strconv.Itoa(victim.Process.Pid), "USERNS=" + must(os.Readlink("/proc/self/ns/user")),
	}
}

// probe runs testdata/probes.py and returns its lines.
func (c *confinedPool) probe(t *testing.T, policy *sandbox.Policy, env []string, mode string) []string {
	t.Helper()
	program := Program{Kind: protocol.Exec, Command: "HELPER=$PPID python3 probes.py " + mode, Files: []File{{Name: "probes.py", Path: "testdata/probes.py"}}}
	r := runWith(t, c.Pool, Run{Program: program, Env: env, Sandbox: policy}, "")
	wantKind(t, r, "")
	return strings.Split(strings.TrimSpace(r.out), "\n")
}

func TestSandboxDeniesWhatIsOutside(t *testing.T) {
	forEachABI(t, func(t *testing.T, c *confinedPool) {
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
		online := c.policy.Clone()
		online.Network = true
		for policy, want := range map[*sandbox.Policy][]string{c.policy: {}, online: {"tcp=allowed", "udp socket=allowed"}} {
			lines := c.probe(t, policy, env, "outside")
			count := len(lines)
			got := slices.DeleteFunc(lines, func(line string) bool { return strings.HasSuffix(line, "=denied") })
			if count != len(free) || !slices.Equal(got, want) {
				t.Errorf("with network %t: %d probes gave %q, want %d and %q", policy.Network, count, got, len(free), want)
			}
		}
	})
}

func TestSandboxAllowsWhatIsInside(t *testing.T) {
	forEachABI(t, func(t *testing.T, c *confinedPool) {
		c.probe(t, c.policy, c.targets(t), "inside")
		if left := must(filepath.Glob(filepath.Join(c.cfg.Dir, "tasks", "*", "[0-9]*"))); len(left) > 0 {
			t.Errorf("the task left %q", left)
		}
	})
}

func TestSandboxSeparatesTasks(t *testing.T) {
	forEachABI(t, func(t *testing.T, c *confinedPool) {
		first := make(chan result)
		go func() {
			first <- c.shell(t, fmt.Sprintf(`echo private | tee mine >$HOME/mine; cd %s; echo $$ $OLDPWD $HOME >tmp; mv tmp first
				until [ -e done ]; do sleep 0.01; done`, c.shared))
		}()
		second := c.shell(t, fmt.Sprintf(`cd %s; until [ -e first ]; do sleep 0.01; done; read pid dir home <first
			cat $dir/mine $home/mine /proc/$pid/cwd/first /proc/$pid/environ; kill $pid && echo killed; touch done`, c.shared))
		wantKind(t, <-first, "")
		if second.out != "" || strings.Count(string(second.Log), "Permission denied") != 4 {
			t.Errorf("the second task printed %q and %q", second.out, second.Log)
		}
	})
}

func TestSandboxedProcessesEndWithTheirTask(t *testing.T) {
	forEachABI(t, func(t *testing.T, c *confinedPool) {
		r := c.shell(t, `env -i setsid sh -c 'echo $$ >tmp; mv tmp pid; exec sleep 600' >/dev/null 2>&1 &
			until [ -e pid ]; do sleep 0.01; done; kill -9 $PPID; cat pid`)
		wantKind(t, r, "")
		if pid := must(strconv.Atoi(strings.TrimSpace(r.out))); syscall.Kill(pid, 0) != syscall.ESRCH {
			t.Errorf("process %d outlived its task", pid)
		}
	})
}

func TestSandboxReturnsOnlyReadableFiles(t *testing.T) {
	c := newConfinedPool(t, 100)
	var input []byte
	for _, e := range []*shellcmd.Command{
		{Command: "ln -s " + c.secret + " out; ln -s " + filepath.Dir(c.secret) + " dir; echo ok >own", Returns: []string{"out", "dir/secret", "own"}},
		{Command: "true", Dir: filepath.Dir(c.secret), Returns: []string{"secret"}},
		{Command: "true", Dir: filepath.Dir(c.secret), Returns: []string{"secret"}, Shell: "no-such-shell"},
	} {
		input = shellcmd.Append(input, e)
	}
	r := runWith(t, c.Pool, Run{Program: Program{Kind: protocol.Exec, Command: "batch", Errands: true}, Sandbox: c.policy}, string(input))
	wantKind(t, r, "")
	if strings.Contains(r.out, "text") || !strings.Contains(r.out, "ok\n") {
		t.Errorf("the reports are %q", r.out)
	}
}

func TestSandboxIgnoresReplacedPaths(t *testing.T) {
	c := newConfinedPool(t, 100)
	c.policy.Read = append(c.policy.Read, filepath.Join(c.shared, "later"), "/missing")
	wantKind(t, c.shell(t, "ln -s "+filepath.Dir(c.secret)+" "+c.shared+"/later"), "")
	r := c.shell(t, "cat "+c.secret)
	if wantKind(t, r, protocol.FailExit); !strings.HasSuffix(string(r.Log), accessHint) {
		t.Errorf("the log lacks the hint: %s", r.Log)
	}
}

// TestSandboxedShellKillsChildren sends signals while the shell receives SIGCHLD, which dash handles
// without SA_RESTART.
func TestSandboxedShellKillsChildren(t *testing.T) {
	forEachABI(t, func(t *testing.T, c *confinedPool) {
		r := c.shell(t, `for i in $(seq 10); do sleep 600 & all="$all $!"; done; for pid in $all; do kill -9 $pid; done`)
		// On an overloaded machine, a child can take longer to exit than the supervisor waits.
		if wantKind(t, r, ""); strings.Count(string(r.Log), "kill:") > 1 {
			t.Errorf("the shell printed %s", r.Log)
		}
	})
}

func TestSandboxOpensGPUs(t *testing.T) {
	c := newConfinedPool(t, 100)
	command := "exec 3<>" + c.secret // stands in for a device
	wantKind(t, c.shell(t, command), protocol.FailExit)
	c.policy.GPUs = []string{c.secret}
	wantKind(t, c.shell(t, command), "")
}

func TestSandboxDirectoriesCountAsDisk(t *testing.T) {
	c := newConfinedPool(t, 100)
	program := Program{Kind: protocol.Exec, Command: "head -c 2000000 /dev/urandom >$TMPDIR/big; sleep 600"}
	wantKind(t, runWith(t, c.Pool, Run{Program: program, Sandbox: c.policy, Disk: 1 << 20}, ""), protocol.FailOutput)
}

func TestConfinedPoolRefusesUnconfinedCommands(t *testing.T) {
	wantKind(t, runShell(t, newTestPool(t, Config{Confined: true}), "true", ""), protocol.FailHost)
}

func TestSandboxUnpacksArchivesOfOtherUsers(t *testing.T) {
	r := newConfinedPool(t, 100).shell(t, `echo >f; tar cf a.tar --owner=1234 --group=1234 --mode=6755 f; rm f
		tar xpf a.tar && stat -c '%a %u' f`)
	if wantKind(t, r, ""); r.out != fmt.Sprintf("755 %d\n", os.Geteuid()) {
		t.Errorf("the file has the mode and owner %q", r.out)
	}
}

func TestSandboxReportsUnreadableResults(t *testing.T) {
	c := newConfinedPool(t, 100)
	input := shellcmd.Append(nil, &shellcmd.Command{Command: "mkdir out; touch out/a out/b; chmod 0 out/b; mkfifo out/pipe", Returns: []string{"out"}})
	r := runWith(t, c.Pool, Run{Program: Program{Kind: protocol.Exec, Command: "batch", Errands: true}, Sandbox: c.policy}, string(input))
	end := must(shellcmd.ReadReport(bufio.NewReader(strings.NewReader(r.out)), shellcmd.Sink{}))
	if !slices.Equal(end.Missing, []string{"a readable out/b"}) {
		t.Errorf("the missing files are %q", end.Missing)
	}
}

// TestSandboxRemovesReadOnlyTrees builds a tree that is deeper than a path can be long.
func TestSandboxRemovesReadOnlyTrees(t *testing.T) {
	c := newConfinedPool(t, 100)
	wantKind(t, c.shell(t, `set -e; mkdir -p a/closed/inner; chmod 500 a/closed
		for i in $(seq 20); do mkdir b; mv a b/`+strings.Repeat("x", 250)+`; mv b a; done`), "")
	if left := must(filepath.Glob(filepath.Join(c.cfg.Dir, "tasks", "*", "[0-9]*"))); len(left) > 0 {
		t.Errorf("the task left %q", left)
	}
}

const nobody = 65534

// unprivileged returns a command whose directory belongs to nobody and has a copy of these tests.
func unprivileged(t *testing.T, name string, args ...string) *exec.Cmd {
	if os.Geteuid() != 0 {
		needs.NotRun(t, "only root can change its user; the other tests already run without rights")
	}
	dir := must(os.MkdirTemp("", "sandbox-"))
	t.Cleanup(func() { os.RemoveAll(dir) })
	must(0, os.Chown(dir, nobody, nobody))
	must(0, os.Mkdir(filepath.Join(dir, "testdata"), 0o755))
	for to, from := range map[string]string{"test": "/proc/self/exe", "testdata/probes.py": "testdata/probes.py"} {
		must(0, os.WriteFile(filepath.Join(dir, to), must(os.ReadFile(from)), 0o755))
	}
	t.Parallel() // only now, because a concurrent fork would keep the copy open for writing
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=/usr/bin:/bin", "HOME=" + dir, needs.Everything + "=" + os.Getenv(needs.Everything)}
	return cmd
}

// TestUnprivilegedSandbox repeats the tests above as a user without rights.
func TestUnprivilegedSandbox(t *testing.T) {
	cmd := unprivileged(t, "./test", "-test.run", "^TestSandbox")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestUnprivilegedSandboxWithoutUserNamespaces repeats them where no user namespace can be created.
// The limit that it sets belongs to a namespace of its own, so the machine is not affected.
func TestUnprivilegedSandboxWithoutUserNamespaces(t *testing.T) {
	needs.Tools(t, "setpriv", "unshare")
	cmd := unprivileged(t, "sh", "-ec", fmt.Sprintf(`echo 0 >/proc/sys/user/max_user_namespaces || exit 77
		if unshare --user true; then echo "a user namespace can still be created"; exit 1; fi
		exec setpriv --reuid %d --regid %[1]d --clear-groups ./test -test.run ^TestSandbox`, nobody))
	ids := []syscall.SysProcIDMap{{Size: nobody + 1}}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true}
	switch out, err := cmd.CombinedOutput(); {
	case cmd.ProcessState == nil || cmd.ProcessState.ExitCode() == 77:
		needs.NotRun(t, "cannot set up a user namespace: %v %s", err, out)
	case err != nil:
		t.Errorf("%v\n%s", err, out)
	}
}

// BenchmarkTrueInSandbox is the counterpart of BenchmarkTrue.
func BenchmarkTrueInSandbox(b *testing.B) {
	c := newConfinedPool(b, 100)
	c.shell(b, "true") // starts the child
	for b.Loop() {
		wantKind(b, c.shell(b, "true"), "")
	}
}
