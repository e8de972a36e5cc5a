//go:build e2e

package mesh

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// growIn starts n nodes in a region. The inviter may be in another region.
func growIn(t *testing.T, inviter *testNode, region string, n int) []*testNode {
	t.Helper()
	var nodes []*testNode
	for range n {
		cfg := joining(t, inviter)
		cfg.Region = region
		nodes = append(nodes, start(t, cfg))
	}
	awaitAlive(t, n, nodes...)
	return nodes
}

func TestRegionsShareMembershipButNotLiveness(t *testing.T) {
	simulate(t, func(t *testing.T) {
		home := grow(t, 3)
		// The first node of the new region meets only members of the other.
		attic := growIn(t, home[1], "attic", 3)
		awaitRegion(t, "attic", 3, home...)
		awaitRegion(t, protocol.DefaultRegion, 3, attic...)
		awaitAlive(t, 3, append(home, attic...)...)
		for _, pair := range [][2][]*testNode{{home, attic}, {attic, home}} {
			for _, from := range pair[0] {
				members, err := from.FetchRegion(context.Background(), pair[1][0].Region())
				if err != nil {
					t.Fatal(err)
				}
				if len(members) != 3 || !slices.ContainsFunc(members, func(m view.Member) bool { return m.ID == pair[1][2].ID() }) {
					t.Fatalf("%s fetched %+v", from.Region(), members)
				}
				for _, to := range pair[1] {
					if from.RegionOf(to.ID()) != to.Region() || !from.IsMember(to.ID()) {
						t.Errorf("%s does not know who %s is", from.ID(), to.ID())
					}
				}
			}
		}
	})
}

func TestWatchedRegionReportsDeath(t *testing.T) {
	simulate(t, func(t *testing.T) {
		home := grow(t, 2)
		attic := growIn(t, home[0], "attic", 3)
		awaitRegion(t, "attic", 3, home[1])
		foreign := func() int {
			members, _ := home[1].WatchRegion("attic")
			return len(members)
		}
		meshtest.Await(t, "the members of the watched region", func() bool { return foreign() == 3 })
		attic[0].Kill()
		end := time.After(meshtest.Timeout)
		for foreign() != 2 {
			select {
			case <-home[1].Changed():
			case <-time.After(time.Second): // the change may have preceded the call of Changed
			case <-end:
				t.Fatal("a death in a watched region was not reported")
			}
		}
		awaitRegion(t, "attic", 2, home...)
	})
}

func TestNewcomerFindsItsRegionThroughAnother(t *testing.T) {
	simulate(t, func(t *testing.T) {
		home := grow(t, 2)
		attic := growIn(t, home[0], "attic", 2)
		awaitRegion(t, "attic", 2, home[1])
		cfg := joining(t, home[1]) // this token names only members of the inviter's region
		cfg.Region = "attic"
		third := start(t, cfg)
		awaitAlive(t, 3, append(attic, third)...)
	})
}

func TestJoinerTakesTheInvitersRegionAndKeepsIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Region = "attic"
		founder := start(t, cfg)
		cfg = joining(t, founder)
		joiner := start(t, cfg)
		awaitAlive(t, 2, founder, joiner)
		if err := joiner.Close(); err != nil {
			t.Fatal(err)
		}
		cfg.Join = ""
		again := start(t, cfg)
		awaitAlive(t, 2, founder, again)
		if again.Region() != "attic" {
			t.Fatalf("it is in %s", again.Region())
		}
	})
}

func TestFullRegionRefusesWithHint(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.RegionLimit = 2
		founder := start(t, cfg)
		second := joining(t, founder)
		second.RegionLimit = 2
		start(t, second)
		awaitAlive(t, 2, founder)
		third := joining(t, founder)
		third.RegionLimit = 2
		refused := launch(t, third)
		err := <-refused.err
		if !errors.Is(err, auth.ErrFull) || !strings.Contains(err.Error(), "--region") {
			t.Fatalf("a third node in a region of two: %v", err)
		}
		other := joining(t, founder)
		other.Region = "annex"
		annex := start(t, other)
		awaitRegion(t, protocol.DefaultRegion, 2, annex)
	})
}

func TestNodeThatMovesLeavesItsRegion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		home := grow(t, 3)
		attic := growIn(t, home[0], "attic", 1)
		dir := home[2].cfg.Dir
		if err := home[2].Close(); err != nil {
			t.Fatal(err)
		}
		cfg := configIn(t, dir)
		cfg.Region = "attic"
		moved := start(t, cfg)
		awaitAlive(t, 2, moved, attic[0])
		awaitAlive(t, 2, home[0], home[1])
		awaitRegion(t, "attic", 2, home[0], home[1])
	})
}

// TestRemoteContactsAreNotDialed checks that a report about a member's region prevents dials until
// the member or its region says otherwise.
func TestRemoteContactsAreNotDialed(t *testing.T) {
	book, err := dial.LoadBook(datadir.Dir(t.TempDir()), "self")
	if err != nil {
		t.Fatal(err)
	}
	m := &Mesh{id: &auth.Identity{Region: "home"}, regions: region.NewDirectory("home", nil), book: book}
	addrs := []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.1/tcp/1")}
	m.book.AddHint("p", addrs, time.Now())
	if m.isRemote("p") {
		t.Error("a member of unknown region counts as remote")
	}
	m.book.SetRegion("p", "attic")
	if !m.isRemote("p") {
		t.Error("a contact of another region counts as local")
	}
	if m.regions.NoteContact("p", "home"); m.isRemote("p") {
		t.Error("a third party's report outweighs the member's own hello")
	}
	if m.regions.IsForeign("p") {
		t.Error("the directory kept a third party's report")
	}
}

// TestNodesThatChangeRegionMeet covers two nodes that each remember the other in the region that
// both have left, and so have no reason to dial it.
func TestNodesThatChangeRegionMeet(t *testing.T) {
	simulate(t, func(t *testing.T) {
		home := grow(t, 1)[0]
		var moved []*testNode
		for range 2 { // one at a time, so that they do not meet
			r := growIn(t, home, "attic", 1)[0]
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			moved = append(moved, r)
		}
		var back []*testNode
		for i, r := range moved {
			other := moved[1-i].ID()
			back = append(back, launch(t, configIn(t, r.cfg.Dir), func(m *Mesh) { m.regions.SetRegion(other, home.Region()) }))
		}
		awaitAlive(t, 2, back...)
	})
}
