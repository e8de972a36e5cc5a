//go:build e2e

package main_test

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// What a refused node's user reads, and what the user of the refusing node does.
const (
	adviceToOld     = "before 0.6.0; replace its binary, and start it with the same directory"
	adviceToCurrent = "update meshnode there"
)

// TestMeshRefusesOlderRelease has nodes of the newest release that may not share a mesh with this build.
func TestMeshRefusesOlderRelease(t *testing.T) {
	needs.Time(t, "it builds earlier releases")
	t.Parallel()
	t.Run("it joins", refuseOlderNewcomer)
	t.Run("it invites", refuseOlderInviter)
	t.Run("it returns", refuseOlderMember)
	t.Run("gossip", refuseOlderInGossip)
	t.Run("update together", updateOlderMeshTogether)
	t.Run("update in two rounds", updateOlderMeshInTwoRounds)
}

// stateOf returns the state in which a node sees another, or "".
func (p *process) stateOf(other *process) api.PeerState {
	p.t.Helper()
	var peers []api.Peer
	p.json(&peers, "peer", "ls")
	i := slices.IndexFunc(peers, func(peer api.Peer) bool { return peer.ID.String() == other.id() })
	if i < 0 {
		return ""
	}
	return peers[i].State
}

// countLogged counts the occurrences of a text in a node's log.
func (p *process) countLogged(text string) int {
	p.t.Helper()
	log, err := os.ReadFile(p.log)
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.Count(string(log), text)
}

// wantFailedJoin starts a node that must exit with a text.
func (m *machine) wantFailedJoin(name, token, text string) *process {
	m.t.Helper()
	p := m.launch("", name, onLoopback, "--join", token)
	select {
	case <-p.exited:
	case <-time.After(waitTimeout):
		m.t.Fatalf("node %s keeps running", name)
	}
	if p.cmd.ProcessState.Success() || p.countLogged(text) == 0 {
		m.t.Fatalf("node %s ended with %s, want a failure and %q", name, p.cmd.ProcessState, text)
	}
	return p
}

func refuseOlderNewcomer(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	token, current := a.invite(), m.bin
	m.bin = earlierBinary(t, refused)
	old := m.wantFailedJoin("old", token, adviceToOld)
	a.shows("older (update it)", "peer", "ls")
	a.shows(adviceToCurrent, "doctor")

	m.bin = current
	m.meets(a, m.startUpdated(old, "--join", token))
	if out, _, _ := a.run("doctor"); strings.Contains(out, "denied admission") {
		t.Errorf("after the update, doctor says:\n%s", out)
	}
}

// TestUpgradedMeshRefusesLatestRelease has a newcomer that could not reach the voters.
func TestUpgradedMeshRefusesLatestRelease(t *testing.T) {
	needs.Time(t, "it builds an earlier release")
	m := newMachine(t)
	a := m.start("a")
	a.must("kv", "put", "k", "v")
	token, current := a.invite(), m.bin
	m.bin = earlierBinary(t, latest)
	old := m.wantFailedJoin("old", token, "update meshnode on it, and join again with the same token")

	m.bin = current
	updated := m.startUpdated(old, "--join", token)
	m.meets(a, updated)
	wantText(t, "the key", strings.TrimSpace(updated.must("kv", "get", "k")), "v")
}

func refuseOlderInviter(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, refused)
	old := m.start("old")
	token := old.invite()
	m.bin = current
	m.wantFailedJoin("a", token, "before 0.6.0, which cannot share a mesh with this one: update it there")

	old = m.update(old)
	m.meets(old, m.start("a", "--join", token))
}

func refuseOlderMember(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, refused)
	nodes := m.startMesh("a", "old")
	nodes[1].interrupt()
	m.bin = current
	a := m.update(nodes[0])
	began := time.Now()
	old := m.start("old") // with the binary that it had

	a.shows("older (update it)", "peer", "ls")
	a.shows(adviceToCurrent, "doctor")
	old.shows(adviceToOld, "doctor")
	eventually(t, "the old node is refused several times", func() bool { return old.countLogged(adviceToOld) >= 6 })
	if took := time.Since(began); took < time.Second || a.countLogged(adviceToCurrent) != 1 {
		t.Errorf("six refusals took %v, and node a has logged %d of them", took, a.countLogged(adviceToCurrent))
	}
	m.meets(a)
	m.meets(a, m.update(old))
}

