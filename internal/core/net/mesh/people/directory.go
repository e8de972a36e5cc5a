package people

import (
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Directory says which person owns which node. It is immutable, and in the zero value every node is its own owner.
type Directory struct {
	nodes       map[peer.ID]*node     // those that have signed a claim
	acceptances map[peer.ID][]*judged // those that count, by statement.Accepts
}

// Owner returns the owner of a node. A removed machine keeps its owner, unless it was stolen.
func (d *Directory) Owner(id peer.ID) api.Owner {
	return api.Owner{Node: id, Person: d.node(id).person}
}

// Same reports whether two nodes have the same owner.
func (d *Directory) Same(a, b peer.ID) bool { return d.Owner(a).Same(d.Owner(b)) }

// ActsFor reports whether a node's requests count as those of a job's submitter.
func (d *Directory) ActsFor(actor, submitter peer.ID) bool {
	return actor == submitter || d.Same(actor, submitter) && d.node(actor).claim.hasRole(protocol.RoleSubmit)
}

// MayHaveActedFor reports whether ActsFor may ever have been true. It never becomes false again, but any node can
// make it true for itself. It therefore only makes another node's word plausible.
func (d *Directory) MayHaveActedFor(actor, submitter peer.ID) bool {
	return slices.ContainsFunc(d.node(actor).asked, func(person string) bool {
		return slices.Contains(d.node(submitter).asked, person)
	})
}

// Account returns an ID that is equal for exactly the nodes of the same owner. For a person it is no node's.
func (d *Directory) Account(id peer.ID) peer.ID {
	person := d.node(id).person
	if person == "" {
		return id
	}
	return hashID([]byte(domain + person))
}

// Machines returns the present and removed nodes of a person, sorted.
func (d *Directory) Machines(person string) []peer.ID {
	return d.nodesIf(func(n *node) bool { return person != "" && n.person == person })
}

// Ownership describes a node's last claim.
func (d *Directory) Ownership(id peer.ID) api.Ownership {
	n := d.node(id)
	switch {
	case n.person != "":
		return api.Ownership{Person: n.person}
	case n.claim == nil || n.claim.Removed:
		return api.Ownership{}
	}
	return api.Ownership{AsksFor: n.claim.Person, Conflict: !n.isWaiting()}
}

// PersonOfToken returns the person that an inviter has named for the token with a key, or "".
func (d *Directory) PersonOfToken(key, inviter peer.ID) string {
	for _, a := range d.acceptances[key] {
		if a.By == inviter {
			return a.Person
		}
	}
	return ""
}

// InEffect returns the IDs of a node's statements on which any ownership rests, and the other machines that have cited
// it. Those remain valid if its removal lists the IDs.
func (d *Directory) InEffect(id peer.ID) (statements, machines []peer.ID) {
	if n := d.node(id); n.root != nil {
		statements = append(statements, n.claim.id)
	}
	for _, other := range d.nodesIf(func(n *node) bool { return n.root != nil && n.cited.By == id }) {
		n := d.nodes[other]
		statements = append(statements, n.cited.id)
		if other != id && n.isCurrent() {
			machines = append(machines, other)
		}
	}
	return statements, machines
}

// currentMachines returns the nodes that are in some tree of a person and were not removed, even if the trees conflict.
func (d *Directory) currentMachines(person string) []peer.ID {
	return d.nodesIf(func(n *node) bool { return n.isCurrent() && n.claim.Person == person })
}

// roots returns the roots that an admin's acceptance for a person inherits.
func (d *Directory) roots(person string) []peer.ID {
	all := d.nodesIf(func(n *node) bool { return n.root == n && n.claim.Person == person })
	return all[:min(len(all), maxInherited)]
}

// dependents returns the machines, even removed ones, that would lose their owner if a node made another request.
func (d *Directory) dependents(id peer.ID) []peer.ID {
	return d.nodesIf(func(n *node) bool {
		if n.root == nil || n.claim.Distrusted {
			return false
		}
		for n != n.root {
			if n = d.nodes[n.cited.By]; n.id == id {
				return true
			}
		}
		return false
	})
}

func (d *Directory) nodesIf(isWanted func(*node) bool) []peer.ID {
	ids := slices.Sorted(maps.Keys(d.nodes))
	return slices.DeleteFunc(ids, func(id peer.ID) bool { return !isWanted(d.nodes[id]) })
}

// unknown describes every node that has signed no claim.
var unknown node

func (d *Directory) node(id peer.ID) *node {
	if n := d.nodes[id]; n != nil {
		return n
	}
	return &unknown
}
