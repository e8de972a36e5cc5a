package scheduler

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// quietLab returns a lab without faults, whose scripts run for longer than any test.
func quietLab(seed uint64, m *protocol.Manifest, stationary, portable int) *sim {
	s := newSim(scenario{
		seed: seed, m: m, size: stationary + portable, lab: newLab(stationary), taskTime: 1000 * time.Hour, bytes: 1,
		delay: 5 * time.Millisecond, ordered: true,
	})
	s.elapse(10 * time.Second)
	return s
}

func (s *sim) node(index int) *simNode { return s.nodes[s.ids[index]] }

// runners returns the indexes of the nodes that run a script, with one entry for each run.
func (s *sim) runners() (nodes []int) {
	for _, r := range s.lab.runs {
		if r.isLive() {
			nodes = append(nodes, r.node.index)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (s *sim) wantRunners(t *testing.T, when string, want ...int) {
	t.Helper()
	if got := s.runners(); !slices.Equal(got, want) || s.seen.broken != nil {
		t.Fatalf("%s, nodes %v run the job, want %v (%v):%s", when, got, want, s.seen.broken, s.describe())
	}
}

func (n *simNode) status() protocol.JobState { return n.coordinator.State(n.now()) }

func TestScriptsPreferStationaryNodes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		quietLab(seed, scriptManifest(2), 1, 5).wantRunners(t, "while the server has room", 0, 0)
	}
	if got := quietLab(1, scriptManifest(3), 1, 1).runners(); !slices.Equal(got, []int{0, 0, 1}) {
		t.Errorf("nodes %v run three scripts, want the server's two slots and the laptop", got)
	}
}

func TestReplicasPreferStationaryNodes(t *testing.T) {
	t.Parallel()
	c := serviceScenario(1, 4, protocol.Service{Min: 2, Max: 2})
	c.lab = newLab(1)
	s := newSim(c)
	s.elapse(3 * spreadEvery)
	if got, want := s.service.ready(), []peer.ID{s.ids[0], s.ids[0]}; !slices.Equal(got, want) || len(s.service.starts) != 2 {
		t.Errorf("%d replicas have started, and %x are ready, want two on the server", len(s.service.starts), got)
	}
}

func TestSmallServerDoesNotDisplaceLaptop(t *testing.T) {
	laptop := Node{Portable: true, Has: protocol.Needs{Cores: 8, Memory: 32 * gib}}
	for _, c := range []struct {
		cores  int
		memory int64
		want   bool
	}{{4, 16 * gib, true}, {3, 64 * gib, false}, {64, 15 * gib, false}} {
		server := Node{Has: protocol.Needs{Cores: c.cores, Memory: c.memory}}
		if got := NewPlan("", scriptManifest(1)).prefersStationary(laptop, []Node{laptop, server}); got != c.want {
			t.Errorf("a server with %d cores and %d GiB is preferred: %v", c.cores, c.memory/gib, got)
		}
	}
}

func TestLoneLaptopWaitsForATakeover(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 1, 2)
	laptop := s.node(1)
	if effects := laptop.coordinator.TakeOver(laptop.now()); effects != nil {
		t.Errorf("a laptop that reaches the server takes the job over: %v", effects)
	}

	s.net.side[laptop.id] = 1
	s.elapse(majorityWait + time.Minute)
	s.wantRunners(t, "while the laptop is alone", 0)
	st := laptop.status()
	if st.Cause != protocol.CauseAway || !strings.Contains(st.Waiting, "job takeover") || !strings.Contains(st.Waiting, "member remove") {
		t.Errorf("the job waits with the cause %q: %s", st.Cause, st.Waiting)
	}

	s.takeOver(laptop)
	s.elapse(10 * time.Second)
	s.wantRunners(t, "after the takeover", 0, 1)

	clear(s.net.side)
	s.elapse(mergeTime)
	s.wantRunners(t, "after the return", 0)

	s.net.side[laptop.id] = 1
	s.elapse(2 * protocol.Grace)
	s.wantRunners(t, "on the next trip", 0)
}

func TestTakeoverDoesNotWaitForASilentRun(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 1, 1)
	laptop := s.node(1)
	s.net.side[laptop.id] = 1
	s.elapse(10 * time.Second)
	s.takeOver(laptop)
	s.elapse(15 * time.Second)
	s.wantRunners(t, "after the takeover", 0, 1)
}

