//go:build e2e

package main_test

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// guestVar names a directory in which testdata/guest/build.sh has run. Without it, the test runs that script.
const guestVar = "MESHNODE_TEST_GUEST"

// guestTimeout limits one command in the guest, and one wait for a condition.
const guestTimeout = 3 * time.Minute

// bootedGuest is a Debian under QEMU's software emulation. It can reach no other host.
type bootedGuest struct {
	t     *testing.T
	built string // the directory of its kernel and SSH key
	dir   string // that of its own disk and its console
	port  string // leads from this machine's loopback to its sshd
	qemu  *exec.Cmd
}

func newBootedGuest(t *testing.T) *bootedGuest {
	g := &bootedGuest{t: t, built: os.Getenv(guestVar), dir: t.TempDir()}
	if g.built == "" {
		g.built = t.TempDir()
		outputOf(t, ".", "sh", "-c", `cd "$0" && sh "$OLDPWD/testdata/guest/build.sh"`, g.built)
	}
	outputOf(t, ".", "cp", "--sparse=always", g.built+"/disk", g.dir)

	t.Cleanup(func() {
		g.cutPower()
		if t.Failed() {
			console, _ := os.ReadFile(g.dir + "/console")
			t.Logf("the console:\n%s", console)
		}
	})
	g.powerOn()
	return g
}

// powerOn boots the guest, and waits until ada can log in.
func (g *bootedGuest) powerOn() {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		g.t.Fatal(err)
	}
	g.port = strconv.Itoa(free.Addr().(*net.TCPAddr).Port)
	free.Close()

	// With -icount, the guest's clock slows down with its processor, so periodic work cannot saturate it.
	// The kernel has NVMe built in, so it needs no initial RAM disk.
	qemu := exec.Command("qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere", "-m", "2048", "-icount", "shift=1",
		"-nodefaults", "-no-reboot", "-display", "none", "-serial", "file:"+g.dir+"/console", "-device", "virtio-rng-pci",
		"-kernel", g.built+"/kernel", "-append", "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off no_timer_check cryptomgr.notests",
		"-drive", "id=disk,if=none,format=raw,cache=unsafe,file="+g.dir+"/disk", "-device", "nvme,drive=disk,serial=1",
		"-nic", "user,restrict=on,model=virtio-net-pci,hostfwd=tcp:127.0.0.1:"+g.port+"-:22")
	qemu.Stderr = os.Stderr
	qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := qemu.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.qemu = qemu
	g.await("true")
}

// cutPower stops the guest at once, so that it loses whatever its kernel has not written.
func (g *bootedGuest) cutPower() {
	if g.qemu != nil {
		_ = g.qemu.Process.Kill() // it may have exited
		_ = g.qemu.Wait()
		g.qemu = nil
	}
}

// reboot shuts the guest down in order, which ends QEMU, and boots it again.
func (g *bootedGuest) reboot() {
	_, _ = g.run("sudo systemctl reboot", nil) // the connection may end first
	qemu := g.qemu
	late := time.AfterFunc(guestTimeout, func() { _ = qemu.Process.Kill() })
	defer late.Stop()
	if err := qemu.Wait(); err != nil {
		g.t.Fatalf("the guest did not shut down: %v", err)
	}
	g.powerOn()
}

// run runs a shell script as ada, and returns both of its streams.
func (g *bootedGuest) run(script string, stdin io.Reader) (string, error) {
	ctx, cancel := context.WithTimeout(g.t.Context(), guestTimeout)
	defer cancel()

	args := []string{"-F", "none", "-i", g.built + "/key", "-p", g.port}
	for _, option := range []string{
		"BatchMode=yes", "IdentityAgent=none", "LogLevel=error", "ConnectTimeout=30", "KexAlgorithms=curve25519-sha256",
		"StrictHostKeyChecking=accept-new", "UserKnownHostsFile=" + g.dir + "/hosts",
		"ControlMaster=auto", "ControlPersist=60", "ControlPath=" + g.dir + "/ssh" + g.port,
	} {
		args = append(args, "-o", option)
	}
	ssh := exec.CommandContext(ctx, "ssh", append(args, "ada@127.0.0.1", "set -e; "+script)...)
	ssh.Stdin = stdin
	out, err := ssh.CombinedOutput()
	return string(out), err
}

// must runs a script that has to succeed, and whose output has to match all patterns.
func (g *bootedGuest) must(script string, patterns ...string) string {
	g.t.Helper()
	out, err := g.run(script, nil)
	g.t.Logf("$ %s\n%s", script, out)
	if err != nil {
		g.t.Errorf("the script failed: %v", err)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			g.t.Errorf("the output does not match %q", pattern)
		}
	}
	return strings.TrimSpace(out)
}

// await repeats a script until it succeeds.
func (g *bootedGuest) await(script string) {
	g.t.Helper()
	deadline := time.Now().Add(guestTimeout)
	for {
		out, err := g.run(script, nil)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			g.t.Fatalf("%s: %v:\n%s", script, err, out)
		}
		time.Sleep(time.Second) // polling interval
	}
}

// upload copies a file to ada's home.
func (g *bootedGuest) upload(path string) {
	f, err := os.Open(path)
	if err != nil {
		g.t.Fatal(err)
	}
	defer f.Close()
	if out, err := g.run("cat >"+filepath.Base(path), f); err != nil {
		g.t.Fatalf("uploading %s: %v: %s", path, err, out)
	}
}

// packageForDebian packs a binary as a release does, and returns the package's path.
func packageForDebian(t *testing.T, binary string) string {
	text, err := os.ReadFile("../../.goreleaser.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var release struct{ NFPMs []map[string]any }
	if err := yaml.Unmarshal(text, &release); err != nil {
		t.Fatal(err)
	}
	release.NFPMs[0]["file_name_template"] = "meshnode"

	// GoReleaser packs only what it has built, so it builds an empty program, which a hook replaces.
	type object = map[string]any
	config, err := yaml.Marshal(object{
		"version": 2, "project_name": "meshnode", "nfpms": release.NFPMs,
		"archives": []object{{"formats": []string{"binary"}}},
		"builds":   []object{{"targets": []string{"linux_amd64_v1"}, "hooks": object{"post": "cp '" + binary + "' '{{ .Path }}'"}}},
	})
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	write(t, dir+"/.goreleaser.yaml", string(config))
	write(t, dir+"/go.mod", "module empty\n")
	write(t, dir+"/main.go", "package main\n\nfunc main() {}\n")
	outputOf(t, "../..", "cp", "-r", "--parents", "LICENSE", "packaging", "internal/cli/node/hostfix", dir)
	outputOf(t, dir, "goreleaser", "release", "--snapshot")
	return dir + "/dist/meshnode.deb"
}
