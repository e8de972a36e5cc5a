//go:build e2e

package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// fails starts a node that is expected to exit with an error, and returns its output.
func (m *machine) fails(p *process, args ...string) string {
	m.t.Helper()
	out, err := exec.Command(p.bin, append([]string{"--dir", p.home, "start", "--listen", "/ip4/127.0.0.1/tcp/0"}, args...)...).CombinedOutput()
	if err == nil {
		m.t.Errorf("start %v does not fail", args)
	}
	return string(out)
}

// mentions checks that text contains all the given strings.
func mentions(t *testing.T, text string, all ...string) {
	t.Helper()
	for _, want := range all {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
}

// tells waits until the node has printed or logged all the given strings.
func (p *process) tells(all ...string) {
	p.t.Helper()
	for _, want := range all {
		eventually(p.t, "node "+p.name+" says "+want, func() bool {
			said, err := os.ReadFile(p.log)
			return err == nil && strings.Contains(string(said), want)
		})
	}
}

// TestJoinAfterFounding checks that a node that founded its own mesh can still join another, unless
// it would lose data.
func TestJoinAfterFounding(t *testing.T) {
	m := newMachine(t)
	a, b, c := m.start("a"), m.start("b"), m.start("c")
	c.must("kv", "put", "colour", "blue")
	c.must("add", "join_test.go")
	mentions(t, m.fails(c, "--join", a.invite()), "another meshnode uses this directory", "to make that node join, stop it")
	b.must("kv", "put", "colour", "red")
	b.must("kv", "delete", "colour") // the tombstone must not delete the key in the other mesh
	a.must("kv", "put", "colour", "green")
	b.interrupt()
	c.interrupt()
	b = m.start("b", "--join", a.invite())
	m.meets(a, b)
	b.tells("had created was discarded")
	if got := strings.TrimSpace(b.must("kv", "get", "colour")); got != "green" {
		t.Errorf("the value of the mesh that was joined is %q", got)
	}
	said := m.fails(c, "--join", a.invite())
	mentions(t, said, "belongs to another mesh already", "2 names of files, keys and pins",
		"1 block of files", "meshnode --dir "+c.home+"-2 start --join TOKEN", "move it away")
	c.says(1, "no node is running in "+c.home+"; the last one ended with an error",
		"belongs to another mesh already", "-> keep that node and join with a second one")
	if c = m.start("c"); strings.TrimSpace(c.must("kv", "get", "colour")) != "blue" {
		t.Error("the refused node lost its data")
	}
	c.kill()
	if said, _, _ := c.run("doctor"); !strings.Contains(said, "no node is running") || strings.Contains(said, "ended with an error") {
		t.Errorf("after a start that went well, doctor says:\n%s", said)
	}
}

// TestJoinWithUnreachableMembers checks that a node reports the addresses it tries and the likely
// causes, and joins once a member is up.
func TestJoinWithUnreachableMembers(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--announce", "127.0.0.1:1")
	port, err := os.ReadFile(filepath.Join(a.home, "mesh", "port"))
	if err != nil {
		t.Fatal(err)
	}
	token := a.invite()
	a.interrupt()
	b := m.launch("", "b", "--listen", "/ip4/127.0.0.1/tcp/0", "--join", token)
	b.tells("no member has admitted this node yet", "127.0.0.1:1, 127.0.0.1:"+strings.TrimSpace(string(port)), "firewall", "--announce")
	b.interrupt()
	b.tells("before a member admitted it; start it again with --join")
	b = m.launch("", "b", "--listen", "/ip4/127.0.0.1/tcp/0", "--join", token)
	a = m.start("a")
	m.meets(a, b.answers())
}

// TestAnnounceRefuses checks that undialable addresses are rejected with a valid example.
func TestAnnounceRefuses(t *testing.T) {
	m := newMachine(t)
	for _, wrong := range []string{"203.0.113.7", "0.0.0.0:4001", "/ip4/203.0.113.7/udp/4001"} {
		out, err := exec.Command(m.bin, "--dir", m.dir, "start", "--announce", wrong).CombinedOutput()
		if err == nil {
			t.Errorf("--announce %s was accepted", wrong)
		}
		mentions(t, string(out), "--announce: ", wrong, "like 203.0.113.7:4001")
	}
}

// TestBothHaveMoved checks that two nodes that both changed address report each other as away, and
// explain how to reconnect.
func TestBothHaveMoved(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	a.interrupt()
	b.interrupt()
	for _, p := range []*process{a, b} { // make them choose new ports
		if err := os.Remove(filepath.Join(p.home, "mesh", "port")); err != nil {
			t.Fatal(err)
		}
	}
	a, b = m.start("a"), m.start("b")
	for _, p := range []*process{a, b} {
		out, hint, _ := p.run("peer", "ls")
		mentions(t, out, "away (seen ")
		mentions(t, hint, "they have moved", "peer add ADDRESS")
		var peers []struct {
			State    string    `json:"state"`
			LastSeen time.Time `json:"last_seen"`
		}
		if p.json(&peers, "peer", "ls"); len(peers) != 2 || peers[1].State != "away" || peers[1].LastSeen.IsZero() {
			t.Errorf("node %s lists %+v", p.name, peers)
		}
	}
	var status struct {
		Addrs []string `json:"addrs"`
	}
	b.json(&status, "status")
	mentions(t, a.must("peer", "add", status.Addrs[0]), "reached 1 member")
	m.meets(a, b)
	_, said, code := a.run("peer", "add", "127.0.0.1:4001")
	if mentions(t, said, "it should look like /ip4/192.0.2.7/tcp/4001/p2p/"); code == 0 {
		t.Error("an address without an ID was accepted")
	}
}

// TestCopiedDirectory checks that two nodes with the same identity both report it, with a remedy.
func TestCopiedDirectory(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	b.interrupt()
	if err := os.CopyFS(filepath.Join(m.dir, "copy"), os.DirFS(b.home)); err != nil {
		t.Fatal(err)
	}
	b = m.start("b")
	c := m.start("copy")
	for p, other := range map[*process]string{b: "copy", c: "b"} {
		p.tells("runs with this node's identity", "meshnode --dir NEW start --join TOKEN")
		mentions(t, p.must("status"), "also used by the node \""+other+"\"")
		found, _, status := p.run("doctor")
		if mentions(t, found, "another node runs with this node's identity, \""+other+"\"", "stop the node that runs from the copied directory"); status != 1 {
			t.Errorf("doctor ends with status %d", status)
		}
	}
}