func TestSupersededRunIsNotRepeatedBeforeItsWinnerIsHeard(t *testing.T) {
	t.Parallel()
	for _, superseded := range []bool{false, true} {
		s := quietLab(1, scriptManifest(1), 1, 0)
		n := s.node(0)
		back := &protocol.Return{Job: n.status().Job, Tasks: []protocol.Key{{}}, Superseded: superseded}
		n.coordinator.Returned(n.now(), n.id, back)
		if waits := len(n.coordinator.Tick(n.now())) == 0; waits != superseded {
			t.Errorf("after a return with superseded=%t, the coordinator waits: %t", superseded, waits)
		}
	}
}

func TestHeldBackHeartbeatStopsNoRun(t *testing.T) {
	s, now := aloneCoordinator(3, scriptManifest(1))
	s.Begin(now)
	s.SetAwake(now)
	older, newer := s.Stewards()[1], s.Stewards()[2]
	hear := func(after time.Duration, from peer.ID, generation int64) []Effect {
		c := &protocol.Claim{Tasks: []protocol.Key{{}}, Running: 1, Generations: []int64{generation}}
		s.Pinged(now.Add(after), from, 1, c.Tasks, c.Running)
		return s.PingedRuns(now.Add(after), from, c)
	}

	hear(0, older, 1)
	if effects := hear(protocol.RankWait, newer, 2); len(effects) > 0 {
		t.Fatalf("a heartbeat that may have waited in a socket causes %+v", effects)
	}
	burst := append(hear(protocol.RankWait, older, 1), hear(protocol.RankWait+time.Millisecond, older, 1)...)
	if effects := append(burst, hear(2*protocol.RankWait, newer, 2)...); len(effects) > 0 {
		t.Fatalf("heartbeats that have arrived all at once cause %+v", effects)
	}
	if effects := hear(2*protocol.RankWait, older, 1); len(effects) != 1 || effects[0].(Send).To != newer {
		t.Errorf("a fresh heartbeat causes %+v, want the newer run to stop", effects)
	}
}

func TestMajorityOfLaptopsGoesOn(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 1, 2)
	s.switchOff(s.node(0), time.Hour)
	s.elapse(majorityWait - time.Second)
	s.wantRunners(t, "before the wait is over")
	if s.elapse(20 * time.Second); len(s.runners()) != 1 {
		t.Errorf("nodes %v run the job after the wait", s.runners())
	}
}

func TestLaptopRunsWhatOnlyItCan(t *testing.T) {
	t.Parallel()
	m := scriptManifest(1)
	m.Require.Nodes = []string{simID(1).String()}
	s := quietLab(1, m, 1, 1)
	s.wantRunners(t, "at first", 1)
	s.net.side[s.ids[1]] = 1
	s.switchOff(s.node(1), time.Second)
	s.elapse(20 * time.Second)
	s.wantRunners(t, "after a restart without a network", 1)
}

func TestJobThatIsSubmittedOfflineRuns(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 1, 1)
	laptop := s.node(1)
	s.switchOff(s.node(0), time.Hour)
	laptop.disk = newDisk() // so that the job is new to it
	laptop.boot()
	laptop.know()
	laptop.state(protocol.Fact{Kind: protocol.Committed, Copies: 1})
	laptop.perform(laptop.coordinator.Begin(laptop.now()))
	s.elapse(5 * time.Second)
	s.wantRunners(t, "after the submission", 1)

	s.switchOff(laptop, time.Second)
	s.elapse(20 * time.Second)
	s.wantRunners(t, "after a restart", 1)
}

func TestNodeThatStartsAloneWaitsForTheGrace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                 string
		stationary, portable int
		waits                bool
	}{
		{"one of three servers", 3, 0, true},
		{"the server of laptops", 1, 2, false},
		{"a mesh of one", 1, 0, false},
		{"one of two laptops without a server", 0, 2, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := quietLab(1, scriptManifest(1), c.stationary, c.portable)
			for i := 1; i < s.size; i++ {
				s.switchOff(s.node(i), time.Hour)
			}
			s.switchOff(s.node(0), time.Second)
			if s.elapse(protocol.Grace - time.Second); c.waits != (len(s.runners()) == 0) {
				t.Errorf("nodes %v run the job within the grace:%s", s.runners(), s.describe())
			}
			s.elapse(10 * time.Second)
			s.wantRunners(t, "after the grace", 0)
		})
	}
}

