//go:build e2e

package main_test

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	program "github.com/meshnode/meshnode/cmd/meshnode"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// swarmKey is the key file of a private IPFS network.
var swarmKey = "/key/swarm/psk/1.0.0/\n/base16/\n" + strings.Repeat("ab", 32) + "\n"

// startCounting submits the script counting, and waits until it runs.
func (p *process) startCounting() {
	p.t.Helper()
	p.must("submit", "--name", "script", "--", counting)
	p.awaitReady("script")
}

// finishCounting ends the script of startCounting, and checks that it has run once and without a gap.
func (p *process) finishCounting() {
	p.t.Helper()
	p.awaitReady("script")
	p.run("ssh", "script", "touch finish") // the session may end with the script
	p.must("job", "wait", "script")
	wantCounted(p.t, p.must("job", "logs", "script"))
}

func (p *process) writeSettings(text string) {
	p.t.Helper()
	write(p.t, filepath.Join(p.home, "config.yaml"), text)
}

// wantRefusal checks that a restart fails for a reason, before the node lets go, and leaves the settings alone.
func (p *process) wantRefusal(reason string) {
	p.t.Helper()
	written := p.settings()
	_, errout, status := p.run("restart")
	if status == 0 || !strings.Contains(errout, "the node goes on as it is") || !strings.Contains(errout, reason) {
		p.t.Errorf("restart exits with %d, want a refusal with %q: %s\nThe settings are:\n%s", status, reason, errout, written)
	}
	if got := p.settings(); got != written {
		p.t.Errorf("the settings have changed from\n%s\nto\n%s", written, got)
	}
}

// occupy listens on a loopback address until the test ends, and returns that address with its port.
func occupy(t *testing.T, address string) string {
	t.Helper()
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln.Addr().String()
}

func freeAddress(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	return ln.Addr().String()
}

func multiaddrOf(address string) string { return "/ip4/" + strings.Replace(address, ":", "/tcp/", 1) }

// badValue is a value of a setting with which a node cannot start.
type badValue struct {
	value  string
	reason string // a part of the error
	with   string // further lines that the setting needs
}

// badValues returns some for each setting. Where they exist, they include values that only the machine can refute.
func badValues(t *testing.T, dir, foreignToken string) map[string][]badValue {
	missing, key, taken := filepath.Join(dir, "missing", "file"), filepath.Join(dir, "swarm.key"), occupy(t, "127.0.0.1:0")
	write(t, key, swarmKey)
	many := func(format string) string {
		var values []string
		for i := range 100 {
			values = append(values, fmt.Sprintf(format, i+1))
		}
		return "[" + strings.Join(values, ", ") + "]"
	}
	const inFile = "config.yaml:1:"
	malformed := []badValue{{value: "perhaps", reason: inFile}}
	noPath := []badValue{{value: missing, reason: "sandbox", with: "sandbox: true\n"}}

	return map[string][]badValue{
		"allow-exec":      {malformed[0], {value: "true", reason: "cannot be combined", with: "sandbox: true\n"}},
		"announce":        {{value: "'a b'", reason: inFile}, {value: many("'127.0.0.1:%d'"), reason: "announced addresses"}},
		"bootstrap":       malformed,
		"forward":         {malformed[0], {value: "'api " + taken + ":80'", reason: "in use"}},
		"gateway":         {malformed[0], {value: taken, reason: "in use"}},
		"ipfs-listen":     {malformed[0], {value: multiaddrOf(taken), reason: "in use", with: "ipfs-swarm-key: " + key + "\n"}},
		"ipfs-swarm-key":  {{value: missing, reason: "no such file"}, {value: os.DevNull, reason: "swarm key"}},
		"join":            {{value: "perhaps", reason: "joining"}, {value: foreignToken, reason: "cannot leave the mesh"}},
		"join-file":       {{value: missing, reason: "reading the token"}},
		"label":           {{value: "'a b'", reason: inFile}},
		"listen":          {malformed[0], {value: multiaddrOf(taken), reason: "in use"}},
		"log-file":        {{value: missing, reason: "opening the log"}},
		"log-level":       malformed,
		"mdns":            malformed,
		"name":            {{value: strings.Repeat("a", 65), reason: inFile}},
		"no-access":       malformed,
		"no-nat":          malformed,
		"no-relay":        malformed,
		"on-event":        {{value: "[a, b]", reason: inFile}},
		"portable":        malformed,
		"region":          {{value: "'a b'", reason: inFile}},
		"resource":        {{value: "a=0", reason: inFile}, {value: many("r%d=1"), reason: "resource"}},
		"sandbox":         malformed,
		"sandbox-network": {malformed[0], {value: "true", reason: "require --sandbox"}},
		"sandbox-read":    noPath,
		"sandbox-write":   noPath,
		"slots":           {{value: "0", reason: inFile}, {value: "5000", reason: "slots"}},
		"spread-above":    malformed,
		"start-timeout":   {{value: "0s", reason: inFile}},
		"stop-timeout":    {{value: "-1s", reason: inFile}},
		"store-quota":     {malformed[0], {value: "10", reason: "add a unit"}},
		"task-disk":       malformed,
		"task-memory":     malformed,
		"when-idle":       malformed,
	}
}

