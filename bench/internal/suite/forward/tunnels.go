package forward

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

const (
	sshd = "/usr/sbin/sshd"
	// sshdRoot is the directory that Debian's sshd needs when it runs as root.
	sshdRoot = "/run/sshd"
)

// freeAddress returns a port of loopback that was free a moment ago.
func freeAddress(t *suite.Trial) (address, port string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	t.Must(err)
	defer ln.Close()
	_, port, err = net.SplitHostPort(ln.Addr().String())
	t.Must(err)
	return ln.Addr().String(), port
}

// output runs a program that must succeed.
func output(t *suite.Trial, program string, args ...string) string {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// background starts a program that lasts for the trial.
func background(t *suite.Trial, cmd *exec.Cmd) {
	t.Must(cmd.Start())
	t.Cleanup(func() error {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
		return nil
	})
}

// startJob runs the server on the mesh's second node, and forwards its port at the first. It returns once
// the server listens.
func startJob(t *suite.Trial, mesh *cluster.Cluster) (server, forwarded string) {
	self, err := os.Executable()
	t.Must(err)
	server, port := freeAddress(t)
	home := "--dir=" + mesh.Members[0].Home
	job := output(t, t.Binary(), home, "submit", "--port", port, "--require", "node="+mesh.Members[1].ID.String(),
		"--env", serverVariable+"=1", "--grace", "1", "--", self, "forward")
	t.Cleanup(func() error { return exec.Command(t.Binary(), home, "job", "cancel", job).Run() })

	forwarded = startForward(t, home, job, port)
	request(t, forwarded, echo, 0)
	return server, forwarded
}

// startForward returns the local address of a job's port.
func startForward(t *suite.Trial, home, job, port string) string {
	forward := exec.CommandContext(t.Context(), t.Binary(), home, "forward", job, "0:"+port)
	stdout, err := forward.StdoutPipe()
	t.Must(err)
	background(t, forward)
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("meshnode forward printed no address: %w", err)
	}
	return strings.TrimSpace(line)
}

// startOpenSSH runs a server with its own keys, and returns a local address that leads through it to target.
func startOpenSSH(t *suite.Trial, target string) string {
	key := filepath.Join(t.Dir, "key")
	output(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	server, port := freeAddress(t)
	config := filepath.Join(t.Dir, "sshd_config")
	t.Must(os.WriteFile(config, fmt.Appendf(nil, `ListenAddress %s
HostKey "%[2]s"
AuthorizedKeysFile "%[2]s.pub"
PidFile none
StrictModes no
UsePAM no
PasswordAuthentication no
`, server, key), 0o600))
	background(t, exec.Command(sshd, "-D", "-f", config, "-E", filepath.Join(t.Dir, "sshd.log")))
	t.Must(cluster.Poll(t.Context(), func() error {
		conn, err := net.Dial("tcp", server)
		if err != nil {
			return err
		}
		return conn.Close()
	}))

	local, _ := freeAddress(t)
	client := exec.Command("ssh", "-F", os.DevNull, "-N", "-i", key, "-p", port, "-L", local+":"+target,
		"-o", "BatchMode=yes", "-o", "IdentitiesOnly=yes", "-o", "ExitOnForwardFailure=yes", "-o", "LogLevel=ERROR",
		"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile="+os.DevNull, "127.0.0.1")
	client.Stderr = os.Stderr
	background(t, client)
	return local
}
