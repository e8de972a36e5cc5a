package entries

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/wire"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// fixedMesh has members that may do everything.
type fixedMesh struct{ host host.Host }

func (m fixedMesh) Key() crypto.PrivKey    { return m.host.Peerstore().PrivKey(m.host.ID()) }
func (m fixedMesh) Roles(peer.ID) []string { return []string{protocol.RoleSubmit, protocol.RoleStore} }
func (m fixedMesh) RolesAt(peer.ID, time.Time) []string {
	return []string{protocol.RoleSubmit, protocol.RoleStore}
}
func (m fixedMesh) Vouch(context.Context, peer.ID, []peer.ID) error { return nil }
func (m fixedMesh) Changed() <-chan struct{}                        { return nil }

// keeping is a node with entries; all buckets are to be kept by keeper.
func keeping(t *testing.T, keeper *peer.ID, lost func(*protocol.Entry)) (*Entries, host.Host) {
	t.Helper()
	return keepingAs(t, keeper, lost, (*Entries).Handle)
}

// keepingAs is keeping of a node that answers what handle has it answer.
func keepingAs(t *testing.T, keeper *peer.ID, lost func(*protocol.Entry), handle func(*Entries, *wire.Wire)) (*Entries, host.Host) {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics(), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	store, err := storage.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := wire.New(wire.Config{Host: h})
	e := New(Config{
		ID: h.ID(), Boot: 1, Mesh: fixedMesh{h}, Wire: w, Store: store.Entries(), Logger: slog.New(slog.DiscardHandler),
		Keepers: func() []peer.ID { return []peer.ID{*keeper} }, Clock: time.Now,
		Over: func() error { return nil }, MayWrite: func(protocol.Space) error { return nil }, Refused: func(string) {}, Lost: lost, Pinned: func(*protocol.Entry) {},
	})
	handle(e, w)
	w.Start()
	t.Cleanup(func() {
		w.Close()
		_ = h.Close()
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return e, h
}

// TestLosersAreTold: an entry lies only where others are to keep it now, and they have a
// later one that was written without knowing of it.
func TestLosersAreTold(t *testing.T) {
	var keeper peer.ID
	var lost []*protocol.Entry
	here, a := keeping(t, &keeper, func(e *protocol.Entry) { lost = append(lost, e) })
	there, b := keeping(t, &keeper, func(*protocol.Entry) { t.Error("the keeper tells of a loser that it cannot know") })
	keeper = b.ID()
	if err := a.Connect(t.Context(), peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}); err != nil {
		t.Fatal(err)
	}
	name := protocol.EntryName{Space: protocol.SpaceFiles, Key: "/file"}
	for i, e := range []*Entries{here, there} {
		entry := &protocol.Entry{EntryName: name, Value: []byte{byte(i)}, Stamp: protocol.Stamp{At: int64(1 + i), By: e.cfg.ID}}
		signed, err := protocol.SignEntry(entry, e.cfg.Mesh.Key())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := e.mergeAll([]storage.Merging{{Signed: signed, Entry: entry}}, false); err != nil {
			t.Fatal(err)
		}
	}
	here.heal.keeping, here.heal.out = scheduler.NewKeeping(), map[int]time.Time{}
	here.round(t.Context())
	if len(lost) != 1 || lost[0].Stamp.At != 1 {
		t.Errorf("%d losers are told", len(lost))
	}
}

// TestOldEntriesAreForgotten: what is long deleted, or remembered of tasks, goes, and does
// not come back from a keeper that has not forgotten it yet. Other entries stay.
func TestOldEntriesAreForgotten(t *testing.T) {
	var keeper peer.ID
	here, _ := keeping(t, &keeper, func(*protocol.Entry) {})
	clock := time.Now()
	here.cfg.Clock = func() time.Time { return clock }
	type kept struct {
		signed protocol.Signed
		entry  *protocol.Entry
	}
	var all []kept
	for name, deleted := range map[protocol.EntryName]bool{
		{Space: protocol.SpaceValues, Key: "stays"}:   false,
		{Space: protocol.SpaceValues, Key: "deleted"}: true,
		{Space: protocol.SpaceMemo, Key: "old"}:       false,
	} {
		entry := &protocol.Entry{EntryName: name, Deleted: deleted, Stamp: protocol.Stamp{At: clock.UnixMicro(), By: here.cfg.ID}}
		signed, err := protocol.SignEntry(entry, here.cfg.Mesh.Key())
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, kept{signed, entry})
	}
	mergeAll := func() {
		for _, k := range all {
			if kept, err := here.mergeAll([]storage.Merging{{Signed: k.signed, Entry: k.entry}}, false); err != nil || !kept[0] {
				t.Fatalf("%s is kept: %v, %v", k.entry.Key, kept, err)
			}
		}
	}
	mergeAll()
	here.forget()
	if n := here.Count(); n != len(all) {
		t.Errorf("%d entries are left of %d new ones", n, len(all))
	}
	clock = clock.Add(forgetAfter + time.Hour)
	here.forget()
	mergeAll()
	if _, _, err := here.store.Get(protocol.EntryName{Space: protocol.SpaceValues, Key: "stays"}); err != nil || here.Count() != 1 {
		t.Errorf("%d entries are left, the one that stays: %v", here.Count(), err)
	}
}
