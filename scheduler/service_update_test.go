package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// updateMesh runs several versions of a service on shared workers, which the simulator of one job cannot. Each
// version has one coordinator, and messages arrive at the next step.
type updateMesh struct {
	now      time.Time
	steps    int
	nodes    []Node
	workers  map[peer.ID]*Worker
	versions []*updateVersion
	inbox    []func()

	require   protocol.Require // of the next versions
	startup   time.Duration    // likewise
	fixedPort bool             // a replica that starts beside another exits

	fewestReady int // of all versions together, since the last submission
}

type updateVersion struct {
	plan        *Plan
	coordinator *Steward
	crashes     bool             // its replicas exit instead of getting ready
	hangs       bool             // they stay unready until their startup period ends
	portless    bool             // they ignore fixedPort
	exit        protocol.Failure // the kind and code with which they fail
	replicas    []*updateReplica
}

type updateReplica struct {
	node      peer.ID
	task      protocol.Key
	state     protocol.ReplicaState
	next      time.Time // when it has loaded or drained
	lacksPort bool
	expires   time.Time // the end of its startup period
}

const updateStep = 125 * time.Millisecond

// newUpdateMesh returns a mesh whose nodes have room for one replica each, and a first version that is ready.
func newUpdateMesh(t *testing.T, size, replicas int) (*updateMesh, *updateVersion) {
	u := &updateMesh{require: protocol.Require{MilliGPUs: 1000}}
	return u, u.start(t, size, replicas)
}

// start adds nodes with four slots and a GPU, and returns a first version that is ready.
func (u *updateMesh) start(t *testing.T, size, replicas int) *updateVersion {
	u.now = time.Unix(1e9, 0)
	u.workers = map[peer.ID]*Worker{}
	has := simHas
	has.Cores = 4
	has.GPUs = []protocol.GPU{{ID: "0", Memory: gib}}
	for i := range size {
		id := peer.ID(fmt.Sprint("node", i))
		u.nodes = append(u.nodes, Node{ID: id, Boot: 1, Slots: has.Cores, Has: has})
		u.workers[id] = NewWorkerWith(has, rand.New(rand.NewPCG(1, uint64(i))))
	}
	v := u.submit(replicas)
	u.await(t, "the first version", time.Minute, func() bool { return v.ready() == min(size, replicas) })
	return v
}

func (u *updateMesh) submit(replicas int, replaces ...*updateVersion) *updateVersion {
	spec := protocol.Service{Min: replicas, Max: replicas, Startup: u.startup}
	for _, v := range replaces {
		spec.Replaces = append(spec.Replaces, v.plan.Job)
	}
	m := serviceManifest(spec)
	m.Created, m.Copies, m.Require = u.now, 1, u.require
	v := &updateVersion{plan: NewPlan(protocol.JobID(fmt.Append(nil, len(u.versions))), m)}
	u.versions = append(u.versions, v)
	u.record(v, protocol.Fact{Kind: protocol.Committed, Copies: 1})
	u.restartCoordinator(v)
	u.fewestReady = math.MaxInt
	return v
}

func (u *updateMesh) restartCoordinator(v *updateVersion) {
	var ids []peer.ID
	for _, n := range u.nodes {
		ids = append(ids, n.ID)
	}
	v.coordinator = NewSteward(v.plan, Stewards(v.plan.Job, 1, ids)[0], rand.New(rand.NewPCG(2, uint64(u.steps))))
	v.coordinator.SetNodes(u.now, u.nodes)
}

func (u *updateMesh) record(v *updateVersion, f protocol.Fact) {
	f.Job, f.At, f.By = v.plan.Job, u.now, u.nodes[0].ID
	if v.plan.AddFact(protocol.Signed{Body: protocol.Encode(f)}, &f); v.plan.Ended() != nil {
		for _, n := range u.nodes {
			u.perform(n.ID, u.workers[n.ID].Drop(f.Job))
		}
	}
}

