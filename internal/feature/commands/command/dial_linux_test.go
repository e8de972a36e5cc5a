//go:build e2e

package command

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

var echoServer = subprocess.File{Name: "echo_server.py", Path: "testdata/echo_server.py"}

// canary returns the port of a listener outside any task, and fails the test if anything connects to it.
func canary(t *testing.T) int {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() {
		defer ln.Close()
		must(0, ln.(*net.TCPListener).SetDeadline(time.Now().Add(10*time.Millisecond)))
		if conn, err := ln.Accept(); err == nil {
			conn.Close()
			t.Error("a dial has reached a listener of the machine")
		}
	})
	return ln.Addr().(*net.TCPAddr).Port
}

// serve starts the echo server in a task.
func (in *entered) serve(host string) *visit {
	in.t.Helper()
	v := in.start(attach.Request{Command: "exec python3 echo_server.py " + host + " 2>&1"})
	v.expect("", "listening")
	return v
}

// exchange sends a request, closes its half of the connection and returns the answer.
func exchange(conn *net.TCPConn, request string) (string, error) {
	defer conn.Close()
	if _, err := io.WriteString(conn, request); err != nil {
		return "", err
	}
	if err := conn.CloseWrite(); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(conn)
	return string(answer), err
}

func (in *entered) wantNotListening(port int) {
	in.t.Helper()
	if _, err := in.Dial(in.t.Context(), port); !errors.Is(err, attach.ErrNotListening) {
		in.t.Errorf("dialing the port %d: %v", port, err)
	}
}

func TestDialReachesOnlyTheTask(t *testing.T) {
	needs.Tools(t, "python3")
	if err := ProbePorts(true); err != nil {
		needs.NotRun(t, "%v", err)
	}
	confinedOrNot(t, func(t *testing.T, c *confinedPool) {
		testDial(t, c)
		if c.policy != nil && c.policy.Layers.Supervisor {
			c.policy.Network = true
			testDial(t, c)
		}
	})
}

// testDial gives a job the port of a canary.
func testDial(t *testing.T, c *confinedPool) {
	port, other := canary(t), canary(t)
	in := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{Port: port}, echoServer)
	local := strings.TrimSpace(in.run("echo $PORT"))
	if kept := local == strconv.Itoa(port); kept == c.policy.SharesNetwork() {
		t.Errorf("the job's port is %d, and $PORT is %s", port, local)
	}
	in.wantNotListening(port)
	hosts, device := []string{"127.0.0.1", "::1"}, ""
	if c.policy != nil && !c.policy.Network {
		hosts = append(hosts, "0.0.0.0")
		if !c.policy.Layers.Namespaces {
			device = "lo"
			// It cannot choose another port than the job's, even at an address where that is free.
			in.run(fmt.Sprintf("! PORT=%d python3 echo_server.py ::1", other))
			in.run(`! python3 -c 'import socket; socket.socket().listen()'`)
		}
	}
	for _, host := range hosts {
		server := in.serve(host)
		if got := must(exchange(must(in.Dial(t.Context(), port)), "?")); got != local+" "+device {
			t.Errorf("on %s, the server says %q", host, got)
		}
		in.wantNotListening(other)
		if got := must(in.Ports(t.Context())); !slices.Equal(got, []int{port}) {
			t.Errorf("on %s, the task lists the ports %v instead of %d", host, got, port)
		}
		must(0, server.Signal(syscall.SIGKILL))
		must(server.Wait())
	}
	in.wantNotListening(port)
}

func TestTasksGetDifferentPorts(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "python3")
	c := &confinedPool{Pool: newTestPool(t, subprocess.Config{Size: 2})}
	port, release, err := attach.ClaimPort(0)
	must(0, err)
	release()
	first := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{Port: port}, echoServer)
	second := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{Port: port})
	a, b := first.run("echo $PORT"), second.run("echo $PORT")
	if a == b {
		t.Fatalf("both have the port %s", a)
	}
	first.serve("127.0.0.1")
	second.wantNotListening(must(strconv.Atoi(strings.TrimSpace(a))))
}

// A browser keeps dialing a task that is stopped. That must not cost the task its grace period.
func TestLateDialSparesAStoppedTask(t *testing.T) {
	const toldWithin = 5 * time.Second // how long a child may take to read that it should stop
	needs.Time(t, "it outwaits a deadline of %v", toldWithin)
	t.Parallel()
	c := &confinedPool{Pool: newTestPool(t, subprocess.Config{Size: 1})}
	dir := t.TempDir()
	text := `cd "$DIR"; trap 'until test -e end; do sleep 0.05; done; touch saved; exit' TERM; touch ready; sleep 600 & wait`
	in := c.enter(t, shellcmd.Command{Command: text, Env: []string{"DIR=" + dir}, Grace: time.Minute}, attach.Config{})
	in.await(`test -e "$DIR/ready"`)
	in.stop()
	lifetime.Sleep(t.Context(), toldWithin+time.Second)
	if _, err := in.Dial(t.Context(), canary(t)); !errors.Is(err, attach.ErrEnded) {
		t.Errorf("the dial got %v", err)
	}
	must(0, os.WriteFile(dir+"/end", nil, 0o600))
	in.wait()
	if _, err := os.Stat(dir + "/saved"); err != nil {
		t.Errorf("the task was killed within its grace period: %v", err)
	}
}

func TestManyConnectionsLeaveNothing(t *testing.T) {
	needs.Tools(t, "python3")
	c := &confinedPool{Pool: newTestPool(t, subprocess.Config{Size: 1})}
	port := canary(t)
	in := c.enter(t, shellcmd.Command{Command: idle}, attach.Config{Port: port}, echoServer)
	v := in.start(attach.Request{Command: "echo $PPID; ulimit -Sn hard; exec python3 echo_server.py 127.0.0.1"})
	var child int
	must(fmt.Fscanln(v.Stdout, &child))
	v.expect("", "listening")
	descriptors := func() int {
		return len(must(os.ReadDir("/proc/self/fd"))) + len(must(os.ReadDir(fmt.Sprintf("/proc/%d/fd", child))))
	}
	before := descriptors()
	conns := make([]*net.TCPConn, 1000)
	var dials sync.WaitGroup
	for i := range conns {
		dials.Go(func() { conns[i] = must(in.Dial(t.Context(), port)) })
	}
	dials.Wait()
	for i, conn := range conns {
		if got := must(exchange(conn, strconv.Itoa(i))); got != strconv.Itoa(i) {
			t.Errorf("connection %d got %q", i, got)
		}
	}
	for deadline := time.Now().Add(time.Minute); descriptors() > before; lifetime.Sleep(t.Context(), time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d descriptors are open instead of %d", descriptors(), before)
		}
	}
}
