package keystore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// region is a mesh whose members run the latest release until they are upgraded.
type region struct {
	*clustertest.Mesh
	t        *testing.T
	upgraded map[int]bool // nil if all members are new
	members  map[int]*member
}

type member struct {
	*Store  // nil in the latest release
	entries *entries.Entries
	dir     string
}

// membership adds what package entries needs to a cluster.
type membership struct{ *cluster.Cluster }

func (membership) MeshID() string                             { return "test" }
func (membership) HeardFrom(peer.ID) time.Time                { return time.Now() }
func (membership) NameOf(id peer.ID) string                   { return "name of " + id.String() }
func (m membership) RolesAt(id peer.ID, _ time.Time) []string { return m.Roles(id) }
func (m membership) Storing() ([]peer.ID, bool)               { return m.AllStoring(), true }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startRegion(t *testing.T, cfg clustertest.Config, upgraded map[int]bool) *region {
	r := &region{t: t, upgraded: upgraded, members: map[int]*member{}}
	cfg.Capabilities = protocol.Needs{Cores: 1, Labels: protocol.CurrentLevel.Labels()}
	cfg.Setup = r.setUp
	r.Mesh = clustertest.New(t, cfg)
	time.Sleep(time.Minute)
	return r
}

func (r *region) setUp(m *clustertest.Member) {
	store, err := storage.OpenConfig(storage.Config{Dir: filepath.Join(m.Dir, "store"), Volatile: true})
	must(r.t, err)
	m.AfterStop(func() { must(r.t, store.Close()) })
	wasUsed, mesh := entries.WasUsed(store.Entries()), membership{m.Cluster}
	mayWrite := func(protocol.Space) error { return nil }

	n := &member{dir: m.Dir}
	r.members[m.Index] = n
	n.entries, err = entries.New(entries.Config{
		ID: m.ID, Boot: mesh.Boot(), Mesh: mesh, Region: mesh, Wire: m.Wire, Store: store.Entries(), Logger: m.Logger,
		Live: m.Cluster.Storing, Clock: time.Now, Over: m.Group.Err, Refused: m.Refused.Refuse, MayWrite: mayWrite,
		Portables: func() scheduler.Portables { return nil }, Skipped: m.Cluster.WarnSkipped,
		Stored: func(_, _ *protocol.Entry) {}, HandedOver: func(*protocol.Entry) {},
	})
	must(r.t, err)
	n.entries.Handle(m.Wire)
	m.Run(n.entries.Run)
	if r.upgraded != nil && !r.upgraded[m.Index] {
		return
	}

	n.Store, err = New(Config{
		Cluster: m.Cluster, Mesh: mesh, Disk: store.Keys(), Entries: n.entries, Upgraded: wasUsed,
		UnsyncedFile: filepath.Join(m.Dir, "unsynced"), MayWrite: mayWrite, Group: m.Group, Logger: m.Logger,
	})
	must(r.t, err)
	m.Run(n.Run)
}

func (r *region) upgrade(i int) {
	r.upgraded[i] = true
	r.Restart(i)
}

// put writes a key as the member's release does.
func (r *region) put(i int, key, value string) {
	r.t.Helper()
	put := r.members[i].entries.Put
	if r.members[i].Store != nil {
		put = r.members[i].Put
	}
	_, err := put(r.t.Context(), valueName(key), []byte(value))
	must(r.t, err)
}

func (r *region) expect(i int, key, want string) {
	r.t.Helper()
	if e, err := r.members[i].Read(r.t.Context(), valueName(key)); err != nil || e == nil || string(e.Value) != want {
		r.t.Errorf("member %d reads %s as %+v, %v; want %q", i, key, e, err, want)
	}
}

// watch returns the function that returns what a watch has reported since its last call.
func (r *region) watch(i int, prefix string) func() string {
	events := make(chan string, 100)
	r.Member(i).Group.Run(func(ctx context.Context) {
		_ = r.members[i].Watch(ctx, prefix, func(e *protocol.Entry) error {
			events <- e.Key + "=" + string(e.Value)
			return nil
		})
	})
	return func() string {
		time.Sleep(time.Minute)
		var all []string
		for len(events) > 0 {
			all = append(all, <-events)
		}
		return strings.Join(all, " ")
	}
}

