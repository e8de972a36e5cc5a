//go:build e2e

package main_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/oci/ocitest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// kernelLacks has the reason that a node gives for each feature that it lacks, and "" for those that work.
type kernelLacks struct{ sandbox, images, mounts, ranks string }

// TestSystemsRestrictedKernels runs an ordinary user's nodes on each of imitatedKernels. Commands, loopback and
// ports work wherever a node starts.
func TestSystemsRestrictedKernels(t *testing.T) {
	needs.Systems(t)
	if os.Geteuid() != 0 {
		t.Fatal("the test needs root")
	}
	for _, tool := range []string{"setpriv", "unshare", "ldd", "/usr/bin/python3"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Fatal(err)
		}
	}
	const namespaces, tooOld = "namespaces", "Linux 5.12"
	for system, lacks := range map[string]kernelLacks{
		"ubuntu24":      {images: namespaces, mounts: namespaces, ranks: namespaces},
		"ubuntu22":      {},
		"rhel9":         {},
		"rhel8":         {sandbox: tooOld, images: tooOld, mounts: tooOld},
		"docker":        {sandbox: "--cap-add SYS_PTRACE", images: namespaces, mounts: namespaces, ranks: namespaces},
		"docker-ptrace": {images: namespaces, mounts: namespaces, ranks: namespaces},
	} {
		for _, mode := range []string{"--sandbox", "--allow-exec"} {
			t.Run(system+mode, func(t *testing.T) { checkRestrictedKernel(t, system, mode, lacks) })
		}
	}
}

// restrictedNode is the submitter in a mesh of two nodes with an imitated kernel.
type restrictedNode struct {
	*process
	dir      string // where its commands run
	confined bool
}

func checkRestrictedKernel(t *testing.T, system, mode string, lacks kernelLacks) {
	m := newMachine(t)
	dir := installForNobody(m, "/usr/bin:/bin", "a", "b")
	outputOf(t, dir, "install", fmt.Sprintf("/proc/%d/exe", os.Getpid()), "imitator")
	for _, name := range []string{"a", "b"} {
		const script = "#!/bin/sh\nexec %[1]s/on-%[2]s %[1]s/imitator %[3]s %[4]s %[1]s/meshnode \"$@\"\n"
		writeScript(t, m.dir+"/meshnode-"+name, fmt.Sprintf(script, dir, name, imitatorArg, system))
	}
	a := restrictedNode{dir: dir + "/homes/a", confined: mode == "--sandbox"}
	if a.confined && lacks.sandbox != "" {
		a.process = &process{t: t, name: "a", home: m.dir + "/a", bin: m.dir + "/meshnode-a"}
		a.expect(a.dir, 1, lacks.sandbox, "start", mode, "--listen", "/ip4/127.0.0.1/tcp/0")
		return
	}
	a.process = m.start("a", mode)
	m.meets(a.process, m.start("b", mode, "--join", a.invite()))
	eventually(t, "both offer commands", func() bool { return strings.Count(a.must("peer", "ls", "--json"), protocol.LabelAccess) == 2 })

	a.checkConfinement()
	a.checkPort()

	image := ocitest.Image{OS: "linux", Arch: "amd64", Env: []string{"PATH=/bin"}, Layers: [][]byte{programsLayer(t, "sh")}}
	ref, _ := ocitest.NewRegistry(t).Push("1", image)
	a.checkFeature("images", lacks.images, "/bin/sh", "--image", ref, "--", "echo /bin/*")
	a.must("fs", "mkdir", "/data")
	a.must("fs", "mkdir", "/data/inner")
	a.checkFeature("mounts", lacks.mounts, "inner", "--mount", "mesh:/data:/data", "--", "ls /data")
	write(t, a.dir+"/ranks.py", ranksMeetScript)
	a.checkFeature("ranks", lacks.ranks, "10.213.0.2", "--nodes", "2", "ranks.py")
}

