package scheduler

import (
	"fmt"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestWaitingJobHasCause(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	nodes := slices.Clone(s.cluster.live)
	for i := range nodes {
		nodes[i].NoWork = true
	}
	s.SetNodes(now, nodes)
	s.Begin(now)
	now = now.Add(2 * idleDelay)
	s.Tick(now)
	if st := s.State(now); st.Cause != protocol.CauseNoNode {
		t.Errorf("the job waits with %q and the cause %q, want %q", st.Waiting, st.Cause, protocol.CauseNoNode)
	}
	if got := Lacks(nodes, s.plan.Manifest); !slices.Equal(got, []protocol.Lack{protocol.LackWorkRole}) {
		t.Errorf("the nodes lack %q, want only the work role", got)
	}
}

func TestFailedDependencyIsCause(t *testing.T) {
	dependency := protocol.NewCID(protocol.CodecDagCBOR, []byte("failed"))
	s, now := dependentCoordinator(dependency)
	s.Begin(now)
	for want, state := range map[protocol.Cause]*protocol.JobState{protocol.CauseOther: nil, protocol.CauseDependency: {State: protocol.StateRunning}} {
		s.plan.After.Observe(dependency, state)
		s.Tick(now)
		if st := s.State(now); st.Cause != want {
			t.Errorf("the job waits with %q and the cause %q, want %q", st.Waiting, st.Cause, want)
		}
	}
	s.plan.After.Observe(dependency, &protocol.JobState{State: protocol.StateFailed})
	effects := s.Tick(now)
	if !slices.ContainsFunc(effects, func(e Effect) bool {
		end, ok := e.(Conclude)
		return ok && end.Cause == protocol.CauseDependency
	}) {
		t.Errorf("the effects are %+v, want the job to fail because of its dependency", effects)
	}
}

func TestFailureMessage(t *testing.T) {
	p := NewPlan(someRoot, simManifest(1, 0, false))
	task := fmt.Sprintf("task 0/0 failed on node %s: ", peer.ID("w"))
	for _, c := range []struct {
		run  protocol.Failure
		want string
	}{
		{protocol.Failure{Text: "unused", Reason: "exit status 3", Tail: []byte("why")}, task + "exit status 3\nwhy"},
		{protocol.Failure{Text: "unused", Input: "a: b.txt", Reason: "exit status 3"}, "a: b.txt: " + task + "exit status 3"},
		{protocol.Failure{Text: "map task 0/0 over a: from an earlier release"}, task + "map task 0/0 over a: from an earlier release"},
	} {
		if got := p.failureMessage(protocol.Key{}, &protocol.Fact{By: "w", Run: &c.run}); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