func (u *updateMesh) version(job protocol.CID) *updateVersion {
	return u.versions[slices.IndexFunc(u.versions, func(v *updateVersion) bool { return v.plan.Job == job })]
}

func (v *updateVersion) ready() int {
	return countFunc(v.replicas, func(r *updateReplica) bool { return r.state == protocol.ReplicaReady })
}

func (v *updateVersion) hasEnded() bool { return v.plan.Ended() != nil }

func (u *updateMesh) perform(node peer.ID, effects []Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case Send:
			u.inbox = append(u.inbox, func() { u.perform(e.To, u.deliver(node, e.To, e.Message)) })
		case GaveBack:
			u.version(e.Job).coordinator.Returned(u.now, node, &protocol.Return{Job: e.Job, Tasks: e.Tasks, Exit: e.Exit})
		case Conclude:
			u.record(u.version(e.Job), protocol.Fact{Kind: protocol.Failed, Text: e.Text, Cause: e.Cause, Successor: e.Successor})
		case Start:
			v := u.version(e.Job)
			v.replicas = append(v.replicas, &updateReplica{
				node: node, task: e.Task, state: protocol.ReplicaStarting, next: u.now.Add(10 * time.Second),
				lacksPort: !v.portless && u.isPortTaken(node), expires: u.now.Add(cmp.Or(u.startup, worker.DefaultStartup)),
			})
			u.workers[node].SetReplica(e.Job, e.Task, protocol.ReplicaStarting)
		case Stop:
			for _, r := range u.version(e.Job).replicas {
				if r.node == node && r.task == e.Task && r.state != protocol.ReplicaDraining {
					r.state, r.next = protocol.ReplicaDraining, u.now.Add(2*time.Second)
				}
			}
		}
	}
}

func (u *updateMesh) deliver(from, to peer.ID, m protocol.Message) []Effect {
	switch m := m.(type) {
	case *protocol.Offer:
		return u.workers[to].Offered(u.now, from, m, 0, "")
	case *protocol.Award:
		return u.workers[to].Awarded(u.now, from, m, func(protocol.Key) protocol.Needs { return NeedsOf(u.version(m.Job).plan.Manifest, 0) })
	case *protocol.Release:
		return u.workers[to].Released(m)
	case *protocol.Bid:
		return u.version(m.Job).coordinator.Bid(u.now, from, m)
	}
	return nil
}

func (u *updateMesh) step() {
	u.now = u.now.Add(updateStep)
	u.steps++
	for _, n := range u.nodes {
		u.perform(n.ID, u.workers[n.ID].Tick(u.now, n.ID, nil, n.Has))
		for _, c := range u.workers[n.ID].Claims(u.now) {
			coordinator := u.version(c.Job).coordinator
			coordinator.Pinged(u.now, n.ID, n.Boot, c.Tasks, c.Running)
			u.perform(coordinator.self, coordinator.PingedReplicas(u.now, n.ID, c.Replicas))
		}
	}
	ready := 0
	for _, v := range u.versions {
		u.runReplicas(v)
		u.perform(v.coordinator.self, v.coordinator.Tick(u.now))
		if u.steps%int(HandoverEvery/updateStep) == 0 && !v.hasEnded() {
			u.handOver(v)
		}
		ready += v.ready()
	}
	for ; len(u.inbox) > 0; u.inbox = u.inbox[1:] {
		u.inbox[0]()
	}
	u.fewestReady = min(u.fewestReady, ready)
}

func (u *updateMesh) runReplicas(v *updateVersion) {
	for _, r := range slices.Clone(v.replicas) {
		w := u.workers[r.node]
		switch {
		case r.state == protocol.ReplicaReady || u.now.Before(r.next):
		case r.state == protocol.ReplicaStarting && v.hangs && !r.lacksPort && u.now.Before(r.expires):
		case r.state == protocol.ReplicaStarting && !v.hangs && !v.crashes && !r.lacksPort:
			r.state = protocol.ReplicaReady
			w.SetReplica(v.plan.Job, r.task, r.state)
		default:
			v.replicas = lists.Without(v.replicas, r)
			exit := &protocol.Failure{Task: r.task, Kind: v.exit.Kind, Code: v.exit.Code, Text: "exit status 1"}
			u.perform(r.node, w.EndReplica(u.now, v.plan.Job, r.task, time.Second, exit))
		}
	}
}

