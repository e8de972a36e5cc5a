package checkup

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// wantFinding checks that a finding of the given level contains text and hint.
func wantFinding(t *testing.T, got []Finding, level Level, text, hint string) {
	t.Helper()
	for _, f := range got {
		if f.Level == level && strings.Contains(f.Text, text) && strings.Contains(f.Hint, hint) {
			return
		}
	}
	t.Errorf("no %s finding with %q and %q in\n%s", level, text, hint, list(got))
}

// wantWorst checks that the most severe finding has the given level.
func wantWorst(t *testing.T, got []Finding, level Level) {
	t.Helper()
	rank := map[Level]int{OK: 0, Warn: 1, Bad: 2}
	high := OK
	for _, f := range got {
		if rank[f.Level] > rank[high] {
			high = f.Level
		}
		if f.Check == "" || f.Text == "" || f.Level == OK && f.Hint != "" {
			t.Errorf("malformed: %+v", f)
		}
	}
	if high != level {
		t.Errorf("the worst is %s, not %s, of\n%s", high, level, list(got))
	}
}

func list(all []Finding) string {
	var b strings.Builder
	for _, f := range all {
		fmt.Fprintf(&b, "%s %s: %s -> %s\n", f.Level, f.Check, f.Text, f.Hint)
	}
	return b.String()
}

func failed(cause dial.Cause, addr string, err error) *dial.Failure {
	return &dial.Failure{Cause: cause, Addr: addr, At: noon, Err: err}
}

func alive(name string) mesh.Contact {
	return mesh.Contact{ID: peer.ID(name), Name: name, State: view.StateAlive, Since: noon.Add(-time.Hour), Connected: true, Version: "v1"}
}

func dead(name string, f *dial.Failure) mesh.Contact {
	return mesh.Contact{ID: peer.ID(name), Name: name, State: view.StateDead, Since: noon.Add(-3 * time.Minute), Failure: f}
}

func TestPeers(t *testing.T) {
	refusal := failed(dial.CauseRefused, "10.0.0.1:5", syscall.ECONNREFUSED)
	silent := failed(dial.CauseSilent, "10.0.0.1:5", nil)
	suspect := dead("s", silent)
	suspect.State = view.StateSuspect
	apart := alive("far")
	apart.Connected, apart.Failure = false, silent
	oneWay := alive("behind")
	oneWay.Failure = silent
	back := alive("back") // was dead, and dialed this node on its return
	back.Failure, back.Since = refusal, noon.Add(time.Second)
	left := dead("l", refusal)
	left.State = view.StateLeft
	unseen := mesh.Contact{ID: "unseen", Failure: refusal}
	for name, c := range map[string]struct {
		contacts          []mesh.Contact
		newcomer          bool
		worst             Level
		level             Level
		text, hint        string
		forbidden, second string
	}{
		"healthy":    {contacts: []mesh.Contact{alive("a"), alive("b")}, worst: OK, level: OK, text: "2 other members alive and reachable"},
		"no members": {worst: Warn, level: Warn, text: "alone in its mesh", hint: "with: meshnode invite"},
		"newcomer": {
			contacts: []mesh.Contact{unseen}, newcomer: true, worst: Bad, level: Bad, text: "has not been admitted", second: "nothing listens at 10.0.0.1:5",
		},
		"the only one": {
			contacts: []mesh.Contact{dead("kitchen", refusal)}, worst: Bad, level: Warn, text: "kitchen (" + peer.ID("kitchen").String()[2:] +
				") has been dead for 3 minutes: nothing listens at 10.0.0.1:5", hint: "(meshnode start)", second: "the only other member cannot",
		},
		"closed laptops": {
			contacts: []mesh.Contact{{ID: "a", State: view.StateDead, Visits: true}, {ID: "b", Visits: true}}, worst: OK, level: OK,
			text: "2 portable and away",
		},
		"some dead": {
			contacts: []mesh.Contact{alive("a"), dead("d", silent)}, worst: Warn, level: Warn, text: "10.0.0.1:5 does not answer", hint: "tcp port 5",
		},
		"suspect": {contacts: []mesh.Contact{alive("a"), suspect}, worst: Warn, level: Warn, text: "has been suspect"},
		"apart": {
			contacts: []mesh.Contact{alive("a"), apart}, worst: Warn, level: Warn, text: "is alive, but cannot be reached from this node",
		},
		"one way":   {contacts: []mesh.Contact{oneWay}, worst: Warn, level: Warn, text: "can reach this node, but cannot be reached"},
		"came back": {contacts: []mesh.Contact{back}, worst: OK, level: OK, text: "1 other member alive"},
		"left":      {contacts: []mesh.Contact{alive("a"), left}, worst: OK, level: OK, text: "; 1 left"},
		"all left":  {contacts: []mesh.Contact{left}, worst: Warn, level: Warn, text: "1 other member left"},
		"not seen, with another member": {
			contacts: []mesh.Contact{alive("a"), unseen}, worst: OK, level: OK,
			text: "1 not seen since this node started: " + memberLabel(unseen.Name, unseen.ID),
		},
		"not seen, alone": {
			contacts: []mesh.Contact{unseen, dead("d", nil)}, worst: Bad, level: Warn,
			text: "has not been seen since this node started: nothing listens", second: "none of the 2",
		},
	} {
		got := peers(mesh.Health{Contacts: c.contacts, Newcomer: c.newcomer}, noon)
		t.Run(name, func(t *testing.T) {
			wantWorst(t, got, c.worst)
			wantFinding(t, got, c.level, c.text, c.hint)
			if !strings.Contains(list(got), c.second) {
				t.Errorf("no %q in\n%s", c.second, list(got))
			}
		})
	}
}

