package scheduler

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/meshnode/meshnode/protocol"
)

// A success is never replaced (rule R32). This file finds the Final facts whose outputs differ, and follows the choice
// between them. protocol.Contest has the rule itself, because a client applies it to the views of several nodes too.

// Successes is the part of a plan that compares the job's successes, and follows a choice between them.
type Successes struct{ plan *Plan }

// Successes returns that part of the plan.
func (p *Plan) Successes() Successes { return Successes{p} }

// output returns the fingerprint of the results that count in a complete job.
func (all Successes) output() protocol.Fingerprint {
	p := all.plan
	hasTimes := p.traits.Commands || p.Manifest.Items > 0 // in their reports, or in the records of their files
	if !hasTimes {
		return protocol.FingerprintOf(p.Root())
	}
	sum, data := xxhash.New(), DataStage(p.Manifest)
	for index := range p.Manifest.Stages[data].Tasks {
		_, _ = sum.Write(binary.BigEndian.AppendUint64(nil, uint64(all.outputOf(protocol.Key{Stage: data, Index: index})))) // never fails
	}
	return protocol.Fingerprint(sum.Sum64())
}

func (all Successes) outputOf(k protocol.Key) protocol.Fingerprint {
	p := all.plan
	result, _ := p.Result(k)
	for _, e := range p.Ledger.tasks.get(k).receipts {
		if output := e.open.Outcome().Output; e.open.Result == result && output != 0 {
			return output
		}
	}
	return protocol.FingerprintOf(result)
}

// contest returns the job's different successes, each with the author of its fact, and the choices between them.
//
// The facts of 0.6.0 have no fingerprints. They differ from any other with another root, but not from each other,
// so that the results which that release has stored stay readable.
func (l *Ledger) contest() (c protocol.Contest) {
	finals, choices := l.facts.job[protocol.Final], l.facts.job[protocol.Resolved]
	if len(finals) < 2 && len(choices) == 0 {
		return c
	}

	for _, s := range finals {
		if f := s.open; !f.Voidable() && f.Output != 0 {
			c.AddSuccess(protocol.Success{Node: f.By, Root: f.Root, Output: f.Output})
		}
	}
	if len(c.Successes) == 0 && len(choices) == 0 {
		return c
	}
	for _, s := range finals {
		hasSameRoot := func(other statement) bool { return other.open.Root == s.open.Root && other.open.Output != 0 }
		if f := s.open; !f.Voidable() && !slices.ContainsFunc(finals, hasSameRoot) {
			c.AddSuccess(protocol.Success{Node: f.By, Root: f.Root, Output: protocol.FingerprintOf(f.Root)})
		}
	}

	for _, s := range choices {
		c.AddChoice(*s.open.Choice)
	}
	return c
}

// chosenFinal returns the Final fact that a choice has put in effect, or nil.
func (l *Ledger) chosenFinal() *protocol.Fact {
	if len(l.facts.job[protocol.Resolved]) == 0 {
		return nil
	}
	winner, isSettled := l.contest().Winner()
	for _, s := range l.facts.job[protocol.Final] {
		if isSettled && s.open.Root == winner.Root && !s.open.Voidable() {
			return s.open
		}
	}
	return nil
}

// byChoiceRound orders Resolved facts, with the highest round first.
func byChoiceRound(a, b statement) int {
	if x, y := a.open.Choice.Round, b.open.Choice.Round; x != y {
		return y - x
	}
	return byID(a, b)
}

// contest is like Ledger.contest, but names the workers of a job with one task.
func (all Successes) contest() protocol.Contest {
	p := all.plan
	c := p.Ledger.contest()
	part, isOnly := p.onlyPart()
	if c.IsZero() || !isOnly {
		return c
	}
	receipts := p.Ledger.tasks.get(part).receipts
	for i, s := range c.Successes {
		if at := slices.IndexFunc(receipts, func(e entry) bool { return e.open.Result == s.Root }); at >= 0 {
			c.Successes[i].Node = receipts[at].open.Worker
		}
	}
	return c
}

// isUndecided reports whether the job is in conflict, or its results do not yet lead to the chosen root. No result of
// a task that has several may then be shown as the one that counts.
func (all Successes) isUndecided() bool {
	c := all.contest()
	winner, isSettled := c.Winner()
	return !c.IsZero() && (!isSettled || winner.Root != all.plan.lastResult())
}

// UnreachedChoice returns the chosen root if the plan's results do not lead to it, and the plan does not know which
// would. The caller should then pass the parts of that root to Adopt.
func (all Successes) UnreachedChoice() (root protocol.CID, ok bool) {
	p := all.plan
	f := p.Ledger.chosenFinal()
	if f == nil || p.Manifest.Mode == protocol.Strict {
		return "", false
	}
	return f.Root, f.Root != p.seal.root
}

// Adopt tells the plan which results the chosen root concatenates, so that Uphold restores them.
func (all Successes) Adopt(root protocol.CID, parts []protocol.CID) {
	p := all.plan
	if chosen, isUnreached := all.UnreachedChoice(); !isUnreached || chosen != root {
		return
	}
	p.seal = seal{root: root}
	for index, part := range parts {
		p.seal.changed(protocol.Key{Stage: DataStage(p.Manifest), Index: index}, part)
	}
}
