//go:build e2e

package main_test

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// reach is the reachability section of the status output.
type reach struct {
	State   string   `json:"state"`
	Relays  []string `json:"relays"`
	Relayed []string `json:"relayed"`
	Direct  int      `json:"direct"`
	Serving bool     `json:"serving"`
	Open    []string `json:"open"`
	Mapped  []string `json:"mapped"`
}

func (p *process) reach() reach {
	p.t.Helper()
	var s struct {
		Reachability reach `json:"reachability"`
	}
	p.json(&s, "status")
	return s.Reachability
}

// behindTwoNATs starts a public member and two members behind separate NATs that use the same
// private network.
func behindTwoNATs(t *testing.T, ports string) (m *machine, a, b, c *process) {
	l := newLAN(t)
	l.host("middle", "45.10.1.1/16") // public addresses, confined to these namespaces
	l.behind("a", "ra", "45.10.2.1/16", "192.168.1.2/24", ports)
	l.behind("c", "rc", "45.10.3.1/16", "192.168.1.3/24", ports)
	m = newMachine(t)
	b = m.startIn(l.space("middle"), "middle")
	a = m.startIn(l.space("a"), "a", "--join", b.invite())
	c = m.startIn(l.space("c"), "c", "--join", b.invite())
	m.meets(a, b, c)
	return m, a, b, c
}

// TestNATsBetweenTwoNodes checks that two nodes behind NATs that defeat hole punching work together
// through a relay.
func TestNATsBetweenTwoNodes(t *testing.T) {
	m, a, b, c := behindTwoNATs(t, "random")
	eventually(t, "both know that they are behind a NAT, and have a relay", func() bool {
		return a.reach().State == "private" && c.reach().State == "private" && len(a.reach().Relays) == 1 && len(c.reach().Relays) == 1
	})
	if r := b.reach(); r.State != "public" || !r.Serving {
		t.Errorf("the member in the middle: %+v", r)
	}
	eventually(t, "they are connected, through the relay", func() bool {
		return len(a.reach().Relayed) == 1 && a.reach().Relayed[0] == c.id()
	})
	workAcross(t, m, a, c)
	if r := a.reach(); r.Direct != 1 || len(r.Relayed) != 1 {
		t.Errorf("it went another way: %+v", r)
	}
}

// workAcross submits jobs at a until c has run some of their tasks. Other nodes may finish such a
// short job before c bids.
func workAcross(t *testing.T, m *machine, a, c *process) {
	t.Helper()
	split := 64 << 10
	eventually(t, "the other node does tasks", func() bool {
		split++ // a new split size makes a new job
		return countAcross(t, m, a, c, split) > 0
	})
}

// countAcross runs a job from a, reads its result at c, and returns how many tasks c did.
func countAcross(t *testing.T, m *machine, a, c *process, split int) int {
	t.Helper()
	corpus := filepath.Join(m.dir, "corpus"+strconv.Itoa(split))
	want := countNatively(t, writeCorpus(t, corpus, corpusSeed, 1<<20))
	job := strings.TrimSpace(a.must("run", "--map", mapModule, "--reduce", reduceModule, "--combine", reduceModule,
		"--split", strconv.Itoa(split), "--in", corpus, "--name", "words", "--detach"))
	a.must("job", "wait", job)
	var s jobStatus
	a.json(&s, "job", "status", job)
	if s.State != "final" {
		t.Errorf("the job is %s", s.State)
	}
	if got := c.must("job", "result", job); got != want {
		t.Errorf("the result, read at the other node, differs from a sequential count: %s", firstDifference(got, want))
	}
	return s.Workers[c.id()]
}
