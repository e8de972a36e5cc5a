package placement

import (
	"slices"
	"time"
)

// reported reports whether a node has listed root i in this round, and verified whether it had also
// listed it before under the same boot ID.
func (p *Placement) reported(n *placementNode, i int) bool { return n.seen == p.round && n.holds[i] }
func (p *Placement) verified(n *placementNode, i int) bool { return n.verified != nil && n.verified[i] }

// current is like reported, for a node without an outstanding request. If late replies could start
// a new round, the replies in flight would be late in turn, and slow nodes would never be verified.
func (p *Placement) current(n *placementNode, i int) bool { return n.open == 0 && p.reported(n, i) }

// reaches reports whether every root has at least copies holders, and awaits no stationary one. It runs
// after each reply, so it stops at the first root that falls short, instead of counting them all.
func (p *Placement) reaches(now time.Time, copies int, holds func(*placementNode, int) bool) bool {
	storing := p.usable()
	hasPortables := slices.ContainsFunc(storing, func(n *placementNode) bool { return n.portable })
	for i := range p.roots {
		missing := copies
		for _, n := range storing {
			if holds(n, i) {
				if missing--; missing == 0 {
					break
				}
			}
		}
		if missing > 0 || hasPortables && p.awaitsStationary(now, i, copies, holds) {
			return false
		}
	}
	return true
}

// count counts, for each root, the nodes that hold it.
func (p *Placement) count(holds func(*placementNode, int) bool) []int {
	counts := make([]int, len(p.roots))
	for _, n := range p.usable() {
		for i := range counts {
			if holds(n, i) {
				counts[i]++
			}
		}
	}
	return counts
}

// tally counts the copies of each root.
type tally struct{ all, stationary []int }

func (t tally) add(n *placementNode, i int) {
	t.all[i]++
	if !n.portable {
		t.stationary[i]++
	}
}

// before returns the copies of root i that can make one on n needless. Those on portable nodes never
// replace one on a stationary node.
func (t tally) before(n *placementNode, i int) int {
	if n.portable {
		return t.all[i]
	}
	return t.stationary[i]
}

// usable returns the nodes whose copies count.
func (p *Placement) usable() []*placementNode {
	return slices.DeleteFunc(slices.Clone(p.order), func(n *placementNode) bool { return !n.usable() })
}

// Copies returns the target, which is lower than requested if too few live nodes have free space. A
// node is discounted only if it is offline or reports a full disk. One that is silent, unreachable
// or refuses for another reason may just be slow, which must not cost a copy (rule R17).
func (p *Placement) Copies() int {
	roomy := 0
	var full []*placementNode
	for _, n := range p.order {
		switch {
		case !n.counts || n.offline:
		case n.full:
			full = append(full, n)
		default:
			roomy++
		}
	}
	if roomy >= p.want {
		return p.want
	}
	return min(p.want, roomy+p.fewestAmong(full))
}

// fewestAmong returns the lowest number of copies of any root that some nodes have reported.
func (p *Placement) fewestAmong(nodes []*placementNode) int {
	fewest := len(nodes)
	for i := 0; i < len(p.roots) && fewest > 0; i++ {
		copies := 0
		for _, n := range nodes {
			if len(n.holds) > 0 && n.holds[i] {
				copies++
			}
		}
		fewest = min(fewest, copies)
	}
	return fewest
}
