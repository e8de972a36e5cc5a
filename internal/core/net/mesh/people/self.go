package people

import (
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// maxNamed bounds the nodes that an error names.
const maxNamed = 4

// Ask makes this node ask to belong to a person. If it is an admin and the person has no machine, it accepts itself.
// Ask fails with api.ErrInput, and with api.ErrUnreachable if only the other members can know the node's present owner.
func (s *Set) Ask(person string) error {
	if err := protocol.CheckPerson(person); err != nil {
		return cause.Reword(api.ErrInput, err.Error())
	}
	if s.cfg.Self.Chain.HasTerms(protocol.Terms{Ephemeral: true}) {
		return cause.Reword(api.ErrInput, "an ephemeral node cannot belong to "+person)
	}
	return s.act(func(self *node) error {
		if self.person == person {
			return nil
		}
		if !s.isInformed && !s.cfg.IsAlone() {
			return cause.Reword(api.ErrUnreachable, "this node has no record of whether it has an owner already, "+
				"and reaches no member that could tell it")
		}
		if err := s.request(self, person); err != nil {
			return err
		}
		if s.Directory().CheckAcceptor(self.id, s.cfg.Roster.Roles(self.id), person) != nil {
			return nil // it waits for another node
		}
		return s.accept(self.id)
	})
}

// request signs a request, unless the node already waits with one for that person. The caller holds mu.
func (s *Set) request(self *node, person string) error {
	if self.claim == nil {
		return s.state(statement{Person: person, Seq: firstSeq})
	}
	if self.isWaiting() && self.claim.Person == person {
		return nil
	}
	others := s.Directory().dependents(self.id)
	if self.person != "" && len(others) > 0 { // in a conflict, they have nothing to lose
		return cause.Reword(api.ErrInput, fmt.Sprintf("other machines of %s depend on this node's acceptance, even if they were removed (%s); "+
			"to give it another owner, remove it from the mesh, and join again in a new directory", self.claim.Person, list(others)))
	}
	return s.state(statement{Person: person, Seq: self.claim.Seq + 1})
}

// Accept agrees to a node's request. It fails with api.ErrInput and api.ErrNoAccess.
func (s *Set) Accept(id peer.ID) error {
	return s.act(func(self *node) error {
		d := s.Directory()
		switch n := d.node(id); {
		case n.claim != nil && n.claim.Removed:
			return cause.Reword(api.ErrInput, fmt.Sprintf("node %s was removed", id))
		case n.person != "" && d.ActsFor(self.id, id):
			return nil
		case n.person != "":
			return cause.Reword(api.ErrInput, fmt.Sprintf("node %s already belongs to %s", id, n.person))
		case !n.isWaiting():
			return cause.Reword(api.ErrInput, fmt.Sprintf("node %s does not wait to be accepted; "+
				"first run there: meshnode member owner NAME", id))
		}
		if err := d.CheckAcceptor(self.id, s.cfg.Roster.Roles(self.id), d.node(id).claim.Person); err != nil {
			return err
		}
		return s.accept(id)
	})
}

// accept signs the acceptance of a node's last request. The caller holds mu.
func (s *Set) accept(id peer.ID) error {
	request := s.Directory().node(id).claim
	return s.state(s.acceptance(id, request.Person, request.Seq))
}

// acceptance returns this node's acceptance of a node or a token.
func (s *Set) acceptance(subject peer.ID, person string, seq uint64) statement {
	a, d := statement{Person: person, Seq: seq, Accepts: subject}, s.Directory()
	if len(d.currentMachines(person)) == 0 {
		a.AsAdmin = true
		a.Inherits = d.roots(person)
	}
	return a
}

// AcceptToken accepts in advance the node that joins with a token for a person.
func (s *Set) AcceptToken(key peer.ID, person string) error {
	return s.act(func(*node) error { return s.state(s.acceptance(key, person, firstSeq)) })
}

// act runs a command of this node's user.
func (s *Set) act(command func(self *node) error) error {
	s.mu.Lock()
	before := len(s.records)
	err := command(s.self())
	if err == nil && len(s.records) > before {
		_, err = s.advance()
	}
	hasSigned := len(s.records) > before
	s.mu.Unlock()

	if hasSigned {
		s.cfg.Changed(true)
	}
	return err
}

// self describes this node, even if it has signed no claim.
func (s *Set) self() *node {
	id := s.cfg.Self.ID
	if n := s.Directory().nodes[id]; n != nil {
		return n
	}
	return &node{id: id}
}

// CheckAcceptor fails with api.ErrNoAccess unless the acceptance of a node with some roles suffices for a person.
func (d *Directory) CheckAcceptor(id peer.ID, roles []string, person string) error {
	machines := d.currentMachines(person)
	var why string
	switch {
	case d.node(id).person == person && slices.Contains(roles, protocol.RoleSubmit):
		return nil
	case len(machines) == 0 && slices.Contains(roles, protocol.RoleAdmin):
		return nil
	case len(machines) == 0:
		why = fmt.Sprintf("%s has no machine, so only an admin can accept one", person)
	case d.node(id).person == person:
		why = fmt.Sprintf("this node lacks the role submit, which it needs to act for %s", person)
	case d.node(machines[0]).person == "":
		why = fmt.Sprintf("the records about %s conflict (%s); first resolve that, as meshnode doctor explains", person, list(machines))
	default:
		why = fmt.Sprintf("only a machine of %s can accept another (%s); an admin can once all of those are removed", person, list(machines))
	}
	return cause.Reword(api.ErrNoAccess, why)
}

// advance signs the request that this node's token implies, and the confirmation of an acceptance that suffices. It
// reports whether it has signed any. The caller holds mu.
func (s *Set) advance() (hasSigned bool, err error) {
	before := len(s.records)
	if request, ok := s.requestOfToken(); ok {
		err = s.state(request)
	}
	if confirmation, ok := s.Directory().confirmation(s.self()); ok {
		err = s.state(confirmation)
	}
	return len(s.records) > before, err
}

// requestOfToken returns the first request of a node that has joined with a token for a person. The name must match the
// node's certificate, or an admin could choose an owner for a node that has not asked for one.
func (s *Set) requestOfToken() (_ statement, ok bool) {
	d := s.Directory()
	if s.self().claim != nil || len(d.acceptances) == 0 {
		return statement{}, false
	}
	grants := s.cfg.Self.Chain.Grants()
	for _, a := range d.acceptances[grants[len(grants)-1].Key] {
		if s.cfg.Self.Chain.HasTerms(protocol.Terms{Person: a.Person}) {
			return statement{Person: a.Person, Seq: firstSeq}, true
		}
	}
	return statement{}, false
}

// confirmation returns what a waiting node signs once it has an acceptance that suffices.
func (d *Directory) confirmation(n *node) (_ statement, ok bool) {
	if !n.isWaiting() {
		return statement{}, false
	}
	for _, a := range d.acceptancesOf(n) {
		if d.suffices(a) {
			return statement{Person: a.Person, Seq: a.Seq, Cites: a.id}, true
		}
	}
	return statement{}, false
}

// suffices reports whether an acceptance is still sound. That of an admin lapses once the person has got a machine, even
// if that is removed again.
func (d *Directory) suffices(a *judged) bool {
	if a.Removed || d.CheckAcceptor(a.By, a.signer.Roles, a.Person) != nil {
		return false
	}
	if a.AsAdmin {
		return len(d.currentMachines(a.Person)) == 0 && slices.Equal(a.Inherits, d.roots(a.Person))
	}
	return d.node(a.By).person == a.Person
}

func list(ids []peer.ID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = id.String()
	}
	return quantity.JoinUpTo(names, ", ", maxNamed)
}
