package ranknet

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUnreachable means that the nodes of an attempt cannot use their machines' network.
var ErrUnreachable = errors.New("--host-network does not work between these nodes")

const privateRemedy = "omit --host-network to get a private network"

// choose returns the best candidate of each rank that all nodes have reached. Offers and reached are by rank.
func choose(nodes []Node, offers []offer, reached []reach) (chosen []candidate, err error) {
	for rank, o := range offers {
		best := -1
		for i := range slices.Backward(o.Candidates) {
			if len(missedBy(reached, rank, i)) == 0 {
				best = i
			}
		}
		if best < 0 {
			return nil, unreachable(nodes, rank, o, reached)
		}
		address := o.Candidates[best].Prefix.Addr()
		if other := slices.IndexFunc(chosen, func(c candidate) bool { return c.Prefix.Addr() == address }); other >= 0 {
			return nil, fmt.Errorf("%w: nodes %s and %s share the address %s, so their ranks cannot be told apart; "+
				"run one node on that machine, or %s", ErrUnreachable, nodes[other].Name, nodes[rank].Name, address, privateRemedy)
		}
		chosen = append(chosen, o.Candidates[best])
	}
	return chosen, nil
}

// missedBy returns the ranks whose nodes have not reached one of a rank's candidates.
func missedBy(reached []reach, rank, index int) (ranks []int) {
	for from, r := range reached {
		if !r.has(rank, index) {
			ranks = append(ranks, from)
		}
	}
	return ranks
}

// unreachable names a node that misses the rank's most widely reached address.
func unreachable(nodes []Node, rank int, o offer, reached []reach) error {
	var fewest []int
	for i, c := range o.Candidates {
		missed := missedBy(reached, rank, i)
		if !c.Prefix.Addr().IsLoopback() && (fewest == nil || len(missed) < len(fewest)) {
			fewest = missed
		}
	}
	if fewest == nil {
		return fmt.Errorf("%w: node %s has no IPv4 address that others could reach; %s", ErrUnreachable, nodes[rank].Name, privateRemedy)
	}
	from := fewest[0]
	var tried []string
	for i, c := range o.Candidates {
		if !c.Prefix.Addr().IsLoopback() && !reached[from].has(rank, i) {
			tried = append(tried, c.Prefix.Addr().String())
		}
	}
	return fmt.Errorf("%w: node %s cannot connect to node %s at %s; allow TCP on all ports between them, "+
		"choose nodes of one network with --require label=NAME, or %s",
		ErrUnreachable, nodes[from].Name, nodes[rank].Name, strings.Join(tried, " or "), privateRemedy)
}

// hostEnv names the chosen interface of a rank to the libraries that would otherwise guess.
func hostEnv(chosen []candidate, rank int, rdma bool) []string {
	own := chosen[rank].Interface
	// Open MPI passes the first rank's setting to all, so it gets the subnets unless the names agree.
	shared := own
	if slices.ContainsFunc(chosen, func(c candidate) bool { return c.Interface != own }) {
		var subnets []string
		for _, c := range chosen {
			subnets = append(subnets, c.Prefix.Masked().String())
		}
		slices.Sort(subnets)
		shared = strings.Join(slices.Compact(subnets), ",")
	}
	env := append(interfaceEnv(own), "HYDRA_IFACE="+own, "OMPI_MCA_btl_tcp_if_include="+shared, "OMPI_MCA_oob_tcp_if_include="+shared)
	if shared == own && !rdma { // mpirun passes these on too, and they would hide a faster fabric
		env = append(env, "UCX_NET_DEVICES="+own, "FI_TCP_IFACE="+own)
	}
	return env
}
