package register

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// add starts one more member, and returns its number.
func (m *mesh) add() int {
	m.services = append(m.services, nil)
	return m.Add().Index
}

// expectVoters waits for the next sweeps, and checks which of the given members hold the value.
func (m *mesh) expectVoters(among []int, want ...int) {
	m.t.Helper()
	time.Sleep(5 * sweepInterval)
	got := slices.DeleteFunc(slices.Clone(among), func(i int) bool {
		r, exists := m.services[i].records.list()[m.id[:26]]
		return !exists || r.Role != consensus.Voter
	})
	if !slices.Equal(got, want) {
		m.t.Fatalf("of the members %v, %v are replicas; want %v", among, got, want)
	}
}

func (m *mesh) drain(i, wantStranded int, wantErr error) {
	m.t.Helper()
	m.Drain(i, true)
	if stranded, err := m.services[i].HandOver(m.t.Context()); stranded != wantStranded || !errors.Is(err, wantErr) {
		m.t.Fatalf("member %d strands %d registers, %v; want %d, %v", i, stranded, err, wantStranded, wantErr)
	}
}

func TestARegisterOutlivesItsFirstReplicas(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 3)
		version := m.swap(0, "", "first")

		m.add()
		m.drain(0, 0, nil)
		m.Kill(0)
		m.expectVoters([]int{0, 1, 2, 3}, 1, 2, 3)

		m.add()
		m.Kill(1)
		m.SetRoles(1) // as after a removal
		m.expectVoters([]int{2, 3, 4}, 2, 3, 4)

		m.add()
		m.Kill(2)
		time.Sleep(scheduler.RepairGrace - time.Minute)
		m.expectVoters([]int{3, 4, 5}, 3, 4)
		time.Sleep(time.Minute)
		m.expectVoters([]int{3, 4, 5}, 3, 4, 5)

		m.swap(m.add(), version, "second") // it knows only the ID
		m.Restart(2)
		m.expect(2, "second", nil)
		m.expectVoters([]int{2, 3, 4, 5, 6}, 3, 4, 5)

		m.Kill(2)
		if err := m.services[6].Delete(t.Context(), m.id); err != nil {
			t.Fatal(err)
		}
		m.expect(m.add(), "", api.ErrNotFound)
		m.Restart(2)
		m.expectVoters([]int{2, 3, 4, 5})
		if left, _ := os.ReadDir(m.services[2].records.dir); len(left) > 0 {
			t.Errorf("%v remains on a retired replica", left)
		}
	})
}

func TestATombstoneExpires(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 2)
		m.swap(0, "", "state")
		m.drain(0, 0, nil)
		if err := m.services[0].Delete(t.Context(), m.id); err != nil {
			t.Fatal(err)
		}
		records, token := m.services[1].records, m.id[:26]
		time.Sleep(5 * sweepInterval)
		tombstone, exists := records.list()[token]
		if !exists {
			t.Fatal("the last replica has no tombstone")
		}
		tombstone.DeletedAt = time.Now().Add(-tombstoneLife)
		if err := records.write(token, &tombstone); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * sweepInterval)
		if left, _ := os.ReadDir(records.dir); len(left) > 0 {
			t.Errorf("%v remains", left)
		}
	})
}

func TestDrainsShrinkARegisterAndNewNodesRestoreIt(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 3)
		m.swap(0, "", "state")
		m.Drain(0, true) // as before an orderly stop
		m.expectVoters([]int{0, 1, 2}, 0, 1, 2)

		m.Kill(1)
		m.drain(0, 1, consensus.ErrNoSuccessor)
		m.Restart(1)
		m.drain(0, 0, nil)
		m.drain(1, 0, nil)
		m.drain(2, 1, consensus.ErrNoSuccessor)
		m.expectVoters([]int{0, 1, 2}, 2)

		for i := range 3 {
			m.Drain(i, false)
		}
		m.expectVoters([]int{0, 1, 2}, 0, 1, 2)
		m.Kill(2)
		m.expect(0, "state", nil)
	})
}

