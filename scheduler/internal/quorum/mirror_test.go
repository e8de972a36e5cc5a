package quorum

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// mutation breaks one rule about mirrors.
type mutation string

const (
	noMirror       mutation = "no access waits for a stationary node"
	readsAlone     mutation = "a read does not wait for a stationary node"
	readsKeepQuiet mutation = "a read does not pass a chosen value to the stationary node"
	neverConsults  mutation = "an access ignores what the stationary node has"
)

// newLab returns a simulation in which the nodes with some ranks for the entry are stationary.
func newLab(t *testing.T, seed uint64, ranks ...int) (s *accessSim, servers []peer.ID) {
	s = newAccessSim(t, seed, 6)
	s.portables = rendezvous.Portables{}
	for rank, id := range rendezvous.Keepers(accessName.Bucket(), s.ids) {
		if slices.Contains(ranks, rank) {
			servers = append(servers, id)
		} else {
			s.portables[id] = true
		}
	}
	return s, servers
}

// shift lets some nodes be the only live ones, and runs clients on them. Replicas that are new are young.
func (s *accessSim) shift(live []peer.ID, ops int, last []string) {
	s.now = s.now.Add(time.Hour)
	s.alive = func(peer.ID) []peer.ID { return live }
	for _, id := range live {
		s.nodes[id].young = s.now.Add(PromiseFor)
	}
	for i := range min(len(live), len(last)) {
		s.client(s.clients, live[i], ops, &last[i])
		s.clients++
	}
	s.run()
}

// gossip copies the entries of random nodes to others, whether or not a quorum has chosen them.
func (s *accessSim) gossip(times int) {
	for range times {
		s.after(time.Duration(s.rnd.IntN(2000))*time.Millisecond, func() {
			from, to := s.nodes[s.ids[s.rnd.IntN(len(s.ids))]], s.nodes[s.ids[s.rnd.IntN(len(s.ids))]]
			if from.entry != nil && to.promises.Takes(s.now.Add(to.skew), accessName, from.entry.Stamp, false) {
				to.keep(from.signed)
			}
		})
	}
}

// simulateDays runs a day with all nodes, a night without the laptops and another day, and reports whether the
// whole history is that of one register. Nothing but accesses passes between the shifts.
func simulateDays(t *testing.T, seed uint64, m mutation) (s *accessSim, linearizable bool) {
	s, servers := newLab(t, seed, [][]int{{3}, {5}, {2}, {3, 4}, {0, 5}}[seed%5]...)
	s.mutation = m
	s.readOnly = seed%7 < 2
	s.loss = []float64{0, 0.02, 0.1}[seed%3]
	last := make([]string, 3)
	for i := range last {
		s.client(i, s.ids[i], 4, &last[i])
	}
	s.clients = len(last)
	s.crash(int(seed % 2))
	s.gossip(int(seed%4) * 3)
	s.run()

	// A write that a quorum chooses but no mirror gets, and a read just before the laptops leave.
	s.loss, s.losesMirrors = 0, true
	s.shift(s.ids, 1, last[:1])
	s.losesMirrors = false
	s.shift(s.ids, 1, last[:1])

	s.shift(servers, 3, last)
	s.shift(s.ids, 3, last)
	return s, porcupine.CheckOperationsTimeout(register.ToModel(), s.ops, 20*time.Second) == porcupine.Ok
}

// TestLaptopsMayLeaveAtOnce checks that accesses stay linearizable when all portable nodes leave and return.
func TestLaptopsMayLeaveAtOnce(t *testing.T) {
	t.Parallel()
	const seeds = 150
	sure := 0
	for seed := range uint64(seeds) {
		s, linearizable := simulateDays(t, seed, "")
		if !linearizable {
			t.Fatalf("seed %d: %+v", seed, s.ops)
		}
		for _, op := range s.ops {
			if op.Output.(accessOutput).sure {
				sure++
			}
		}
	}
	if sure < 20*seeds {
		t.Errorf("only %d operations succeeded", sure)
	}
}

// TestCheckerCatchesMirrorMutations breaks each rule in turn. Some seed must fail.
func TestCheckerCatchesMirrorMutations(t *testing.T) {
	t.Parallel()
	for _, m := range []mutation{noMirror, readsAlone, readsKeepQuiet, neverConsults} {
		caught := false
		for seed := uint64(0); seed < 150 && !caught; seed++ {
			_, linearizable := simulateDays(t, seed, m)
			caught = !linearizable
		}
		if !caught {
			t.Errorf("every history is linearizable although %s", m)
		}
	}
}

// checkMirrored checks that a quorum has stored a value before it is sent to a mirror.
func (s *accessSim) checkMirrored(a *Access, ask effect.Ask) {
	if ask.Question != AskMirror {
		return
	}
	stored := 0
	for _, id := range a.replicas {
		if e := s.nodes[id].entry; e != nil && e.Stamp.Compare(ask.Ballot) >= 0 {
			stored++
		}
	}
	if stored < a.quorum() {
		s.t.Errorf("a mirror is sent a value that %d of %d replicas have", stored, len(a.replicas))
	}
}

// TestReadOnlyAccessCatchesUp reads on a laptop what the server has written while all replicas were away.
func TestReadOnlyAccessCatchesUp(t *testing.T) {
	s, servers := newLab(t, 1, 4)
	s.readOnly = true
	s.alive = func(peer.ID) []peer.ID { return servers }
	put := func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Value: []byte("v")}, nil }
	s.access(servers[0], put, func(*protocol.Entry, error) {})
	s.run()

	s.alive = func(peer.ID) []peer.ID { return s.ids }
	replicas := rendezvous.Keepers(accessName.Bucket(), s.ids)[:3]
	var got string
	s.access(replicas[0], nil, func(e *protocol.Entry, _ error) { got = valueOf(e) })
	s.run()
	stale := slices.DeleteFunc(replicas, func(id peer.ID) bool { return s.nodes[id].entry != nil })
	if got != "v" || len(stale) > 1 {
		t.Errorf("the value is %q, and %d replicas lack it", got, len(stale))
	}
}

func TestFullOrSilentStationaryNode(t *testing.T) {
	put := func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Value: []byte("v")}, nil }
	for name, c := range map[string]struct {
		ranks        []int
		full, silent bool // the first stationary node
		want         error
		mirrored     bool
	}{
		"full":                 {ranks: []int{4}, full: true},
		"full, with another":   {ranks: []int{4, 5}, full: true, mirrored: true},
		"silent":               {ranks: []int{4}, silent: true, want: ErrNotReached},
		"silent, with another": {ranks: []int{4, 5}, silent: true, mirrored: true},
	} {
		s, servers := newLab(t, 1, c.ranks...)
		s.nodes[servers[0]].full = c.full
		s.side = func(id peer.ID) int {
			if c.silent && id == servers[0] {
				return 1
			}
			return 0
		}
		got := errors.New("the access did not end")
		writer := rendezvous.Keepers(accessName.Bucket(), s.ids)[0]
		a := s.access(writer, put, func(_ *protocol.Entry, err error) { got = err })
		s.run()
		if c.want != nil && !slices.Equal(a.Unconfirmed(), servers) {
			t.Errorf("%s: the access waits for %v", name, a.Unconfirmed())
		}
		if mirrored := s.nodes[servers[len(servers)-1]].entry != nil; !errors.Is(got, c.want) || mirrored != c.mirrored {
			t.Errorf("%s: the error is %v, and a stationary node has the value: %v", name, got, mirrored)
		}
	}
}