func TestRestartRefusesEveryBadSetting(t *testing.T) {
	m := newMachine(t)
	other := m.start("other")
	cases := badValues(t, m.dir, other.invite())
	other.interrupt()
	if got, want := slices.Sorted(maps.Keys(cases)), program.SettingNames(); !slices.Equal(got, want) {
		t.Fatalf("badValues has the settings\n%v\nand the program has\n%v", got, want)
	}

	write(t, filepath.Join(m.dir, "a", "config.yaml"), "allow-exec: true\n") // a flag would override the file
	a := m.start("a")
	good := a.settings()
	a.startCounting()
	for name, values := range cases {
		for _, bad := range values {
			text := bad.with + name + ": " + bad.value + " # my comment\n"
			if name != "listen" {
				text += "listen: /ip4/127.0.0.1/tcp/0\n"
			}
			a.writeSettings(text)
			a.wantRefusal(bad.reason)
		}
	}

	a.writeSettings(good)
	a.must("restart")
	a.finishCounting()
}

func TestRestartRefusesDamagedDirectory(t *testing.T) {
	a := newMachine(t).start("a", "--allow-exec")
	a.startCounting()
	write(t, filepath.Join(a.home, "mesh", "identity.key"), "damaged")
	a.wantRefusal("identity.key")
	a.finishCounting()
}

// TestRestartTakesSavedSettingsFromFile also checks that the node's own ports are no obstacle.
func TestRestartTakesSavedSettingsFromFile(t *testing.T) {
	m := newMachine(t)
	key := filepath.Join(m.dir, "swarm.key")
	write(t, key, swarmKey)
	a := m.startIn("", "a", "--label", "old", "--resource", "license=1", "--allow-exec", "--listen", multiaddrOf(freeAddress(t)),
		"--gateway", freeAddress(t), "--ipfs-swarm-key", key, "--ipfs-listen", multiaddrOf(freeAddress(t)))
	edited := strings.NewReplacer("slots: 2", "slots:   4 # more", "label: [old]\n", "").Replace(a.settings())
	a.writeSettings(edited)

	for range 2 {
		a.must("restart")
		if slots, labels, kinds := a.offers(); slots != 4 || slices.Contains(labels, "old") || !slices.Contains(kinds, "exec") {
			t.Errorf("the node offers %d slots, %v and %v", slots, labels, kinds)
		}
		if got := a.settings(); got != edited {
			t.Errorf("the settings have changed from\n%s\nto\n%s", edited, got)
		}
	}
}

