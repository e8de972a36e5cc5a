package play

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// spreadTime is how long all members may take to learn the owner of a node.
const spreadTime = 10 * time.Second

// member is the part of a row of meshnode member ls --json that the player reads.
type member struct {
	ID      string `json:"id"`
	Person  string `json:"person"`
	AsksFor string `json:"asks_for"`
}

// registrar plays and checks the assignment of owners.
type registrar struct{ *player }

// read decodes the output of a command with --json, and reports whether it has succeeded.
func (p registrar) read(n *model.Node, v any, args ...string) bool {
	p.mesh.NoteRead(time.Now())
	reply := p.runQuietly(Command{Node: n.Name(), Args: append(args, "--json")})
	return reply.Status == 0 && json.Unmarshal([]byte(reply.Stdout), v) == nil
}

// lists waits until a node lists a member in the given way.
func (p registrar) lists(n *model.Node, want member) bool {
	return p.waitUntil(spreadTime, func() bool {
		var all []member
		return p.read(n, &all, "member", "ls") && slices.Contains(all, want)
	})
}

// own lets a node without an owner ask for a person, and another node accept it. The outcome is certain only while
// the mesh is calm.
func (p registrar) own(acceptor *model.Node, op story.Op) bool {
	n, person := p.mesh.Node(op.Target), op.Value(story.Person)
	isCalm := p.mesh.IsCalm(time.Now(), time.Now())
	var self member
	canAsk := n != nil && n.Person == "" && p.mesh.Answers(n)
	if !canAsk || !isCalm || !p.read(n, &self, "status") {
		return false
	}
	p.meet(op.Words())

	p.mustSucceed(op, p.run(n, "member", "owner", person))
	if !p.mesh.MayAccept(n, person) && !p.accepts(acceptor, op, member{ID: self.ID, AsksFor: person}) {
		return true
	}

	n.Person = person
	for _, viewer := range p.mesh.Members() {
		if !p.lists(viewer, member{ID: self.ID, Person: person}) {
			p.fail(model.Fail(model.WrongOwner, op, "%s does not know the owner", viewer.Name()))
		}
	}
	return true
}

// accepts reports whether a node has rightly accepted a request.
func (p registrar) accepts(acceptor *model.Node, op story.Op, request member) bool {
	if !p.lists(acceptor, request) {
		p.fail(model.Fail(model.WrongOwner, op, "%s does not know of the request", acceptor.Name()))
		return false
	}
	reply := p.run(acceptor, "member", "accept", request.ID)
	if p.mesh.MayAccept(acceptor, request.AsksFor) {
		p.mustSucceed(op, reply)
		return reply.Status == 0
	}
	if reply.Status == 0 {
		p.fail(model.Fail(model.Trespass, op, "%s has accepted it", acceptor.Name()))
	}
	return false
}

// checkOwners checks that each user's own jobs are those of its person's machines.
func (p registrar) checkOwners() {
	if !slices.Contains(p.played, story.Own) {
		return
	}
	for _, n := range p.mesh.Members() {
		var all, mine []status
		if n.Has(story.Release) || !p.read(n, &all, "job", "ls") || !p.read(n, &mine, "job", "ls", "--mine") {
			continue
		}
		for _, j := range p.mesh.Jobs {
			isJob := func(s status) bool { return s.Job == j.ID }
			if got := slices.ContainsFunc(mine, isJob); slices.ContainsFunc(all, isJob) && got != n.HasOwnerOf(j.Owner) {
				p.failJob(model.WrongOwner, j, "whether it is among the jobs of %s: %t", n.Name(), got)
			}
		}
	}
}