// TestMigration upgrades one member after another, and kills the founder while it merges the keys.
func TestMigration(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const count = 40
		r := startRegion(t, clustertest.Config{Members: 3}, map[int]bool{})
		large := strings.Repeat("v", protocol.MaxEntryValue/2) // for several pages
		for i := range count {
			r.put(i%3, fmt.Sprint("key ", i), large)
		}
		r.put(0, "watched", "1")
		r.upgrade(0)
		r.upgrade(1)
		time.Sleep(time.Minute)
		r.put(0, "from new", "1")
		r.put(2, "from old", "1")
		r.expect(1, "from old", "1")

		r.killFounderOf(func() { r.upgrade(2) })
		time.Sleep(2 * time.Minute)
		for i, m := range r.members {
			if all, err := m.List(t.Context(), ""); err != nil || len(all) != count+3 {
				t.Errorf("member %d lists %d keys, %v", i, len(all), err)
			}
			if voters := m.Examine(t.Context()); len(voters.Nodes) != 3 || voters.Unsynced != "" {
				t.Errorf("member %d reports %+v", i, voters)
			}
			if left := m.entries.Count(); left != 0 {
				t.Errorf("member %d still has %d entries", i, left)
			}
		}

		_, err := rpc.Ask(t.Context(), r.Member(0).Wire, r.ID(1), protocol.LookCall,
			&protocol.Look{Names: []protocol.EntryName{valueName("watched")}}, time.Second)
		if err == nil {
			t.Error("a member still serves keys as entries")
		}
	})
}

// killFounderOf restarts the first member that asks another for its entries after begin.
func (r *region) killFounderOf(begin func()) {
	founders, release := make(chan int, len(r.members)), make(chan struct{})
	begin()
	for i := range r.members {
		r.Member(i).Wire.Observe(func(_ peer.ID, _ string, body any) {
			if m, ok := body.(*message); ok && m.Requests[0].Op == voting.OpLegacy && m.Requests[0].Range.After.Key != "" {
				select {
				case founders <- i:
					time.Sleep(time.Second)
				case <-release:
				}
			}
		})
	}
	founder := <-founders
	close(release)
	r.Restart(founder)
}

func TestAWatchOutlastsTheMigrationAndItsVoter(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 3, Portable: map[int]bool{2: true}}, map[int]bool{})
		r.put(0, "w/a", "1")
		r.upgrade(2)
		news := r.watch(2, "w/")
		expect := func(want string) {
			t.Helper()
			if got := news(); got != want {
				t.Errorf("the watch reports %q, want %q", got, want)
			}
		}
		expect("w/a=1")
		r.put(0, "w/b", "2")
		expect("w/b=2")

		r.upgrade(0)
		r.upgrade(1)
		expect("")
		for i := range 2 {
			r.members[i].Resign()
			r.Kill(i)
			r.put(1-i, "w/a", fmt.Sprint("without ", i))
			expect(fmt.Sprint("w/a=without ", i))
			r.Restart(i)
			expect("")
		}
		_, err := r.members[0].Change(t.Context(), valueName("w/b"), func(*protocol.Entry) (*protocol.Entry, error) {
			return &protocol.Entry{Deleted: true}, nil
		})
		must(t, err)
		expect("w/b=")
	})
}

func TestALaptopKeepsWhatItWroteDuringTheMigration(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 2, Portable: map[int]bool{1: true}}, map[int]bool{})
		r.put(1, "synced", "1")
		r.put(1, "replaced", "1")
		r.put(1, "deleted", "1")
		r.Kill(0)
		r.put(1, "unsynced", "laptop")
		r.Kill(1)

		r.upgrade(0)
		time.Sleep(time.Minute)
		r.put(0, "replaced", "2")
		r.put(0, "unsynced", "server")
		_, err := r.members[0].Change(t.Context(), valueName("deleted"), func(*protocol.Entry) (*protocol.Entry, error) {
			return &protocol.Entry{Deleted: true}, nil
		})
		must(t, err)
		r.upgrade(1)
		time.Sleep(time.Minute)

		r.expect(1, "synced", "1")
		r.expect(1, "unsynced", "server")
		saved, err := os.ReadFile(r.members[1].Examine(t.Context()).Unsynced)
		must(t, err)
		var v api.Value
		if err := json.Unmarshal(saved, &v); err != nil || v.Key != "unsynced" || string(v.Value) != "laptop" {
			t.Errorf("the file has %s", saved)
		}
	})
}

func TestConcurrentLargeValues(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 2}, nil)
		keys := strings.Split("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", "")
		fanout.Each(len(keys), keys, func(_ int, key string) { r.put(0, key, strings.Repeat(key, protocol.MaxEntryValue)) })
		fanout.Each(len(keys), keys, func(_ int, key string) { r.expect(1, key, strings.Repeat(key, protocol.MaxEntryValue)) })
	})
}