// TestRestartFallsBack lets a new build fail after its check: before it opens the store, and while its node runs.
func TestRestartFallsBack(t *testing.T) {
	for _, mode := range []string{"allow-exec", "sandbox"} {
		t.Run(mode, func(t *testing.T) {
			if mode == "sandbox" {
				needsSandbox(t)
			}
			m := newMachine(t)
			coordinator := m.start("coordinator")
			write(t, filepath.Join(m.dir, "a", "config.yaml"), mode+": true\n")
			a := m.start("a", "--join", coordinator.invite(), "--label", "old")
			m.meets(coordinator, a)
			coordinator.startCounting()
			good := a.settings()
			changed := strings.NewReplacer("slots: 2", "slots: 4", "name: a", "name: b", "[old]", "[new]").Replace(good)
			a.replaceProgram()

			// Both the check and the start read the token, so a pipe holds the new program between them.
			pipe, token, gateway := filepath.Join(m.dir, "token"), coordinator.invite(), freeAddress(t)
			if err := syscall.Mkfifo(pipe, 0o600); err != nil {
				t.Fatal(err)
			}
			a.wantFallback(changed+"join-file: "+pipe+"\ngateway: "+gateway+"\n", "in use", func() {
				write(t, pipe, token)
				eventually(t, "the check has passed", func() bool {
					_, err := os.Stat(filepath.Join(a.home, "restarting"))
					return err == nil
				})
				occupy(t, gateway)
				write(t, pipe, token)
			})

			key := filepath.Join(m.dir, "swarm.key")
			write(t, key, swarmKey)
			write(t, filepath.Join(a.home, "ipfs.key"), "damaged")
			a.wantFallback(changed+"region: elsewhere\nipfs-swarm-key: "+key+"\n", "ipfs.key", func() {})

			a.writeSettings(changed)
			a.must("restart")
			if got := a.describe(); !strings.HasPrefix(got, "b in default with 4 slots") {
				t.Errorf("after a restart that succeeds, the node is %s", got)
			}
			coordinator.finishCounting()
		})
	}
}

// describe returns some of the node's settings, and its program.
func (p *process) describe() string {
	p.t.Helper()
	var status struct {
		Name   string `json:"name"`
		Region string `json:"region"`
		Slots  int    `json:"slots"`
	}
	p.json(&status, "status")
	exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.cmd.Process.Pid)) // only Linux has these
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", p.cmd.Process.Pid))
	return fmt.Sprintf("%s in %s with %d slots, as %q from %s", status.Name, status.Region, status.Slots, command, exe)
}

// wantFallback restarts the node with some settings while meanwhile runs, and checks that it returns as it was.
func (p *process) wantFallback(settings, reason string, meanwhile func()) {
	p.t.Helper()
	before := p.describe()
	p.writeSettings(settings)
	var out strings.Builder
	restart := exec.CommandContext(p.t.Context(), p.bin, "--dir", p.home, "restart")
	restart.Stdout, restart.Stderr = &out, &out
	if err := restart.Start(); err != nil {
		p.t.Fatal(err)
	}
	meanwhile()
	_ = restart.Wait() // ProcessState has the status

	mentions(p.t, out.String(), "kept 1 task of script", "returned to its previous program and settings", reason)
	if status := restart.ProcessState.ExitCode(); status != 1 {
		p.t.Errorf("restart exits with %d", status)
	}
	if after := p.describe(); after != before {
		p.t.Errorf("the node was %s, and is %s", before, after)
	}
	if got := p.settings(); got != settings {
		p.t.Errorf("the settings have changed from\n%s\nto\n%s", settings, got)
	}
}

// TestStoreIsOpenedLast checks that a start which lacks a port or a file has not opened the store, and so has not
// migrated it beyond the previous program of a restart.
func TestStoreIsOpenedLast(t *testing.T) {
	m := newMachine(t)
	key, taken := filepath.Join(m.dir, "swarm.key"), occupy(t, "127.0.0.1:0")
	write(t, key, swarmKey)
	for name, flags := range map[string][]string{
		"listen":       {"--listen", multiaddrOf(taken)},
		"gateway":      {"--gateway", taken},
		"forward":      {"--forward", "api " + taken + ":80"},
		"ipfs-listen":  {"--ipfs-swarm-key", key, "--ipfs-listen", multiaddrOf(taken)},
		"log-file":     {"--log-file", filepath.Join(m.dir, "missing", "log")},
		"sandbox-read": {"--sandbox", "--sandbox-read", filepath.Join(m.dir, "missing")},
	} {
		p := m.launch("", name, append(flags, "--listen", "/ip4/127.0.0.1/tcp/0")...)
		eventually(t, "the start with a bad "+name+" fails", func() bool { return lifetime.IsClosed(p.exited) })
		if _, err := os.Stat(filepath.Join(p.home, "store")); !os.IsNotExist(err) {
			t.Errorf("the start with a bad %s has opened the store: %v", name, err)
		}
	}
}
