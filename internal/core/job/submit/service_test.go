package submit

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestPredecessors(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		var s *Service
		mesh := clustertest.New(t, clustertest.Config{Members: 2, Setup: func(m *clustertest.Member) {
			if m.Index == 0 {
				s = &Service{Cluster: m.Cluster}
				s.Store, s.Replicas = jobtest.Storage(t, m)
			}
		}})
		const self, other = 0, 1
		var private protocol.Access
		shell := protocol.Access{ShareShell: []string{api.Everyone}}
		service := func(by int, shares protocol.Access, replaces ...protocol.CID) protocol.CID {
			return jobtest.Sign(t, mesh.Member(by), s.Store, jobtest.Service(shares, replaces...))
		}
		own, ownShared, foreign := service(self, private), service(self, shell), service(other, private)
		ended, unknown, unreachable := service(self, private), jobtest.JobID(0), jobtest.JobID(1)
		ordinary := jobtest.Sign(t, mesh.Member(self), s.Store, jobtest.Manifest(1))
		s.JobState = func(_ context.Context, job protocol.CID) (protocol.JobState, error) {
			switch job {
			case ended:
				return protocol.JobState{State: protocol.StateCancelled}, nil
			case unknown:
				return protocol.JobState{}, api.ErrUnknownJob
			case unreachable:
				return protocol.JobState{}, context.DeadlineExceeded
			}
			return protocol.JobState{State: protocol.StateRunning}, nil
		}
		for name, c := range map[string]struct {
			named, inherited protocol.CID
			err              error
		}{
			"own":                          {named: own},
			"shared shell":                 {named: service(other, shell)},
			"shared port":                  {named: service(other, protocol.Access{SharePort: []string{api.Everyone}}), err: api.ErrNoAccess},
			"not shared":                   {named: foreign, err: api.ErrNoAccess},
			"no service":                   {named: ordinary, err: api.ErrInput},
			"ended":                        {named: ended, err: api.ErrInput},
			"unknown":                      {named: unknown, err: api.ErrInput},
			"unfinished update":            {named: service(self, private, ended, own, unknown), inherited: own},
			"another's rightful update":    {named: service(other, shell, ownShared), inherited: ownShared},
			"another's wrongful update":    {named: service(other, shell, own, ordinary)},
			"update of one not shared":     {named: service(other, shell, foreign), err: api.ErrNoAccess},
			"own update of a lost one":     {named: service(self, private, unreachable), inherited: unreachable},
			"another's update of lost one": {named: service(other, shell, unreachable)},
		} {
			var want []protocol.CID
			if c.err == nil {
				want = append(want, c.named)
			}
			if c.inherited.Defined() {
				want = append(want, c.inherited)
			}
			if got, err := s.predecessors(t.Context(), []protocol.CID{c.named}); !errors.Is(err, c.err) || !slices.Equal(got, want) {
				t.Errorf("%s: got %v, %v; want %v, %v", name, got, err, want, c.err)
			}
		}
	})
}

func TestOnlyAJobThatNeedsSuccessCannotFollowAService(t *testing.T) {
	s := &Service{JobState: func(context.Context, protocol.CID) (protocol.JobState, error) {
		return protocol.JobState{State: protocol.StateRunning, Service: &protocol.ServiceState{Max: 1}}, nil
	}}
	for condition, want := range map[protocol.Condition]error{
		protocol.AfterSuccess: api.ErrInput, protocol.AfterAny: nil, protocol.AfterFailure: nil,
	} {
		err := s.checkDependencies(t.Context(), []protocol.CID{jobtest.JobID(0)}, []protocol.Condition{condition})
		if !errors.Is(err, want) {
			t.Errorf("after %q: got %v, want %v", condition, err, want)
		}
	}
}

// Offers and steals both go by Node.Can.
func TestNodeWithoutAccessCannotRunAReplica(t *testing.T) {
	m := jobtest.Service(protocol.Access{})
	applyAccess(m)
	needs := scheduler.NeedsOf(m, 0)
	node := scheduler.Node{Has: needs}
	if why := node.Can(needs); why != "" {
		t.Fatal(why)
	}
	node.Has.Labels = slices.DeleteFunc(slices.Clone(needs.Labels), func(l string) bool { return l == protocol.LabelAccess })
	if node.Can(needs) == "" {
		t.Error("a node without the label can run a replica")
	}
}