// TestRolesBoundWhatAMemberCanDo sends the requests of a member that has only the role work.
func TestRolesBoundWhatAMemberCanDo(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 1}, nil)
		r.put(0, "k", "honest")
		worker := r.Add()
		r.SetRoles(1, protocol.RoleWork)
		time.Sleep(time.Minute)
		r.expect(1, "k", "honest")

		known := r.members[0].voter.Known()
		storeAs := func(writer peer.ID) *voting.Request {
			e := &protocol.Entry{EntryName: valueName("k"), Value: []byte("forged"), Stamp: protocol.Stamp{At: time.Now().UnixMicro(), By: writer}}
			signed, err := protocol.SignEntry(e, worker.Cluster.Key())
			must(t, err)
			return &voting.Request{Op: voting.OpStore, Epoch: known.Epoch, Row: &protocol.Row{Name: e.EntryName, Signed: signed}, Parent: &e.Stamp}
		}
		usurped := &voting.Config{Epoch: voting.Epoch{Generation: 9, Founder: worker.ID}, Voters: []voting.Seat{{Node: worker.ID}}}
		m := &message{Region: protocol.DefaultRegion, Known: usurped, Requests: []*voting.Request{
			storeAs(worker.ID), storeAs(r.ID(0)), {Op: voting.OpFence, Epoch: usurped.Epoch},
		}}
		answer, err := rpc.Ask(t.Context(), worker.Wire, r.ID(0), keysCall, m, time.Second)
		must(t, err)
		if slices.ContainsFunc(answer.Responses, func(r *voting.Response) bool { return r != nil }) {
			t.Errorf("the responses are %+v", answer.Responses)
		}
		if r.members[0].voter.Known() != known {
			t.Error("the voter has learned an epoch from the worker")
		}
		r.expect(0, "k", "honest")
	})
}

func TestAKeyOutlastsTheCertificateOfItsWriter(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 2}, nil)
		key, _, err := crypto.GenerateEd25519Key(nil)
		must(t, err)
		writer, err := peer.IDFromPrivateKey(key)
		must(t, err)
		e := &protocol.Entry{EntryName: valueName("k"), Stamp: protocol.Stamp{At: time.Now().UnixMicro(), By: writer}}
		signed, err := protocol.SignEntry(e, key)
		must(t, err)
		rows := []protocol.Row{{Name: e.EntryName, Signed: signed}}

		must(t, r.members[0].world.Verify(t.Context(), r.ID(1), rows))
		for _, role := range []string{protocol.RoleStore, protocol.RoleSubmit} {
			r.SetRoles(1, role)
			if r.members[0].world.Verify(t.Context(), r.ID(1), rows) == nil {
				t.Errorf("a member with only the role %s can make up a writer", role)
			}
		}
	})
}

func TestTombstonesExpire(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 1}, nil)
		_, err := r.members[0].Change(t.Context(), valueName("k"), func(*protocol.Entry) (*protocol.Entry, error) {
			return &protocol.Entry{Deleted: true}, nil
		})
		must(t, err)
		time.Sleep(2 * voting.SweepEvery)
		if e, err := r.members[0].Read(t.Context(), valueName("k")); e != nil || err != nil {
			t.Errorf("the key is %+v, %v", e, err)
		}
	})
}

func TestMoreWatchesThanWait(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 1}, nil)
		for range maxWatches {
			r.watch(0, "other")
		}
		time.Sleep(time.Second)
		news := r.watch(0, "k")
		time.Sleep(time.Second)
		r.put(0, "k", "1")
		if got := news(); got != "k=1" {
			t.Errorf("the watch reports %q", got)
		}
	})
}

func TestAWatchEndsWithItsNode(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 1}, nil)
		store, ended := r.members[0].Store, make(chan error, 1)
		go func() { ended <- store.Watch(t.Context(), "", func(*protocol.Entry) error { return nil }) }()
		time.Sleep(time.Second)
		began := time.Now()
		r.Kill(0)
		if err := <-ended; fmt.Sprint(err) != store.cfg.Group.Err().Error() || time.Since(began) > time.Second {
			t.Errorf("after %s, the watch returns %v", time.Since(began), err)
		}
	})
}

func TestALoneVoterKeepsItsKeysInADrain(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startRegion(t, clustertest.Config{Members: 2}, nil)
		r.members[1].Resign()
		r.Kill(1)
		r.put(0, "k", "1")
		if err := r.members[0].HandOver(t.Context()); err == nil || errors.Is(err, context.Canceled) {
			t.Errorf("the handover returns %v", err)
		}
		r.members[0].Resume()
		r.expect(0, "k", "1")
	})
}