func TestSilentRunIsShownWithinSeconds(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 3, 0)
	worker := s.lab.runs[0].node
	s.net.side[worker.id] = 1
	s.sleep(worker, time.Hour)
	left := s.now
	s.elapse(3 * time.Second)

	var st protocol.JobState
	s.each(func(n *simNode) bool { return n != worker && n.coordinator.Acting() }, func(n *simNode) { st = n.status() })
	if len(st.Silent) != 1 || st.Silent[0].Worker != worker.id || st.Cause != protocol.CauseSilent {
		t.Fatalf("the silent runs are %v, and the cause is %q", st.Silent, st.Cause)
	}
	repeat := st.Silent[0].RepeatAt
	if repeat.Sub(left.Add(protocol.Grace)).Abs() > time.Second {
		t.Errorf("the run is to be repeated %v after its node has left", repeat.Sub(left))
	}
	if s.elapse(repeat.Sub(s.now) + time.Second); len(s.lab.runs) != 2 || s.lab.runs[1].began.Before(repeat) {
		t.Errorf("there are %d runs a second after that time", len(s.lab.runs))
	}
}

func TestPortableNodesCoordinateLast(t *testing.T) {
	nodes := []Node{{ID: "a", Portable: true}, {ID: "b", Portable: true}, {ID: "c", Portable: true}, {ID: "server"}}
	for i := range 20 {
		m, job := scriptManifest(1), protocol.NewCID(protocol.CodecDagCBOR, []byte{byte(i)})
		s := NewSteward(NewPlan(job, m), "a", nil)
		if s.SetNodes(noon, nodes); s.Stewards()[0] != "server" {
			t.Errorf("the coordinators are %q", s.Stewards())
		}
	}
}

func TestCoordinatorCollectsClaimsAfterAHold(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 3, 0)
	n := s.nodes[s.node(0).coordinator.Stewards()[0]]
	other := n.coordinator.Stewards()[1]
	s.each(up, func(x *simNode) {
		if x != n {
			s.switchOff(x, time.Hour)
		}
	})
	s.switchOff(n, time.Second)
	s.elapse(20 * time.Second)

	now := n.now()
	n.coordinator.Fellow(now, other)
	if effects := n.coordinator.Tick(now); len(effects) > 0 {
		t.Errorf("the first heartbeat causes %+v, before any claim can have arrived", effects)
	}
	if effects := n.coordinator.Tick(now.Add(protocol.RankWait)); len(effects) == 0 {
		t.Error("the coordinator offers nothing after the wait for claims")
	}
}

// The vacancy is old, so the service does not wait for the server before it asks the laptop.
func TestReplicaAwaitsAGatheringServer(t *testing.T) {
	for _, isSuspect := range []bool{false, true} {
		s, now := aloneCoordinator(1, serviceManifest(protocol.Service{Min: 1, Max: 1}))
		server := s.cluster.live[0]
		server.Has = simHas
		laptop := server
		laptop.ID = "laptop"
		laptop.Portable = true
		s.SetNodes(now, []Node{server, laptop})

		// answer returns the tasks that the laptop wins while no time passes.
		answer := func(effects []Effect, bids map[peer.ID]protocol.Bid) (won int) {
			for handled := 0; len(effects) > 0; handled++ {
				if handled > 100 {
					t.Fatal("the offers have no end")
				}
				won += awards(effects[:1])[laptop.ID]
				send, _ := effects[0].(Send)
				effects = effects[1:]
				if o, isOffer := send.Message.(*protocol.Offer); isOffer {
					bid := bids[send.To]
					bid.Job, bid.Reservation = o.Job, o.Reservation
					effects = append(effects, s.Bid(now, send.To, &bid)...)
				}
			}
			return won
		}

		answer(s.Begin(now), map[peer.ID]protocol.Bid{server.ID: {Refusal: "not yet"}, laptop.ID: {Refusal: "not yet"}})
		now = now.Add(2 * noRoomAfter)
		bids := map[peer.ID]protocol.Bid{server.ID: {Ticket: &protocol.Ticket{Renew: time.Minute}}, laptop.ID: {Tasks: 1}}
		offers := s.Tick(now)
		if isSuspect {
			s.auction.restarts.nodes[server.ID] = nodeFailures{count: suspectAfter, last: now}
		}
		if won := answer(offers, bids); (won == 1) != isSuspect {
			t.Errorf("with suspect=%t, the laptop gets %d replicas at once", isSuspect, won)
		}
		now = now.Add(noRoomAfter)
		if !isSuspect && answer(s.Tick(now), bids) != 1 {
			t.Error("the laptop gets no replica after the server has had its time")
		}
	}
}
