package play

import (
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// inflict plays a fault.
func (p *player) inflict(op story.Op) bool {
	n := p.mesh.Node(op.Target)
	if n == nil {
		return false
	}
	keepsNode := op.Verb == story.Break || op.Verb == story.Pause || op.Verb == story.Cut
	if op.Verb == story.Restart && p.foreground != nil { // a wait for a script outlasts it
		keepsNode = p.foreground.job.Kind() == story.Script
	}
	if p.foreground != nil && p.foreground.node == n && !keepsNode {
		p.freeTerminal()
	}
	if !p.mesh.Allows(op.Verb, n, time.Now()) {
		return false
	}

	p.meet(op.Words())
	p.mesh.Begin(op.Verb, n, time.Now())
	switch op.Verb {
	case story.Pause:
		p.mustSucceed(op, p.run(n, "pause"))
		return true
	case story.Restart:
		p.mustSucceed(op, p.run(n, "restart", "--now"))
		p.mesh.End(n, time.Now())
		return true
	}

	fault := op.Verb
	if op.Has(story.Shutdown) {
		fault = story.Shutdown
	}
	err := p.driver.Begin(fault, n.Name())
	switch op.Verb {
	case story.Drain: // it fails if the node is needed, which then stays
		p.logf("  the drain has ended with the error %v", err)
		n.IsMember = err != nil
		p.mesh.End(n, time.Now())
		return true
	case story.Join, story.Lose:
		n.IsMember = op.Verb == story.Join
		p.mesh.End(n, time.Now())
	}
	if err != nil {
		p.fail(model.Fail(model.Crash, op, "%v", err))
	}
	return true
}

// recover ends the fault of a node, which may be nil, and reports whether it had one.
func (p *player) recover(n *model.Node) bool {
	if n == nil || p.mesh.Lasting(n) == "" {
		return false
	}

	op := story.Op{Verb: p.mesh.Lasting(n), Target: n.Name()}
	if op.Verb == story.Pause {
		p.mustSucceed(op, p.run(n, "resume"))
	} else if err := p.driver.End(op.Verb, n.Name()); err != nil {
		p.fail(model.Fail(model.Crash, op, "it does not recover: %v", err))
	}
	p.mesh.End(n, time.Now())
	return true
}

func (p *player) recoverAll() {
	for _, n := range p.mesh.Nodes {
		if p.recover(n) {
			p.logf("(%s has recovered)", n.Name())
		}
	}
}

func (p *player) mustSucceed(op story.Op, reply Reply) {
	if reply.Status != 0 {
		p.fail(model.Fail(model.Refused, op, "%s", reply.Stderr))
	}
}
