package scheduler

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// simService is the program of a simulated service, and what its replicas have done.
type simService struct {
	slots      int                            // of each node
	load       time.Duration                  // until a replica is ready
	exitsAfter func(n *simNode) time.Duration // 0 means never; may be nil

	replicas    []*simReplica // may include those of earlier boots
	starts      []time.Time
	fewestReady int // that a deliberate stop has left
}

type simReplica struct {
	node  *simNode
	boot  uint64
	task  protocol.Key
	state protocol.ReplicaState
}

func serviceManifest(spec protocol.Service) *protocol.Manifest {
	m := simManifest(spec.Tasks(), 0, false)
	m.Policy.Script = true
	m.Service = spec
	return m
}

func serviceScenario(seed uint64, size int, spec protocol.Service) scenario {
	return scenario{
		seed: seed, class: "service", size: size, m: serviceManifest(spec), delay: 5 * time.Millisecond, ordered: true,
		service: &simService{slots: 2, load: 2 * time.Second, fewestReady: math.MaxInt},
	}
}

func (n *simNode) beginReplica(e Start) {
	sv := n.s.service
	r := &simReplica{node: n, boot: n.starts, task: e.Task, state: protocol.ReplicaStarting}
	sv.replicas = append(sv.replicas, r)
	sv.starts = append(sv.starts, n.s.now)
	n.worker.SetReplica(e.Job, e.Task, r.state)
	n.later(sv.load, func() {
		if r.state == protocol.ReplicaStarting {
			r.state = protocol.ReplicaReady
			n.worker.SetReplica(e.Job, e.Task, r.state)
		}
	})
	if sv.exitsAfter == nil {
		return
	}
	if d := sv.exitsAfter(n); d > 0 {
		exit := &protocol.Failure{Task: e.Task, Kind: protocol.FailExit, Text: "exit status 1", Tail: []byte("out of luck\n")}
		n.later(d, func() { r.end(exit) })
	}
}

func (n *simNode) stopReplica(k protocol.Key) {
	sv := n.s.service
	for _, r := range sv.live() {
		if r.node != n || r.task != k || r.state == protocol.ReplicaDraining {
			continue
		}
		wasReady := r.state == protocol.ReplicaReady
		r.state = protocol.ReplicaDraining
		if wasReady {
			sv.fewestReady = min(sv.fewestReady, len(sv.ready()))
		}
		n.later(time.Second, func() { r.end(nil) })
	}
}

func (r *simReplica) end(exit *protocol.Failure) {
	n, sv := r.node, r.node.s.service
	if slices.Contains(sv.replicas, r) {
		sv.replicas = lists.Without(sv.replicas, r)
		r.state = ""
		n.perform(n.worker.EndReplica(n.now(), n.s.job, r.task, time.Second, exit))
	}
}

func (sv *simService) live() []*simReplica {
	return slices.DeleteFunc(slices.Clone(sv.replicas), func(r *simReplica) bool { return !r.node.up || r.node.starts != r.boot })
}

// ready returns the node of each ready replica.
func (sv *simService) ready() (nodes []peer.ID) {
	for _, r := range sv.live() {
		if r.state == protocol.ReplicaReady {
			nodes = append(nodes, r.node.id)
		}
	}
	return nodes
}

// has reports whether exactly n replicas exist, and are ready on so many nodes.
func (sv *simService) has(n, nodes int) bool {
	ready := sv.ready()
	return len(sv.live()) == n && len(ready) == n && len(lists.AppendNew(nil, ready...)) == nodes
}

// elapse advances time by d.
func (s *sim) elapse(d time.Duration) {
	until := s.now.Add(d)
	for s.queue.Len() > 0 && !s.queue[0].at.After(until) {
		e := s.pop()
		s.now = e.at
		e.do()
	}
	s.now = until
}

// reaches advances time until n replicas are ready on so many nodes, and no others exist.
func (s *sim) reaches(n, nodes int, limit time.Duration) error {
	for deadline := s.now.Add(limit); !s.service.has(n, nodes); s.elapse(100 * time.Millisecond) {
		if s.now.After(deadline) {
			return fmt.Errorf("after %v, there are %d replicas, ready on %x, instead of %d on %d nodes:%s",
				limit, len(s.service.live()), s.service.ready(), n, nodes, s.describe())
		}
	}
	return s.seen.broken
}

func (s *sim) mustReach(t *testing.T, n, nodes int, limit time.Duration) {
	t.Helper()
	if err := s.reaches(n, nodes, limit); err != nil {
		t.Fatal(err)
	}
}

// leader returns the first coordinator.
func (s *sim) leader() *simNode { return s.nodes[Stewards(s.job, 1, s.storing(s.live()))[0]] }

func (s *sim) status() protocol.JobState { return s.leader().coordinator.State(s.leader().now()) }

