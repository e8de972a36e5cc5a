package register

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

type mesh struct {
	*clustertest.Mesh
	t        *testing.T
	services []*Service
	id       string // of a register that member 0 has created
	old      []int  // the members that lack registers
}

// start runs members, of which those in old lack registers.
func start(t *testing.T, members int, old ...int) *mesh {
	m := &mesh{t: t, services: make([]*Service, members), old: old}
	m.Mesh = clustertest.New(t, clustertest.Config{Members: members, Setup: func(member *clustertest.Member) {
		if !slices.Contains(m.old, member.Index) {
			m.boot(member)
		}
	}})
	var err error
	if m.id, err = m.services[0].Create(t.Context()); err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *mesh) boot(member *clustertest.Member) {
	s := New(Config{Cluster: member.Cluster, Dir: member.Dir + "/registers"})
	m.services[member.Index] = s
	member.Run(s.Run)
}

func (m *mesh) swap(i int, old, value string) string {
	m.t.Helper()
	version, err := m.services[i].Swap(m.t.Context(), m.id, old, []byte(value))
	if err != nil {
		m.t.Fatalf("member %d swaps: %v", i, err)
	}
	return version
}

func (m *mesh) expect(i int, want string, wantErr error) {
	m.t.Helper()
	if _, got, err := m.services[i].Read(m.t.Context(), m.id); string(got) != want || !errors.Is(err, wantErr) {
		m.t.Fatalf("member %d read %.40q, %v; want %.40q, %v", i, got, err, want, wantErr)
	}
}

func TestAHolderInTheMinorityIsFenced(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 3)
		first := m.swap(0, "", "first")
		m.Net.Partition([]int{0}, []int{1, 2})
		m.SetState(0, view.StateDead)
		began := time.Now()
		m.swap(1, first, "second")
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("a swap waited %v for the silent replica", took)
		}
		m.SetState(0, view.StateAlive) // now as the minority sees it
		m.SetState(1, view.StateDead)
		m.SetState(2, view.StateDead)
		m.expect(0, "", api.ErrUnreachable)
		if _, err := m.services[0].Swap(t.Context(), m.id, first, nil); !errors.Is(err, api.ErrUnreachable) {
			t.Errorf("a swap in the minority: %v", err)
		}
		m.Net.Heal()
		for i := range 3 {
			m.Restart(i)
		}
		if _, err := m.services[0].Swap(t.Context(), m.id, first, nil); !errors.Is(err, api.ErrChanged) {
			t.Errorf("a swap by the old holder: %v", err)
		}
		m.expect(0, "second", nil)
	})
}

func TestAPromiseSurvivesARestart(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 1)
		grants := func(op scheduler.Question, at int64) bool {
			q := &consensus.Request{Op: op, Token: m.id[:26], Ballot: at}
			r, err := rpc.Ask(t.Context(), m.Member(0).Wire, m.ID(0), q.RPC(), q, callWait)
			return err == nil && r.Promised.At == at
		}
		if !grants(scheduler.AskPromise, 10) || !grants(scheduler.AskPromise, 20) || grants(scheduler.AskPromise, 20) {
			t.Error("each higher ballot must be promised exactly once")
		}
		m.Restart(0)
		if grants(scheduler.AskAccept, 10) || grants(scheduler.AskPromise, 20) {
			t.Error("the restart has lost a promise")
		}
	})
}

func TestReplicasAndLimits(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 5, 1)
		if replicas := strings.Split(m.id, "/")[2:]; len(replicas) != 3 ||
			slices.Contains(replicas, m.ID(0).String()) || slices.Contains(replicas, m.ID(1).String()) {
			t.Errorf("got the replicas %v; want three, without the creator and the old node", replicas)
		}
		largest := strings.Repeat("x", consensus.MaxValue)
		version := m.swap(0, "", largest)
		m.expect(2, largest, nil)
		if _, err := m.services[0].Swap(t.Context(), m.id, version, []byte(largest+"x")); !errors.Is(err, api.ErrInput) {
			t.Errorf("a value past the limit: %v", err)
		}
		for _, id := range []string{"", m.id[:26], "../" + m.id[3:], m.id + "/" + m.ID(1).String()} {
			if _, _, err := m.services[0].Read(t.Context(), id); !errors.Is(err, api.ErrInput) {
				t.Errorf("the ID %q: %v", id, err)
			}
		}
	})
}

func TestOnlyTheCreatorAndWorkersAreServed(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 4)
		m.SetRoles(0, protocol.RoleSubmit)
		m.SetRoles(1, protocol.RoleSubmit)
		m.swap(0, "", "private")
		m.expect(2, "private", nil)
		m.expect(1, "", api.ErrInput)
		m.id = strings.Replace(m.id, m.ID(0).String(), m.ID(1).String(), 1) // the replicas know the real creator
		m.expect(1, "", api.ErrUnreachable)
	})
}

func TestDeletionFencesAndFrees(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := start(t, 3)
		version := m.swap(2, "", "state")
		m.Kill(2)
		if err := m.services[0].Delete(t.Context(), m.id); err != nil {
			t.Fatal(err)
		}
		m.Restart(2)
		m.expect(2, "", api.ErrNotFound)
		if _, err := m.services[2].Swap(t.Context(), m.id, version, nil); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("a swap after the deletion: %v", err)
		}
		if left, _ := os.ReadDir(m.services[1].records.dir); len(left) > 0 {
			t.Errorf("%v remains", left)
		}
	})
}
