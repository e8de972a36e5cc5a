package region

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

func TestClientsAreBounded(t *testing.T) {
	d := NewDirectory("home", nil)
	b := &Bridge{dir: d, clients: map[peer.ID]time.Time{}}
	now := time.Now()
	name := func(i int) peer.ID { return peer.ID(fmt.Sprint("p", i)) }
	for i := range maxClients + 2 {
		d.SetRegion(name(i), "attic")
	}
	for i := range maxClients {
		if !b.admitClient(name(i), now) {
			t.Fatalf("client %d of %d was refused", i, maxClients)
		}
	}
	if b.admitClient(name(maxClients), now) {
		t.Error("a client beyond the limit was admitted")
	}
	if !b.admitClient(name(0), now) || !b.inUse(name(0)) || b.inUse(name(maxClients)) {
		t.Error("an existing client lost its slot, or a refused one has a slot")
	}
	if d.SetRegion("mate", "home"); !b.admitClient("mate", now) {
		t.Error("a member of this region is turned away")
	}
	now = now.Add(clientTTL + time.Second)
	if !b.admitClient(name(maxClients), now) || b.inUse(name(0)) {
		t.Error("an expired slot was kept")
	}
}

func TestBackoffGrows(t *testing.T) {
	now := time.Now()
	var r retryPause
	for want := fullBackoff.First; want <= fullBackoff.Max; want *= 2 {
		r = r.next(now)
		if wait := r.until.Sub(now); wait < want/2 || wait > want {
			t.Errorf("backoff is %s, want %s", wait, want)
		}
	}
	if r = r.next(now); r.delay != fullBackoff.Max {
		t.Errorf("the longest backoff is %s", r.delay)
	}
}

func TestMemberCountIsAnnouncedOnceStable(t *testing.T) {
	var p memberCount
	now := time.Now()
	for i, c := range []struct {
		count int
		after time.Duration
		want  bool
	}{
		{1, 0, false}, {1, countSettleTime, true}, {1, countSettleTime, false}, {2, countSettleTime, false},
		{3, countSettleTime, false}, {3, countSettleTime, true}, {3, time.Hour, false},
	} {
		now = now.Add(c.after)
		if got := p.settled(c.count, now); got != c.want {
			t.Errorf("step %d with a count of %d: settled is %t", i, c.count, got)
		}
	}
}

func TestUnknownRegionsAreForwardedFirst(t *testing.T) {
	var all, known []summary
	for i := range 3 * maxForwarded {
		s := summary{Region: fmt.Sprint("region-", i)}
		if all = append(all, s); i >= maxForwarded {
			known = append(known, s)
		}
	}
	resp := pickSummaries(all, known)
	if len(resp) != maxForwarded || slices.ContainsFunc(resp, func(s summary) bool {
		return slices.ContainsFunc(known, func(k summary) bool { return k.Region == s.Region })
	}) {
		t.Errorf("%d summaries were picked: %v", len(resp), resp)
	}
}

// checkUpdateBounds checks that an update from another region cannot exceed any bound.
func checkUpdateBounds(t *testing.T, b []byte) {
	var q regionRequest
	if protocol.DecodeMessageInto(b, &q) != nil || q.Update == nil || !q.Update.bounded() {
		return
	}
	d := NewDirectory("home", nil)
	for range 3 {
		for _, s := range append(q.Update.Others, q.Update.Own) {
			d.applySummary(&s, time.Now())
		}
	}
	if len(d.Names()) > protocol.MaxRegions {
		t.Fatalf("%d regions", len(d.Names()))
	}
	for _, name := range d.Names() {
		if n := len(d.contacts(name)); n > maxContacts {
			t.Fatalf("%d ways into one region", n)
		}
	}
	if !(&regionUpdate{Own: q.Update.Own, Others: d.summaries(time.Now())}).bounded() {
		t.Fatal("the forwarded update exceeds its bounds")
	}
}

func FuzzUpdate(f *testing.F) {
	p := meshtest.NewID(f)
	s := summary{Region: "attic", Members: 2, Slots: 4, Free: 1, Contacts: []regionContact{{Peer: p, Addrs: [][]byte{{4, 127, 0, 0, 1, 6, 0, 1}}}}}
	f.Add(protocol.Encode(regionRequest{Update: &regionUpdate{Own: s, Others: []summary{s}}}))
	f.Add(protocol.Encode(regionResponse{Members: &membersResponse{Digest: 7, Members: []memberInfo{{Peer: p, State: view.StateAlive, Chain: []byte{1}}}}}))
	f.Fuzz(checkUpdateBounds)
}
