package repair

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// labNode drives the Repair of one node with one group. A node is named by one character: a letter for a
// server, and a digit for a laptop.
type labNode struct {
	*Repair
	now  time.Time
	live string
}

func idsOf(names string) (ids []peer.ID) {
	for _, name := range names {
		ids = append(ids, peer.ID(name))
	}
	return ids
}

func newLabNode(self peer.ID, live string) *labNode {
	n := &labNode{Repair: NewRepair(repairEpoch, RepairConfig{Self: self}), now: repairEpoch}
	portables := rendezvous.Portables{"1": true, "2": true, "3": true, "4": true, "5": true}
	n.SetRanking(n.now, portables, portables)
	n.setLive(live)
	return n
}

func (n *labNode) setLive(names string) {
	var nodes []member.Node
	for _, id := range idsOf(names) {
		nodes = append(nodes, member.Node{ID: id, Capacity: 1})
	}
	n.live = names
	n.SetMembers(n.now, nodes)
}

// run surveys for an hour, in which no copy succeeds. It returns the number of surveys, and the highest target.
func (n *labNode) run(item Item, holders string) (surveys, target int) {
	isAbsent := func(id peer.ID) bool { return !strings.Contains(n.live, string(id)) }
	found := slices.DeleteFunc(idsOf(holders), isAbsent)
	for end := n.now.Add(time.Hour); n.now.Before(end); n.now = n.now.Add(time.Second) {
		for _, key := range slices.Concat(n.Next(n.now, RepairLastCopy, 1), n.Next(n.now, RepairRoutine, 1)) {
			s := Survey{Key: key, Items: []Item{item}, Holders: [][]peer.ID{found}}
			n.Observe(s)
			for _, p := range n.Plan(s) {
				target = max(target, p.Target)
			}
			n.Done(n.now, s)
			surveys++
		}
	}
	return surveys, target
}

// TestAbsentLaptopCountsOnlyForItsOwnCopies lets laptops 1 to 4 leave, and then laptop 5 arrive.
func TestAbsentLaptopCountsOnlyForItsOwnCopies(t *testing.T) {
	item := Item{Root: "piece", Owner: "file", Copies: 3, Primary: true, Ranked: true}
	group := RepairGroup{Key: rendezvous.SegmentKey(0), Want: protocol.MaxCopies}
	for name, c := range map[string]struct {
		holders, removed string
		restarts         bool // the server, at night
		target           int
	}{
		"the holders are absent":             {holders: "S12"},
		"others are removed":                 {holders: "S12", removed: "34"},
		"one holder is removed":              {holders: "S12", removed: "1", target: 2},
		"the holders are removed":            {holders: "S12", removed: "12", target: 2},
		"no laptop had room":                 {holders: "S", target: 2},
		"after a restart":                    {holders: "S12", restarts: true},
		"they are removed after the restart": {holders: "S12", removed: "12", restarts: true, target: 2},
	} {
		n := newLabNode("S", "S1234")
		n.Track(n.now, group)
		n.run(item, c.holders)
		n.setLive("S")
		if c.restarts {
			n = newLabNode("S", "S")
			n.Track(n.now, group)
			for _, id := range idsOf("1234") {
				n.SetAbsent(id, n.now.Add(-time.Hour))
			}
		}
		n.run(item, c.holders)

		n.EndGrace(n.now, func(id peer.ID) bool { return strings.Contains(c.removed, string(id)) })
		n.setLive("S5")
		if _, target := n.run(item, c.holders); target != c.target {
			t.Errorf("%s: the target is %d, want %d", name, target, c.target)
		}
	}
}

// TestFullServerIsLeftToTheAudit counts the surveys of a group in an hour in which server T takes no copy.
func TestFullServerIsLeftToTheAudit(t *testing.T) {
	for name, c := range map[string]struct {
		self          peer.ID
		live, holders string
		copies        int
	}{
		"one of two servers":     {self: "S", live: "ST12", holders: "S12", copies: 3},
		"a single copy":          {self: "1", live: "T12", holders: "1", copies: 1},
		"three copies elsewhere": {self: "1", live: "T123", holders: "123", copies: 3},
	} {
		for _, primary := range []bool{false, true} {
			n := newLabNode(c.self, c.live)
			key := "job"
			for slices.Index(n.ranking(key).holders(), "T") != 0 || n.firstOf(key, c.holders) != c.self {
				key += "+"
			}
			n.Track(n.now, RepairGroup{Key: key, Want: c.copies})
			item := Item{Root: "root", Copies: c.copies, Primary: primary, Ranked: primary}
			if _, target := n.run(item, c.holders); target == 0 {
				t.Errorf("%s: no copy is attempted", name)
			}
			if surveys, _ := n.run(item, c.holders); surveys > 0 {
				t.Errorf("%s: %d surveys in the second hour on a node that does not audit the group", name, surveys)
			}
		}
	}
}

// firstOf returns the one of some nodes that ranks first for a key.
func (n *labNode) firstOf(key, names string) peer.ID {
	return lists.Among(n.ranking(key).holders(), idsOf(names))[0]
}