const ranksMeetScript = `import os, socket, time
if os.environ["MESHNODE_RANK"] == "0":
    print(socket.create_server(("rank0", 7000)).accept()[1][0])
else:
    while socket.socket().connect_ex(("rank0", 7000)):
        time.sleep(0.1)
`

// confinementScript prints whether it reaches its own listener, a port of the machine, and a file of the owner.
const confinementScript = `import os, socket, sys
own = socket.create_server(("127.0.0.1", 0))
for port in own.getsockname()[1], int(sys.argv[1]):
    print(socket.socket().connect_ex(("127.0.0.1", port)) == 0)
print(os.system("cat >/dev/null " + sys.argv[2]) == 0)
`

func (a restrictedNode) listen() (ln net.Listener, port string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		a.t.Fatal(err)
	}
	return ln, fmt.Sprint(ln.Addr().(*net.TCPAddr).Port)
}

func (a restrictedNode) checkConfinement() {
	canary, port := a.listen()
	defer canary.Close()
	write(a.t, a.dir+"/private", "text")
	write(a.t, a.dir+"/reach.py", confinementScript)
	want := "True\nTrue\nTrue"
	if a.confined {
		want = "True\nFalse\nFalse"
	}
	if got := a.expect(a.dir, 0, "", "submit", "--wait", "--require", "node=a", "reach.py", port, a.dir+"/private"); got != want {
		a.t.Errorf("the task printed %q, want %q", got, want)
	}
}

const greetOnceScript = `import os, socket
client = socket.create_server(("127.0.0.1", int(os.environ["PORT"]))).accept()[0]
client.send(b"hello\n")
client.recv(1)
`

// checkPort reaches a task through the forward of submit --wait, on the same machine.
func (a restrictedNode) checkPort() {
	t := a.t
	free, port := a.listen()
	free.Close()
	write(t, a.dir+"/greet.py", greetOnceScript)
	log, err := os.Create(t.TempDir() + "/log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	submit := a.in(a.dir, "submit", "--wait", "--port", port, "greet.py")
	submit.Stdout, submit.Stderr = io.Discard, log
	if err := submit.Start(); err != nil {
		t.Fatal(err)
	}

	forwarding := regexp.MustCompile(`forwarding (\S+) to`)
	eventually(t, "the forward listens", func() bool { return forwarding.MatchString(textOf(t, log.Name())) })
	conn, err := net.Dial("tcp", forwarding.FindStringSubmatch(textOf(t, log.Name()))[1])
	if err != nil {
		t.Fatal(err)
	}
	greeting, _ := bufio.NewReader(conn).ReadString('\n') // it is incomplete after an error
	conn.Close()
	if err := submit.Wait(); err != nil || greeting != "hello\n" {
		t.Errorf("the port gave %q, and submit %v:\n%s", greeting, err, textOf(t, log.Name()))
	}
}

// checkFeature submits a job that must print want. If there is a reason, the job must be refused instead, and the
// named check of doctor must give that reason.
func (a restrictedNode) checkFeature(check, reason, want string, args ...string) {
	args = slices.Concat([]string{"submit", "--wait"}, args)
	if reason == "" {
		if got := a.expect(a.dir, 0, "", args...); got != want {
			a.t.Errorf("%s: the task printed %q, want %q", check, got, want)
		}
		return
	}
	out, err := a.in(a.dir, args...).CombinedOutput()
	if refusal := string(out); err == nil || !strings.Contains(refusal, "namespaces") || strings.Contains(refusal, "update") {
		a.t.Errorf("%s: submit returned %v:\n%s", check, err, refusal)
	}
	report, _, _ := a.run("doctor")
	if !regexp.MustCompile(check + ` +this node cannot .*` + regexp.QuoteMeta(reason)).MatchString(report) {
		a.t.Errorf("%s: doctor does not mention %q:\n%s", check, reason, report)
	}
}