func TestReplicasWithoutOtherRolesReplaceADamagedOne(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 4)
		m.swap(0, "", "state")
		for i := 1; i <= 3; i++ {
			m.SetRoles(i, protocol.RoleStore)
		}
		time.Sleep(5 * sweepInterval)
		if err := os.WriteFile(filepath.Join(m.services[1].records.dir, m.id[:26]), []byte("torn"), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(checkInterval)
		m.expectVoters([]int{0, 2, 3}, 0, 2, 3)
		m.expect(0, "state", nil)
	})
}

func TestAnotherRegionFindsARegisterThatHasMoved(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := &mesh{t: t, services: make([]*Service, 2)}
		region := func(i int) string { return []string{"near", "far", "near"}[i] }
		m.Mesh = clustertest.New(t, clustertest.Config{Members: 2, Region: region, Setup: m.boot})
		var err error
		if m.id, err = m.services[0].Create(t.Context()); err != nil {
			t.Fatal(err)
		}
		m.swap(0, "", "state")
		m.add()
		m.drain(0, 0, nil)
		m.Kill(0)
		m.expect(1, "state", nil)
	})
}

func TestProbeNamesTheSilentReplicas(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 4)
		m.SetRoles(0, protocol.RoleSubmit)
		m.Kill(1)
		if err := m.services[0].Probe(t.Context(), m.id); err != nil {
			t.Errorf("with two of three replicas: %v", err)
		}
		m.Kill(2)
		lack, ok := errors.AsType[*consensus.NoMajorityError](m.services[0].Probe(t.Context(), m.id))
		if !ok || len(lack.Silent) != 2 || slices.Contains(lack.Silent, m.ID(3)) {
			t.Errorf("with one of three replicas: %+v", lack)
		}
	})
}

// A deletion reaches the replicas one by one. An upkeep that finds the first one deleted must not take it
// for broken, because the record that it reserves for a successor would outlive the deletion.
func TestAnUpkeepDuringADeletionLeavesNoRecord(t *testing.T) {
	for _, members := range []int{3, 5} {
		clustertest.Run(t, func(t *testing.T) {
			m := start(t, members)
			m.swap(0, "", "state")
			replicas, token := m.replicas(), m.id[:26]
			s := m.services[replicas[1]]
			record, err := s.records.load(t.Context(), token)
			if err != nil {
				t.Fatal(err)
			}
			u := consensus.NewUpkeep(s.network.env(token), record, s.view(s.records.list()))
			round := func(calls []*consensus.Call) (next []*consensus.Call) {
				for _, call := range calls {
					next = append(next, u.Answered(time.Now(), call, s.network.send(t.Context(), call, callWait))...)
				}
				return next
			}

			m.deleteAt(replicas[0])
			calls := round(u.Tick(time.Now())) // the status
			if err := m.services[0].Delete(t.Context(), m.id); err != nil {
				t.Fatal(err)
			}
			for len(calls) > 0 {
				calls = round(calls)
			}

			if left := m.replicas(); len(left) > 0 {
				t.Errorf("of %d members, %v still have a record", members, left)
			}
		})
	}
}

func TestAnAbandonedDeletionIsRepaired(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 3)
		m.swap(0, "", "state")
		m.deleteAt(0)
		m.expectVoters([]int{0, 1, 2}, 1, 2)
		time.Sleep(deletionMemory + upkeepBackoff.Max)
		m.expectVoters([]int{0, 1, 2}, 0, 1, 2)
	})
}

// replicas returns the members that have a record of the register.
func (m *mesh) replicas() (members []int) {
	for i, s := range m.services {
		if len(s.records.list()) > 0 {
			members = append(members, i)
		}
	}
	return members
}

// deleteAt delivers the request of a deletion to only one replica.
func (m *mesh) deleteAt(i int) {
	m.t.Helper()
	token, config, _ := parse(m.id)
	q := &consensus.Request{Op: consensus.OpDelete, Token: token, Config: &config}
	if _, err := m.services[i].serve(m.t.Context(), m.ID(0), q); err != nil {
		m.t.Fatal(err)
	}
}
