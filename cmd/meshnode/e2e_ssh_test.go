//go:build e2e

package main_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

const sshd = "/usr/sbin/sshd"

// startSSH runs OpenSSH's server on loopback with its own keys. Sessions have the home directory
// "remote" in the machine's directory. It returns a PATH whose ssh knows the server as "box" and
// records its arguments in "ssh.log".
func (m *machine) startSSH() (path string) {
	t := m.t
	needs.Tools(t, sshd, "ssh", "ssh-keygen")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if os.Getuid() == 0 { // as root, Debian's sshd needs the directory that its unit creates
		must(os.MkdirAll("/run/sshd", 0o755))
	}
	in := func(name string) string { return filepath.Join(m.dir, name) }
	must(exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", in("key")).Run())
	m.addFile("remote/.profile", "")
	// ForceCommand also prints text without a newline, as a careless login script does.
	config := m.addFile("sshd_config", fmt.Sprintf(`HostKey %[1]s
AuthorizedKeysFile %[1]s.pub
StrictModes no
UsePAM no
PasswordAuthentication no
SetEnv HOME=%[2]s PATH=%[2]s/bin:/usr/bin:/bin
ForceCommand printf Welcome; cd && eval "$SSH_ORIGINAL_COMMAND"
`, in("key"), in("remote")))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	served := make(chan struct{})
	go func() { // like inetd, so that the port is never free for another test to take
		defer close(served)
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			if socket, err := conn.(*net.TCPConn).File(); err == nil {
				server := exec.Command(sshd, "-i", "-f", config, "-E", in("sshd.log"))
				server.Stdin, server.Stdout = socket, socket
				_ = server.Run() // the client reports a failure
				socket.Close()
			}
			conn.Close()
		}
	}()
	t.Cleanup(func() {
		ln.Close()
		<-served
	})
	public, err := os.ReadFile(in("key.pub"))
	must(err)
	client := m.addFile("ssh_config", fmt.Sprintf(`Host box
HostName 127.0.0.1
Port %d
HostKeyAlias box
IdentityFile %s
IdentitiesOnly yes
UserKnownHostsFile %s
BatchMode yes
RequestTTY force
`, ln.Addr().(*net.TCPAddr).Port, in("key"), m.addFile("known_hosts", "box "+string(public))))
	ssh, err := exec.LookPath("ssh")
	must(err)
	m.addFile("bin/ssh", fmt.Sprintf("#!/bin/sh\nprintf '%%s\\n' \"$*\" >>%s\nexec %s -F %s \"$@\"\n", in("ssh.log"), ssh, client))
	return in("bin") + ":/usr/bin:/bin"
}

func TestInviteOverSSH(t *testing.T) {
	m := newMachine(t)
	path := "PATH=" + m.startSSH()
	a, stranger, b := m.start("a"), m.start("stranger"), m.unstarted("remote/.meshnode")
	a.env, stranger.env = []string{path}, []string{path}
	a.fails(2, "go after --", "invite", "--ssh", "box", "--allow-exec")
	a.fails(2, "did you mean --slots", "invite", "--ssh", "box", "--", "--slot=1")
	a.fails(2, "must be HOST", "invite", "--ssh=-V")

	uname := m.addFile("remote/bin/uname", "#!/bin/sh\necho Linux s390x\n")
	a.fails(1, "GOARCH=s390x", "invite", "--ssh", "box")
	if err := os.Remove(uname); err != nil {
		t.Fatal(err)
	}

	const name = `it's $HOME; "b"`
	if out := a.must("invite", "--ssh", "box", "--", onLoopback, "--name", name); !strings.HasPrefix(out, name+" has joined") {
		t.Errorf("invite printed %q", out)
	}
	m.meets(a, b)
	if peers := b.must("peer", "ls", "--json"); strings.Contains(peers, `"exec"`) || !strings.Contains(peers, `"wasm"`) {
		t.Errorf("the node must run only WebAssembly unless asked:\n%s", peers)
	}
	pid := b.pid()
	if out := a.must("invite", "--ssh", "box"); !strings.Contains(out, "already running") || b.pid() != pid {
		t.Errorf("repeating the command printed %q, and the node's PID went from %d to %d", out, pid, b.pid())
	}
	stranger.fails(1, "another mesh", "invite", "--ssh", "box")

	b.must("stop")
	a.fails(1, "--slots must be positive", "invite", "--ssh", "box", "--", "--slots=0")
	if _, errout, status := a.run("invite", "--ssh", "box", "--", "--allow-exec"); status != 0 || strings.Contains(errout, "copying") {
		t.Fatalf("restarting the node exited with status %d, and must copy nothing:\n%s", status, errout)
	}
	m.meets(a, b) // with its old ID
	if tokens := strings.TrimSpace(a.must("invite", "ls", "--json")); tokens != "[]" {
		t.Errorf("a failed start and a restart left tokens valid: %s", tokens)
	}
	if got := a.must("each", "echo", ":::", "x"); got != "x\n" {
		t.Errorf("the command printed %q", got)
	}
	if log, err := os.ReadFile(filepath.Join(m.dir, "ssh.log")); err != nil || strings.Contains(string(log), "mesh1") {
		t.Errorf("a token was on a command line (%v):\n%s", err, log)
	}
}
