package repair

import (
	"maps"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// The mutations of a lab. Each breaks one rule about portable nodes.
const (
	rankAlike     mutation = "portable nodes rank like all others"
	forgetLaptops mutation = "an absent portable node is forgotten like any other"
	dropAlike     mutation = "a stationary node drops its copy on the word of portable ones"
)

var labMutations = []mutation{rankAlike, forgetLaptops, dropAlike}

// order returns some nodes in the order in which they get copies.
func (s *repairSim) order(key string, ids []peer.ID) []peer.ID {
	return s.ranking.Last(s.capacities.Rank(key, ids))
}

// ranking returns the ranking that the node follows.
func (n *repairNode) ranking() rendezvous.Portables {
	if n.s.mutation == rankAlike {
		return nil
	}
	return n.s.ranking
}

// order returns the members in the node's view, in the order in which it gives them copies.
func (n *repairNode) order(key string) []peer.ID {
	return n.ranking().Last(n.s.capacities.Rank(key, n.storing))
}

func (n *repairNode) portable() bool { return n.s.ranking[n.id] }

func (s *repairSim) servers() nodeSet {
	return s.nodesWhere(func(n *repairNode) bool { return !n.portable() })
}

// laptops returns the portable nodes in a random order.
func (s *repairSim) laptops() []*repairNode {
	all := slices.DeleteFunc(slices.Clone(s.nodes), func(n *repairNode) bool { return !n.portable() })
	s.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// night lets the laptops leave and return one by one. That must move nothing, even if a server restarts.
func (s *repairSim) night() {
	s.atNight = true
	for _, n := range s.laptops() {
		n.stop()
		s.run(s.rng.IntN(2) * s.rng.IntN(2*simGrace))
	}
	s.run(2 * simGrace)
	s.collect()
	if s.rng.IntN(2) == 0 {
		s.nodes[0].start()
		s.run(lastCopyTime)
	}
	for _, n := range s.laptops() {
		n.start()
		s.run(s.rng.IntN(2) * s.rng.IntN(2*simGrace))
	}
	s.run(2 * simGrace)
	s.atNight = false
}

// trip writes on the laptops while no server is reachable. The servers must have it all soon after they meet.
func (s *repairSim) trip() {
	servers := slices.DeleteFunc(slices.Clone(s.nodes), (*repairNode).portable)
	for _, n := range servers {
		n.stop()
	}
	s.run(maxViewLag + s.rng.IntN(2*simGrace))
	for range 3 {
		s.pin()
		s.submit()
	}
	s.spread()
	s.run(s.rng.IntN(simGrace))
	for _, n := range servers {
		n.start()
	}
	s.run(lastCopyTime)
	s.checkOnServers()
}

// lateWrite writes while all laptops are away. The first to return must get a second copy, although the others
// are still absent.
func (s *repairSim) lateWrite() {
	laptops := s.laptops()
	for _, n := range laptops {
		n.stop()
	}
	s.run(2 * simGrace)
	earlier := maps.Clone(s.items)
	s.pin()
	s.submit()
	s.spread()
	s.run(s.rng.IntN(simGrace))

	laptops[0].start()
	s.run(lastCopyTime)
	for root, item := range s.items {
		if earlier[root] == nil && item.holders.size() < min(safeCopies, item.Copies) {
			s.failf("%s has only one copy, although no absent node has ever held it", string(root))
		}
	}
	for _, n := range laptops[1:] {
		n.start()
	}
}

// labStorm is a storm after which all nodes return, with room.
func (s *repairSim) labStorm() {
	s.storm()
	for _, n := range s.nodes {
		if n.full = false; !n.member() {
			n.start()
		}
	}
}

// checkOnServers checks that a server has every item that any node has.
func (s *repairSim) checkOnServers() {
	for _, g := range s.groups {
		for _, item := range g.items {
			if item.holders != 0 && item.holders&s.servers() == 0 {
				s.failf("%s is only on the portable nodes %b", string(item.Root), item.holders)
			}
		}
	}
}

// simulateLab simulates one to three servers and two to five laptops.
func simulateLab(seed uint64, m mutation) error {
	s := newRepairSim(seed, m)
	servers, laptops := 1+s.rng.IntN(3), 2+s.rng.IntN(4)
	s.ranking = rendezvous.Portables{}
	for i := range laptops {
		s.ranking[peer.ID(rune('a'+servers+i))] = true
	}
	s.populate(seed, servers+laptops)
	for range 3 {
		episodes := []func(){s.night, s.trip, s.lateWrite, s.labStorm}
		i := s.rng.IntN(len(episodes))
		s.logf("episode %d", i)
		episodes[i]()
		s.settle()
		s.checkOnServers()
	}
	s.checkIdle()
	return s.err
}

// TestSimulationLab checks the rules for portable nodes.
func TestSimulationLab(t *testing.T) {
	t.Parallel()
	replay.Each(t, replay.Seeds(), func(seed uint64) error { return simulateLab(seed, "") })
}
