package entries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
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
func (m fixedMesh) FetchChains(context.Context, peer.ID, []peer.ID) error { return nil }
func (m fixedMesh) Changed() <-chan struct{}                              { return nil }

// fixedRegion is a region whose membership a test sets.
type fixedRegion struct {
	storing, alive []peer.ID
	portables      scheduler.Portables
}

func (*fixedRegion) MeshID() string               { return "mesh" }
func (*fixedRegion) Region() string               { return "region" }
func (r *fixedRegion) Storing() ([]peer.ID, bool) { return slices.Clone(r.storing), true }
func (r *fixedRegion) Alive() []peer.ID           { return slices.Clone(r.alive) }
func (*fixedRegion) NameOf(id peer.ID) string     { return "name of " + id.String() }

// withReplica returns a node whose only replica is the one that replica points to.
func withReplica(t *testing.T, replica *peer.ID) (*Entries, host.Host) {
	t.Helper()
	return withReplicaAndRPCs(t, replica, (*Entries).Handle)
}

// withReplicaAndRPCs is like withReplica, with the RPCs that handle registers.
func withReplicaAndRPCs(t *testing.T, replica *peer.ID, handle func(*Entries, *rpc.Wire)) (*Entries, host.Host) {
	t.Helper()
	h := newHost(t)
	e := newReplica(t, h, &fixedRegion{storing: []peer.ID{h.ID()}}, handle)
	e.cfg.Live = func() []peer.ID { return []peer.ID{*replica} }
	return e, h
}

func newHost(t *testing.T) host.Host {
	t.Helper()
	h, err := tcphost.Loopback()
	must(t, err)
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func newReplica(t *testing.T, h host.Host, region *fixedRegion, handle func(*Entries, *rpc.Wire)) *Entries {
	t.Helper()
	store, err := storage.OpenConfig(storage.Config{Dir: t.TempDir(), Volatile: true})
	must(t, err)
	w := rpc.New(rpc.Config{Host: h, About: func() protocol.Answerer { return protocol.Answerer{Clock: time.Now()} }})
	e, err := New(Config{
		ID: h.ID(), Boot: 1, Mesh: fixedMesh{h}, Region: region, Wire: w, Store: store.Entries(), Logger: slog.New(slog.DiscardHandler),
		Live: region.Alive, Clock: time.Now, Over: func() error { return nil }, MayWrite: func(protocol.Space) error { return nil },
		Portables: func() scheduler.Portables { return region.portables }, Skipped: func([]peer.ID) {},
		Refused: func(api.Refusal) {}, Stored: func(_, _ *protocol.Entry) {}, HandedOver: func(*protocol.Entry) {},
	})
	must(t, err)
	handle(e, w)
	w.Start()
	t.Cleanup(func() {
		w.Close()
		must(t, store.Close())
	})
	return e
}

// newRegion returns n connected replicas, all alive, none of which has run a round.
func newRegion(t *testing.T, n int) ([]*Entries, *fixedRegion) {
	t.Helper()
	region := &fixedRegion{}
	var hosts []host.Host
	for range n {
		h := newHost(t)
		for _, other := range hosts {
			must(t, h.Connect(t.Context(), peer.AddrInfo{ID: other.ID(), Addrs: other.Addrs()}))
		}
		hosts, region.storing = append(hosts, h), append(region.storing, h.ID())
	}
	region.alive = slices.Clone(region.storing)
	var all []*Entries
	for _, h := range hosts {
		all = append(all, newReplica(t, h, region, (*Entries).Handle))
	}
	return all, region
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store signs entries as e and merges them into its replica only.
func store(t *testing.T, e *Entries, entries ...*protocol.Entry) {
	t.Helper()
	var all []storage.Merging
	for _, entry := range entries {
		entry.Stamp = protocol.Stamp{At: cmp.Or(entry.Stamp.At, e.cfg.Clock().UnixMicro()), By: e.cfg.ID}
		signed, err := e.verifier.sign(entry)
		must(t, err)
		all = append(all, storage.Merging{Signed: signed, Entry: entry})
	}
	_, err := e.local.mergeAll(all, false)
	must(t, err)
}

func key(name string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceValues, Key: name}
}

func file(name string, actor uint64, by peer.ID) *protocol.Entry {
	state := protocol.FileState{}.With(protocol.FileVersion{Dot: protocol.Dot{Actor: actor, At: 1}, By: by, Kind: "folder"})
	return &protocol.Entry{Space: protocol.SpaceFiles, Key: name, File: &state}
}

// TestSyncAcrossPages gives two replicas interleaved and concurrent names in one bucket, several
// pages of them. One round by either replica must make both hold everything.
func TestSyncAcrossPages(t *testing.T) {
	nodes, _ := newRegion(t, 2)
	const names = 2*protocol.MaxVersions + 100
	for i, e := range nodes {
		var all []*protocol.Entry
		for n := range names {
			if n%3 != i {
				all = append(all, file(fmt.Sprintf("/d/%05d", n), uint64(i+1), e.cfg.ID))
			}
		}
		store(t, e, all...)
	}
	nodes[0].antiEntropy.round(t.Context())
	for i, e := range nodes {
		seen := 0
		must(t, e.store.List(protocol.SpaceFiles, "", "", func(_ protocol.Signed, entry *protocol.Entry) (bool, error) {
			if got, want := len(entry.FileState().Versions), 1+seen%3/2; got != want {
				t.Errorf("replica %d has %d versions of %s, want %d", i, got, entry.Key, want)
			}
			seen++
			return true, nil
		}))
		if seen != names {
			t.Errorf("replica %d has %d names, want %d", i, seen, names)
		}
	}
}

// TestAbsenceNeedsEvidence follows a bucket from incomplete to complete.
func TestAbsenceNeedsEvidence(t *testing.T) {
	nodes, region := newRegion(t, 3)
	ctx, lost := t.Context(), nodes[2].cfg.ID
	store(t, nodes[1], &protocol.Entry{EntryName: key("present"), Value: []byte("x")})
	region.alive = region.alive[:2]
	nodes[0].antiEntropy.round(ctx)
	if e, err := nodes[0].Read(ctx, key("present")); err != nil || e == nil {
		t.Errorf("a name that a replica has: %v, %v", e, err)
	}
	if _, err := nodes[0].Put(ctx, key("blind"), nil); err != nil {
		t.Errorf("a write that does not depend on absence: %v", err)
	}
	operations := map[string]func() error{
		"read":   func() error { _, err := nodes[0].Read(ctx, key("absent")); return err },
		"list":   func() error { _, err := nodes[0].List(ctx, protocol.SpaceValues, ""); return err },
		"folder": func() error { _, err := nodes[0].ListDir(ctx, "/"); return err },
		"create": func() error {
			_, err := nodes[0].Change(ctx, key("new"), func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{}, nil })
			return err
		},
	}
	var wg sync.WaitGroup
	for name, op := range operations {
		wg.Go(func() {
			if err := op(); !errors.Is(err, scheduler.ErrIncomplete) || !strings.Contains(err.Error(), region.NameOf(lost)) {
				t.Errorf("%s on a partial view: %v", name, err)
			}
		})
	}
	wg.Wait()

	region.storing = region.storing[:2] // the lost member is removed
	nodes[0].antiEntropy.round(ctx)
	for name, op := range operations {
		if err := op(); err != nil {
			t.Errorf("%s after the removal: %v", name, err)
		}
	}
	nodes[0].antiEntropy.round(ctx)
	reopened, err := New(*nodes[1].cfg)
	must(t, err)
	if !reopened.HoldsNamespace() {
		t.Error("completeness did not reach the other replica, or did not survive its restart")
	}
}