func TestManyDeadAreNotListed(t *testing.T) {
	var all []mesh.Contact
	for i := range 3 * maxNamed {
		all = append(all, dead(fmt.Sprint(i), nil))
	}
	got := peers(mesh.Health{Contacts: all}, noon)
	if len(got) != 1+maxNamed+1 {
		t.Errorf("%d lines", len(got))
	}
	wantFinding(t, got, Warn, fmt.Sprintf("and %d more", 2*maxNamed), "peer ls")
}

func TestWhy(t *testing.T) {
	away := func(reason error) *dial.Failure {
		return failed(dial.CauseTurnedAway, "", fmt.Errorf("dial: %w", &auth.RefusedError{By: "x", Reason: reason, Text: "its reason"}))
	}
	for name, c := range map[string]struct {
		f          *dial.Failure
		text, hint string
	}{
		"none":         {nil, "no dial has failed yet", "meshnode doctor"},
		"refused":      {failed(dial.CauseRefused, "h:1", nil), "nothing listens at h:1", "meshnode start"},
		"silent":       {failed(dial.CauseSilent, "h:1", nil), "h:1 does not answer", "firewall"},
		"stalled":      {failed(dial.CauseStalled, "h:1", nil), "stalls on large packets", "MTU"},
		"no relay":     {failed(dial.CauseNoRelay, "h:1", nil), "no member that both ends can reach", "forward a port"},
		"proxy":        {failed(dial.CauseProxy, "h:1", nil), "through the proxy", "HTTPS_PROXY"},
		"rejected":     {failed(dial.CauseRejected, "h:1", &auth.RejectedError{Reason: protocol.ErrRemoved}), "does not admit it", "new token"},
		"no route":     {failed(dial.CauseNoRoute, "h:1", nil), "no route to h:1", "network"},
		"out of date":  {failed(dial.CauseOutOfDate, "h:1", nil), "this machine's clock", "compare the clocks"},
		"other node":   {failed(dial.CauseOtherNode, "h:1", nil), "another node answers at h:1", "new address"},
		"stranger":     {failed(dial.CauseStranger, "h:1", nil), "other than meshnode answers at h:1", "--listen"},
		"no address":   {failed(dial.CauseNoAddress, "", nil), "its address is unknown", "--join"},
		"other":        {failed(dial.CauseOther, "", errors.New("odd\nand more")), "odd", ""},
		"spent":        {away(auth.ErrSpent), "refuses this node: its reason", "a token admits one node"},
		"full":         {away(auth.ErrFull), "its reason", "second mesh"},
		"older":        {away(auth.ErrOlder), "earlier release", "update meshnode there"},
		"expired":      {away(protocol.ErrExpired), "its reason", "clocks"},
		"other mesh":   {away(protocol.ErrWrongMesh), "its reason", "--dir"},
		"not a member": {away(protocol.ErrNotMember), "its reason", "does not accept"},
	} {
		text, hint := Why(c.f)
		if !strings.Contains(text, c.text) || !strings.Contains(hint, c.hint) || strings.Contains(text, "\n") {
			t.Errorf("%s: %q -> %q", name, text, hint)
		}
	}
	got := peers(mesh.Health{Contacts: []mesh.Contact{{ID: "x", Name: "x", State: view.StateDead, Failure: away(auth.ErrSpent)}}}, noon)
	wantFinding(t, got, Bad, "cannot be joined: it refuses this node", "new token")
	old := failed(dial.CauseRefused, "h:1", nil)
	old.At = noon.Add(-time.Hour)
	got = peers(mesh.Health{Contacts: []mesh.Contact{{ID: "x", Name: "x", State: view.StateDead, Since: noon.Add(-time.Minute), Failure: old}}}, noon)
	wantFinding(t, got, Warn, "no dial has failed yet", "it may be hung")
}