// refuseOlderInGossip joins a mesh in which a node of the latest release still admits the old one.
func refuseOlderInGossip(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, latest)
	between := m.start("between", "--allow-exec")
	token := between.invite() // it does not name the old node
	m.bin = earlierBinary(t, refused)
	old := m.start("old", "--allow-exec", "--join", between.invite())
	m.meets(between, old)

	m.bin = current
	a := m.start("a", "--allow-exec", "--join", token)
	isOlder := func() bool {
		state := a.stateOf(old)
		if state == api.Alive || state == api.Suspect {
			t.Fatalf("the old node is %s", state)
		}
		return state == api.Older
	}
	eventually(t, "node a lists the old node as older", isOlder)
	eventually(t, "node a meets the other", func() bool { return a.stateOf(between) == api.Alive })
	var status api.Status
	a.json(&status, "status")
	if status.Peers != 1 {
		t.Errorf("node a counts %d other live members", status.Peers)
	}

	// The node between still gives the old one a part in jobs, so they may wait for its update.
	var jobs []string
	for range 6 {
		jobs = append(jobs, strings.TrimSpace(a.must("submit", "--", "echo done")))
		if !isOlder() {
			t.Errorf("the old node is %q", a.stateOf(old))
		}
	}
	m.meets(a, between, m.update(old))
	for _, job := range jobs {
		a.must("job", "wait", job)
		if got := a.must("job", "result", job); got != "done\n" {
			t.Errorf("job %s gives %q", job, got)
		}
	}
}

// startOlderMesh starts four nodes of an unsupported release, with files, keys, a running script and one that
// waits for it. check lets the scripts end, and looks for all of that on the given nodes.
func startOlderMesh(m *machine) (nodes []*process, check func(nodes []*process)) {
	t := m.t
	m.bin = earlierBinary(t, refused)
	nodes = m.startMesh("a", "b", "c", "d")
	w := &ledger{t: t, files: map[string]*outcome{}, keys: map[string]*outcome{}}
	for i, p := range nodes {
		writer{w, p}.seed("/" + p.name)
		writer{w, nodes[(i+1)%len(nodes)]}.change("/" + p.name)
	}
	input, text := largeInput(t)
	added := strings.TrimSpace(nodes[1].must("add", input))
	command, starts, finish := gatedCommand(t)
	running := strings.TrimSpace(nodes[0].must("submit", "--", command))
	waiting := strings.TrimSpace(nodes[0].must("submit", "--after", running, "--", "echo followed"))
	eventually(t, "the script starts", func() bool { return starts() == 1 })

	return nodes, func(nodes []*process) {
		m.meets(nodes...)
		finish()
		for _, p := range nodes {
			p.must("job", "wait", waiting)
			p.must("gc", "--all")
		}
		w.await(nodes)
		for _, p := range nodes {
			if got := p.must("job", "result", running) + p.must("job", "result", waiting); got != "done {}\nfollowed\n" {
				t.Errorf("node %s has the results %q", p.name, got)
			}
			if got := p.must("cat", added); got != text {
				t.Errorf("node %s reads %d bytes of %d", p.name, len(got), len(text))
			}
		}
	}
}

// updateOlderMeshTogether stops all nodes before it starts the first with this build, as the manual advises.
func updateOlderMeshTogether(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	nodes, check := startOlderMesh(m)
	for _, p := range nodes {
		p.interrupt()
	}
	m.bin = current
	for i, p := range nodes {
		nodes[i] = m.startUpdated(p)
	}
	check(nodes)

	nodes[0].interrupt()
	nodes[0].wantRefusedBy(earlierBinary(t, refused))
}

// updateOlderMeshInTwoRounds takes the manual's other way, on which the mesh keeps running.
func updateOlderMeshInTwoRounds(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	nodes, check := startOlderMesh(m)
	for _, bin := range []string{earlierBinary(t, latest), current} {
		m.bin = bin
		for i, p := range nodes {
			nodes[i] = m.update(p)
			m.meets(nodes...)
		}
	}
	check(nodes)
}

// wantRefusedBy checks that a release with an earlier store format does not start in a stopped node's directory.
func (p *process) wantRefusedBy(bin string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, bin, "--dir", p.home, "start", onLoopback).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "a later release of meshnode has written it") {
		p.t.Fatalf("the release did not refuse the store of node %s: %v\n%s", p.name, err, out)
	}
}