func (u *updateMesh) handOver(v *updateVersion) {
	for _, job := range v.coordinator.Predecessors() {
		old := u.version(job).coordinator
		if h := v.coordinator.ObservePredecessor(u.now, new(old.State(u.now))); h != nil {
			u.perform(old.self, old.HandOver(u.now, *h, v.plan.Manifest.Created))
		}
	}
}

func (u *updateMesh) pass(d time.Duration) {
	for range d / updateStep {
		u.step()
	}
}

func (u *updateMesh) await(t *testing.T, what string, limit time.Duration, done func() bool) {
	t.Helper()
	for deadline := u.now.Add(limit); !done(); u.step() {
		if u.now.After(deadline) {
			for _, v := range u.versions {
				st := v.coordinator.State(u.now)
				t.Logf("%s, %+v: %s", st.State, st.Service, st.Waiting)
			}
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// complete waits until a version has replaced all others, and checks the fewest ready replicas on the way.
func (u *updateMesh) complete(t *testing.T, v *updateVersion, replicas, fewestReady int) {
	t.Helper()
	u.await(t, "the update", 3*time.Minute, func() bool {
		return v.ready() == replicas && countFunc(u.versions, (*updateVersion).hasEnded) == len(u.versions)-1
	})
	if u.fewestReady < fewestReady {
		t.Errorf("only %d replicas were ready, instead of at least %d", u.fewestReady, fewestReady)
	}
}

func TestUpdateRolls(t *testing.T) {
	for name, c := range map[string]struct{ nodes, before, after, fewestReady int }{
		"with room":              {6, 3, 3, 3},
		"with one spare GPU":     {4, 3, 3, 3},
		"without room":           {3, 3, 3, 2},
		"two without room":       {2, 2, 2, 1},
		"one without room":       {1, 1, 1, 0},
		"to fewer":               {3, 3, 1, 1},
		"to more":                {3, 1, 3, 1},
		"with too little room":   {2, 3, 3, 1},
		"to more than have room": {2, 1, 3, 1},
	} {
		t.Run(name, func(t *testing.T) {
			u, old := newUpdateMesh(t, c.nodes, c.before)
			next := u.submit(c.after, old)
			u.complete(t, next, min(c.nodes, c.after), c.fewestReady)
			st := old.coordinator.State(u.now)
			if st.State != protocol.StateCancelled || st.Cause != protocol.CauseReplaced || st.Service.Successor != next.plan.Job {
				t.Errorf("the old version is %s with the cause %q: %+v", st.State, st.Cause, st.Service)
			}
		})
	}
}

func TestUpdateSurvivesNewCoordinators(t *testing.T) {
	for at := time.Second; at < time.Minute; at += 7 * time.Second {
		for i := range 2 {
			u, old := newUpdateMesh(t, 3, 3)
			next := u.submit(3, old)
			u.pass(at)
			u.restartCoordinator(u.versions[i])
			u.complete(t, next, 3, 2)
		}
	}
}

func TestFailedUpdateLeavesOldVersion(t *testing.T) {
	for _, nodes := range []int{3, 4} {
		u, old := newUpdateMesh(t, nodes, 3)
		broken := u.submit(3, old)
		broken.crashes = true
		u.pass(2 * time.Minute)
		if want := nodes - 1; u.fewestReady != want {
			t.Errorf("on %d nodes, %d replicas were ready instead of %d", nodes, u.fewestReady, want)
		}
		u.fewestReady = math.MaxInt
		u.pass(3 * time.Minute)
		if st := broken.coordinator.State(u.now); u.fewestReady != 3 || old.hasEnded() || !st.Service.CrashLoop {
			t.Errorf("on %d nodes, %d replicas stay ready, and the update is %+v", nodes, u.fewestReady, st.Service)
		}
		u.complete(t, u.submit(3, broken, old), 3, nodes-1)
	}
}

func TestUpdateOfUnfinishedUpdate(t *testing.T) {
	for _, nodes := range []int{2, 3} {
		for at := time.Second; at < 35*time.Second; at += 4 * time.Second {
			u, first := newUpdateMesh(t, nodes, nodes)
			second := u.submit(nodes, first)
			u.pass(at)
			u.complete(t, u.submit(nodes, second, first), nodes, 1)
		}
	}
}

func TestCanceledUpdateReturnsRoom(t *testing.T) {
	u, old := newUpdateMesh(t, 3, 3)
	next := u.submit(3, old)
	u.await(t, "a new replica", time.Minute, func() bool { return next.ready() == 1 })
	u.record(next, protocol.Fact{Kind: protocol.Cancelled})
	u.await(t, "the old version", time.Minute, func() bool { return old.ready() == 3 })
}

func TestUpdateReturnsRoomThatItCannotUse(t *testing.T) {
	r := newRollout(protocol.Service{Replaces: []protocol.CID{simSplits}})
	p, start := r.predecessors[0], time.Unix(1e9, 0)
	p.state, p.nodes, p.until = protocol.ServiceState{Wanted: 2, Running: 2, Ready: 2}, []peer.ID{"a", "b"}, start.Add(time.Hour)
	for _, c := range []struct {
		after time.Duration
		keep  int
	}{{0, 1}, {loanTimeout / 2, 1}, {loanTimeout, protocol.MaxReplicas}, {loanPause, protocol.MaxReplicas}, {loanTimeout + loanPause, 1}} {
		p.state.Running = min(2, p.keep)
		p.state.Ready = p.state.Running
		if r.advance(start.Add(c.after), progress{wanted: 2, full: p.nodes}); p.keep != c.keep {
			t.Errorf("after %v, the old version may keep %d replicas instead of %d", c.after, p.keep, c.keep)
		}
	}
}

func TestUpdateLeavesPredecessorsAloneUntilItMayStart(t *testing.T) {
	old, dependency := protocol.JobID([]byte("old")), protocol.JobID([]byte("dependency"))
	m := serviceManifest(protocol.Service{Min: 1, Max: 1, Replaces: []protocol.CID{old}})
	m.After = []protocol.CID{dependency}
	s, now := aloneCoordinator(1, m)
	s.Begin(now)
	if got := s.Predecessors(); len(got) > 0 {
		t.Errorf("a waiting update observes %v", got)
	}
	s.plan.After.Observe(dependency, &protocol.JobState{State: protocol.StateFinal})
	if got := s.Predecessors(); !slices.Equal(got, []protocol.CID{old}) {
		t.Errorf("the update observes %v, want %s", got, old)
	}
}

func TestServiceIsDownOnlyWithoutAnyReplica(t *testing.T) {
	u, first := newUpdateMesh(t, 1, 1)
	isDown := func(v *updateVersion) bool { return !v.coordinator.State(u.now).Service.DownSince.IsZero() }
	starved := u.submit(1)
	u.require.Cores = 8
	update := u.submit(1, first)
	if u.pass(downAfter / 2); isDown(starved) {
		t.Error("a service is down too early")
	}
	if u.pass(downAfter); !isDown(starved) || isDown(first) || isDown(update) {
		t.Errorf("down: the starved service %v, the old version %v, its update %v", isDown(starved), isDown(first), isDown(update))
	}
	u.record(first, protocol.Fact{Kind: protocol.Cancelled})
	u.await(t, "a replica", time.Minute, func() bool { return !isDown(starved) })
}