// startService returns a service whose replicas have settled.
func startService(t *testing.T, c scenario) *sim {
	t.Helper()
	s := newSim(c)
	s.mustReach(t, c.m.Service.Min, min(c.m.Service.Min, c.size), 30*time.Second)
	s.elapse(2 * settledAfter)
	return s
}

// faultyServiceScenario has the faults of a job that would take about 20 seconds.
func faultyServiceScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 23))
	size, replicas := 3+rng.IntN(4), 1+rng.IntN(5)
	c := serviceScenario(seed, size, protocol.Service{Min: replicas, Max: replicas})
	c.loss, c.repeat, c.ordered = 0.05, 0.05, false
	c.skew, c.blind, c.keepDisks = rng.IntN(2) == 0, rng.IntN(2) == 0, true
	c.taskTime = 80 * time.Second * time.Duration(size) / time.Duration(c.m.Tasks())
	all := []func(*sim){crashes, hangs, partition, oneWayCuts}
	c.faults = [][]func(*sim){all[:1], all[1:2], all[2:3], all[3:], all}[seed%5]
	return c
}

// TestSimulationKeepsReplicas checks that a service returns to its size, spread over the nodes, and stays there.
func TestSimulationKeepsReplicas(t *testing.T) {
	t.Parallel()
	eachSeed(t, max(5, replay.Seeds()), faultyServiceScenario, func(c scenario) error {
		s := newSim(c)
		s.schedule()
		s.elapse(s.lastFault.Sub(s.now) + 2*c.m.Traits().Timeouts.Claim)
		want := c.m.Service.Min
		if err := s.reaches(want, min(want, len(s.live())), 90*time.Second); err != nil {
			return err
		}
		starts := len(s.service.starts)
		s.elapse(2 * spreadEvery)
		if more := len(s.service.starts) - starts; more > 0 || len(s.service.ready()) != want {
			return fmt.Errorf("without a fault, %d more replicas have started, and %d of %d are ready", more, len(s.service.ready()), want)
		}
		return nil
	})
}

// failingLabService has a server and laptops that come and go. Until the last fault, its replicas exit early.
func failingLabService(seed uint64) scenario {
	return labScenarioOf([]class{{"failing service", func(c *scenario, rng *rand.Rand) {
		replicas := 1 + rng.IntN(2)
		c.m = serviceManifest(protocol.Service{Min: replicas, Max: replicas})
		c.lab.stationary = 1
		c.service = &simService{slots: 2, load: 2 * time.Second, exitsAfter: func(n *simNode) time.Duration {
			lasts := time.Second + n.s.upTo(10*time.Second)
			if n.s.now.Add(lasts).After(n.s.lastFault) {
				return 0
			}
			return lasts
		}}
	}}}, seed)
}

// TestSimulationRestartsReplicasInALab checks that a service avoids its failing server without a standstill.
func TestSimulationRestartsReplicasInALab(t *testing.T) {
	t.Parallel()
	eachSeed(t, max(5, replay.Seeds()), failingLabService, func(c scenario) error { return newSim(c).runLab() })
}

func TestServiceStopsThirdRunOfATask(t *testing.T) {
	s := startService(t, serviceScenario(1, 3, protocol.Service{Min: 1, Max: 1}))
	s.each(up, func(n *simNode) { s.net.side[n.id] = n.index })
	s.mustReach(t, 3, 3, 30*time.Second)
	clear(s.net.side)
	s.mustReach(t, 1, 1, 30*time.Second)
	if fewest := s.service.fewestReady; fewest != 1 {
		t.Errorf("a stop left %d replicas ready", fewest)
	}
}

func TestServiceReplacesFrozenNode(t *testing.T) {
	c := serviceScenario(1, 4, protocol.Service{Min: 3, Max: 3})
	c.blind = true
	s := startService(t, c)
	s.nodes[s.service.ready()[0]].hangs = s.now.Add(30 * time.Second)
	s.mustReach(t, 4, 4, 15*time.Second) // with the frozen one
	s.mustReach(t, 3, 3, time.Minute)
	if fewest := s.service.fewestReady; fewest != 3 {
		t.Errorf("a stop left %d replicas ready", fewest)
	}
}

func TestServiceMovesWithoutLoss(t *testing.T) {
	pause := func(n *simNode) {
		n.paused = true
		n.perform(n.worker.Pause())
	}
	for name, evict := range map[string]func(*simNode){"pause": pause, "drain": func(n *simNode) { n.drain(false) }} {
		t.Run(name, func(t *testing.T) {
			c := serviceScenario(2, 3, protocol.Service{Min: 3, Max: 3})
			c.service.load = 20 * time.Second
			s := startService(t, c)
			n := s.leader()
			evict(n)
			s.mustReach(t, 3, 2, 40*time.Second)
			if s.elapse(time.Second); n.up {
				n.paused = false
				n.perform(n.worker.Resume(n.now()))
			} else {
				n.boot()
			}
			s.mustReach(t, 3, 3, time.Minute)
			if fewest := s.service.fewestReady; fewest != 3 {
				t.Errorf("a stop left %d replicas ready", fewest)
			}
		})
	}
	for _, size := range []int{1, 2} {
		t.Run(fmt.Sprint("no room on ", size), func(t *testing.T) {
			c := serviceScenario(3, size, protocol.Service{Min: size, Max: size})
			c.service.slots = 1
			s := startService(t, c)
			pause(s.leader())
			s.mustReach(t, size-1, size-1, 10*time.Second)
			if s.elapse(2 * noRoomAfter); !strings.Contains(s.status().Waiting, "no room for 1 of") {
				t.Errorf("it waits for %q", s.status().Waiting)
			}
		})
	}
}