func TestPort(t *testing.T) {
	apart := alive("far")
	apart.Connected, apart.Failure = false, failed(dial.CauseSilent, "10.0.0.1:5", nil)
	any := []string{"0.0.0.0:4001"}
	for name, c := range map[string]struct {
		h          mesh.Health
		reach      Reach
		level      Level
		text, hint string
	}{
		"lost":          {mesh.Health{Wanted: []string{"x", "y"}, Listen: any}, ReachUnknown, Bad, "listens on only 1 of 2 addresses", "--listen"},
		"none":          {mesh.Health{Wanted: []string{"x"}}, ReachUnknown, Bad, "0 of 1 addresses: none", "--listen"},
		"loopback":      {mesh.Health{Listen: []string{"127.0.0.1:4001", "[::1]:4001"}}, ReachUnknown, Warn, "only on loopback", "/ip4/0.0.0.0/tcp/4001"},
		"reached":       {mesh.Health{Listen: any, Accepted: 3}, ReachUnknown, OK, "3 connections accepted", ""},
		"joined others": {mesh.Health{Listen: any, Contacts: []mesh.Contact{alive("a")}}, ReachUnknown, OK, "the firewall is untested", ""},
		"blocked": {
			mesh.Health{Listen: any, Contacts: []mesh.Contact{alive("a"), apart}}, ReachUnknown, Warn, "a firewall may block its port", "tcp port 4001",
		},
		"alone":   {mesh.Health{Listen: any}, ReachUnknown, OK, "listens on 0.0.0.0:4001", ""},
		"public":  {mesh.Health{Listen: any}, ReachPublic, OK, "others can reach it", ""},
		"private": {mesh.Health{Listen: any, Accepted: 1}, ReachPrivate, Warn, "other members cannot connect", "forward"},
	} {
		t.Run(name, func(t *testing.T) {
			got := port(c.h, c.reach)
			wantWorst(t, got, c.level)
			wantFinding(t, got, c.level, c.text, c.hint)
		})
	}
}

func TestAdmissionAndTiming(t *testing.T) {
	h := mesh.Health{Strays: []mesh.RejectedPeer{
		{ID: "old", At: noon.Add(-2 * rejectionWindow), Err: auth.ErrSpent},
		{ID: "new", At: noon.Add(-5 * time.Minute), Err: auth.ErrSpent},
	}}
	got := admission(h, noon)
	if len(got) != 1 {
		t.Errorf("%s", list(got))
	}
	wantFinding(t, got, Warn, "5 minutes ago", "meshnode invite")
	h.Strays[1].Err = auth.ErrOlder
	wantFinding(t, admission(h, noon), Warn, "a release before 0.6.0", "update meshnode there")

	well, ill := alive("a"), dead("d", nil)
	for name, c := range map[string]struct {
		h    mesh.Health
		want int
	}{
		"in time":         {mesh.Health{Score: slowScore - 1, Contacts: []mesh.Contact{well}}, 0},
		"late":            {mesh.Health{Score: slowScore, Contacts: []mesh.Contact{well}}, 1},
		"another is dead": {mesh.Health{Score: 7, Contacts: []mesh.Contact{well, ill}}, 0},
		"alone":           {mesh.Health{Score: 7}, 0},
	} {
		if got := timing(c.h); len(got) != c.want {
			t.Errorf("%s: %s", name, list(got))
		}
	}
}

// TestLinksAreNamed checks that a relayed member is no problem, although it cannot be dialed.
func TestLinksAreNamed(t *testing.T) {
	relayed := api.Link{Kind: api.LinkRelayed, Relays: []peer.ID{"s"}}
	h := mesh.Health{
		Contacts: []mesh.Contact{
			{ID: "s", Name: "server", State: view.StateAlive, Connected: true},
			{ID: "l", Name: "lab", State: view.StateAlive, Connected: true, Link: relayed, Failure: failed(dial.CauseNoRoute, "h:1", nil)},
		},
		Links: []mesh.PeerLink{{Peer: "l", Link: relayed}, {Peer: "s", Kind: api.LinkProxied, Proxy: "p:3128"}},
	}
	wantWorst(t, append(peers(h, noon), links(h)...), OK)
	wantFinding(t, links(h), OK, "is relayed through server", "")
	wantFinding(t, links(h), OK, "through the proxy p:3128", "")
}

func TestUnreachedRegionIsAWarning(t *testing.T) {
	h := mesh.Health{Region: "home", Unreached: map[string]mesh.Contact{"lab": {Failure: &dial.Failure{Cause: dial.CauseNoRelay}}}}
	found := regions(h)
	if len(found) != 1 || found[0].Level != Warn || !strings.Contains(found[0].Text, "region lab") || !strings.Contains(found[0].Text, "both ends") {
		t.Errorf("found %+v", found)
	}
}
