package placement

import "slices"

// reported reports whether a node has listed root i in this round, and verified whether it had also
// listed it before under the same boot ID.
func (p *Placement) reported(n *placementNode, i int) bool { return n.seen == p.round && n.holds[i] }
func (p *Placement) verified(n *placementNode, i int) bool { return n.verified != nil && n.verified[i] }

// current is like reported, for a node without an outstanding request. If late replies could start
// a new round, the replies in flight would be late in turn, and slow nodes would never be verified.
func (p *Placement) current(n *placementNode, i int) bool { return n.open == 0 && p.reported(n, i) }

// reaches reports whether every root has at least copies holders. It runs after each reply, so it
// stops at the first root that falls short, instead of counting them all.
func (p *Placement) reaches(copies int, holds func(*placementNode, int) bool) bool {
	storing := p.usable()
	for i := range p.roots {
		missing := copies
		for _, n := range storing {
			if holds(n, i) {
				if missing--; missing == 0 {
					break
				}
			}
		}
		if missing > 0 {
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

// usable returns the nodes whose copies count.
func (p *Placement) usable() []*placementNode {
	return slices.DeleteFunc(slices.Clone(p.order), func(n *placementNode) bool { return !n.usable() })
}
