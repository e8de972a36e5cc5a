package people

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/protocol"
)

// judged is a record with what the removals say about its signer.
type judged struct {
	*record
	auth.Standing
}

// node is what follows from all statements for one node that has signed a claim.
type node struct {
	id    peer.ID
	asked []string // the persons of all its claims, even of those that do not count

	claim     *judged // the last that counts, or nil
	isDivided bool    // it has signed two different last claims
	cited     *judged // the acceptance that claim confirms; nil unless that covers the claim
	root      *node   // of its tree; nil unless the citations lead to one
	person    string
}

// isCurrent reports whether the node is in a tree, and was not removed.
func (n *node) isCurrent() bool { return n.root != nil && !n.claim.Removed }

// isWaiting reports whether the node's last claim is a request.
func (n *node) isWaiting() bool { return n.claim != nil && !n.isDivided && !n.claim.isConfirmation() }

// isCoveredBy reports whether an acceptance is for the node's last claim.
func (n *node) isCoveredBy(a *judged) bool {
	isForNode := a.Accepts == n.id || a.Accepts == n.claim.signer.Token && a.Seq == firstSeq
	return isForNode && a.Person == n.claim.Person && a.Seq == n.claim.Seq
}

// evaluate returns the directory that follows from some records, given what is known of their signers.
func evaluate(records []*record, standing func(auth.Signer) auth.Standing) *Directory {
	d := &Directory{nodes: map[peer.ID]*node{}, acceptances: map[peer.ID][]*judged{}}
	for _, r := range records {
		j := &judged{r, standing(r.signer)}
		if !r.isAcceptance() {
			d.noteClaim(j)
		} else if j.Upholds(r.id) {
			d.acceptances[r.Accepts] = append(d.acceptances[r.Accepts], j)
		}
	}
	d.growTrees()

	trees := map[string]forest{}
	for _, n := range d.nodes {
		if n.root != nil {
			trees[n.claim.Person] = append(trees[n.claim.Person], n)
		}
	}
	for person, f := range trees {
		for _, n := range f.owned() {
			n.person = person
		}
	}
	return d
}

// noteClaim makes a claim the last of its node, if it counts and is that.
func (d *Directory) noteClaim(r *judged) {
	n := d.nodes[r.By]
	if n == nil {
		n = &node{id: r.By}
		d.nodes[r.By] = n
	}
	if !slices.Contains(n.asked, r.Person) {
		n.asked = append(n.asked, r.Person)
	}
	switch {
	case !r.Upholds(r.id):
	case n.claim == nil || compareClaims(r.record, n.claim.record) > 0:
		n.claim = r
		n.isDivided = false
	case compareClaims(r.record, n.claim.record) == 0:
		n.isDivided = true
		if r.id < n.claim.id { // so that the order of the records does not show
			n.claim = r
		}
	}
}

// acceptancesOf returns the acceptances of a node's last claim.
func (d *Directory) acceptancesOf(n *node) []*judged {
	all := slices.Concat(d.acceptances[n.id], d.acceptances[n.claim.signer.Token])
	return slices.DeleteFunc(all, func(a *judged) bool { return !n.isCoveredBy(a) })
}

// growTrees sets the root of each node that is reached from one. A cycle of citations is not.
func (d *Directory) growTrees() {
	var reached []*node
	children := map[peer.ID][]*node{}
	for _, n := range d.nodes {
		if n.claim == nil || n.isDivided {
			continue
		}
		for _, a := range d.acceptancesOf(n) {
			if a.id == n.claim.Cites {
				n.cited = a
			}
		}
		switch {
		case n.cited == nil:
		case !n.cited.AsAdmin && n.cited.hasRole(protocol.RoleSubmit):
			children[n.cited.By] = append(children[n.cited.By], n)
		case n.cited.AsAdmin && n.cited.hasRole(protocol.RoleAdmin):
			n.root = n
			reached = append(reached, n)
		}
	}

	for i := 0; i < len(reached); i++ {
		parent := reached[i]
		for _, child := range children[parent.id] {
			if child.claim.Person == parent.claim.Person {
				child.root = parent.root
				reached = append(reached, child)
			}
		}
	}
}

// forest holds the nodes of all trees that have one person's name.
type forest []*node

// owned returns the nodes that belong to the person. Those are the only tree that still has a machine, and the trees
// that it inherits. If none has a machine, they are all trees.
func (f forest) owned() (owned []*node) {
	var current *node // the root of that tree
	for _, n := range f {
		if !n.isCurrent() {
			continue
		}
		if current != nil && current != n.root {
			return nil
		}
		current = n.root
	}

	for _, n := range f {
		isInTree := current == nil || n.root == current || slices.Contains(current.cited.Inherits, n.root.id)
		if isInTree && !n.claim.Distrusted {
			owned = append(owned, n)
		}
	}
	return owned
}