// TestUpgradedCoverage opens a store that has entries but no record of complete buckets.
func TestUpgradedCoverage(t *testing.T) {
	nodes, region := newRegion(t, 5)
	cfg := *nodes[0].cfg
	old, err := storage.Open(t.TempDir())
	must(t, err)
	defer old.Close()
	entry := &protocol.Entry{EntryName: key("k"), Stamp: protocol.Stamp{At: 1, By: cfg.ID}}
	signed, err := nodes[0].verifier.sign(entry)
	must(t, err)
	_, err = old.Entries().Merge(signed, entry)
	must(t, err)
	cfg.Store = old.Entries()
	e, err := New(cfg)
	must(t, err)
	for bucket := range protocol.EntryBuckets {
		if want := slices.Contains(replicasOf(bucket, region.storing), cfg.ID); e.local.coverage.has(bucket) != want {
			t.Fatalf("bucket %d: complete is %v, want %v", bucket, !want, want)
		}
	}
}

// TestExpiry checks that a tombstone stays while a member may not have seen it, however old it is,
// and that dropped entries do not return from a replica that still has them.
func TestExpiry(t *testing.T) {
	nodes, region := newRegion(t, 3)
	old := protocol.Stamp{At: time.Now().Add(-backupAge - time.Hour).UnixMicro()}
	store(t, nodes[2], &protocol.Entry{EntryName: key("deleted"), Value: []byte("stale"), Stamp: protocol.Stamp{At: old.At - 1}})
	store(t, nodes[0],
		&protocol.Entry{EntryName: key("live"), Stamp: old},
		&protocol.Entry{EntryName: key("deleted"), Deleted: true, Stamp: old},
		&protocol.Entry{EntryName: key("recently deleted"), Deleted: true},
		&protocol.Entry{Space: protocol.SpaceMemo, Key: "memo", Stamp: old})
	run := func(nodes []*Entries, want int) {
		t.Helper()
		for range 3 {
			for _, e := range nodes {
				e.antiEntropy.expiredAt = time.Time{}
				e.antiEntropy.round(t.Context())
			}
		}
		for i, e := range nodes {
			if e.Count() != want {
				t.Errorf("replica %d has %d entries, want %d", i, e.Count(), want)
			}
		}
	}
	region.alive = region.storing[:2]
	run(nodes[:2], 3)
	region.alive = region.storing
	run(nodes, 2)
	if e, err := nodes[2].Read(t.Context(), key("deleted")); err != nil || e != nil {
		t.Errorf("the deleted key is %+v, %v", e, err)
	}
}

// Replicas drop expired entries at different times. One that is late must not offer them in every round until then.
func TestExpirySpreadsInOneRound(t *testing.T) {
	nodes, _ := newRegion(t, 3)
	old := protocol.Stamp{At: time.Now().Add(-backupAge - time.Hour).UnixMicro()}
	store(t, nodes[0], &protocol.Entry{EntryName: key("live"), Stamp: old}, &protocol.Entry{EntryName: key("deleted"), Deleted: true, Stamp: old})
	rounds := func() {
		for _, e := range nodes {
			e.antiEntropy.round(t.Context())
		}
	}
	for _, e := range nodes {
		e.antiEntropy.expiredAt = time.Now()
	}
	rounds()
	if got := nodes[2].Count(); got != 2 {
		t.Fatalf("before the expiry, a replica has %d entries", got)
	}

	nodes[0].antiEntropy.expiredAt = time.Time{}
	rounds()
	rounds() // the first has only advanced the horizon of one replica
	for i, e := range nodes {
		if got := e.Count(); got != 1 {
			t.Errorf("replica %d has %d entries", i, got)
		}
	}
}