func TestServiceAvoidsBrokenNode(t *testing.T) {
	c := serviceScenario(4, 3, protocol.Service{Min: 3, Max: 3})
	c.service.exitsAfter = func(n *simNode) time.Duration { return time.Duration(n.index%2) * time.Second }
	s := newSim(c)
	s.mustReach(t, 3, 2, 30*time.Second)
	s.elapse(time.Minute)
	if st := s.status(); st.Service.CrashLoop || st.Service.Restarts != suspectAfter {
		t.Errorf("the service is %+v", st.Service)
	}
}

func TestServiceFollowsDemand(t *testing.T) {
	s := newSim(serviceScenario(5, 4, protocol.Service{Max: 3, Idle: 20 * time.Second}))
	open := 0
	var report func()
	report = func() {
		for _, id := range Stewards(s.job, s.m.Copies, s.live()) {
			if n := s.nodes[id]; n.plan != nil {
				n.coordinator.Demand(n.now(), Balancer{ID: 1}, open/2)
				n.coordinator.Demand(n.now(), Balancer{ID: 2}, open-open/2)
			}
		}
		s.after(DemandEvery, report)
	}
	report()
	hold := func(requests int, d time.Duration, replicas int) {
		t.Helper()
		open = requests
		s.elapse(d)
		s.mustReach(t, replicas, replicas, 0)
	}
	hold(0, 10*time.Second, 0)
	hold(1, 6*time.Second, 1)
	hold(100, time.Second, 1)
	hold(defaultPerReplica, 10*time.Second, 1) // the burst was too short
	hold(100, 15*time.Second, 3)
	s.crash(s.leader(), false, time.Second) // the next coordinator relearns the demand
	hold(100, 40*time.Second, 3)
	hold(defaultPerReplica+1, 15*time.Second, 3)
	hold(defaultPerReplica+1, 10*time.Second, 2)
	hold(0, 25*time.Second, 0)
	if st := s.status(); st.State != protocol.StateRunning || st.Waiting != "" {
		t.Errorf("an idle service is %s, and waits for %q", st.State, st.Waiting)
	}

	s.service.load = time.Minute
	open = 1
	s.elapse(time.Second)
	hold(0, 70*time.Second, 1) // it loads for longer than it may be idle
	hold(0, 20*time.Second, 0)
}

func TestServiceBacksOff(t *testing.T) {
	c := serviceScenario(6, 1, protocol.Service{Min: 1, Max: 1})
	c.service.exitsAfter = func(*simNode) time.Duration { return time.Millisecond }
	s := newSim(c)
	s.elapse(4 * time.Minute)
	for i, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		gap := s.service.starts[i+1].Sub(s.service.starts[i])
		if want := seconds * time.Second; gap < want || gap > want+2*RestEvery {
			t.Errorf("restart %d took %v instead of %v", i+1, gap, want)
		}
	}
	st, exits := s.status(), s.leader().coordinator.Exits()
	if !st.Service.CrashLoop || !strings.HasSuffix(st.Waiting, "exit status 1") || string(exits[0].Tail) != "out of luck\n" {
		t.Errorf("the service is %+v, waits for %q, and has the exits %v", st.Service, st.Waiting, exits)
	}
	if began := st.Service.LoopBegan; began.IsZero() || !began.Before(s.leader().coordinator.service.restarts.failed) {
		t.Errorf("the crash loop began at %v, want the time of its first exit", began)
	}

	s.service.exitsAfter = func(*simNode) time.Duration { return 2 * stableAfter }
	s.mustReach(t, 1, 1, 70*time.Second)
	s.elapse(2*stableAfter + time.Second) // a stable replica is replaced at once
	if s.mustReach(t, 1, 1, 0); s.status().Service.CrashLoop {
		t.Error("the crash loop has not ended")
	}
}

func TestIdleBalancersDoNotHideDemand(t *testing.T) {
	sc, now := newScaler(protocol.Service{Max: 2}), time.Unix(1e9, 0)
	for id := range uint64(maxBalancers) {
		sc.report(now, Balancer{Node: "idle", ID: id}, 0)
	}
	sc.report(now, Balancer{Node: "busy"}, 1)
	if need := sc.need(now); need != 1 {
		t.Errorf("%d replicas are needed for one request", need)
	}
}
