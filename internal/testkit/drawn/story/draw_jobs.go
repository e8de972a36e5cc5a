package story

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
)

const (
	maxSteps = 7
	// unfitShare is how often a job keeps options that conflict, or that no node can meet.
	unfitShare = 0.1
	// A job has an enabled option this often, and more often one of its story's topic.
	optionShare, topicOptionShare = 0.35, 0.65
)

func (g *generator) drawJob() {
	kind, ok := g.pickEnabled([]Word{Script, Script, Script, Script, Call, Call, Call, Service, Service, Schedule, Each, Map})
	hasService := slices.ContainsFunc(g.jobs, func(job Op) bool { return job.Verb == Service })
	if !ok || kind == Service && hasService { // two services could keep each other from the only slot
		kind = Script
	}

	op := Op{Verb: kind, Target: g.newJobName()}.With(By, g.user())
	op.Steps = g.drawSteps(kind)
	op = g.drawOptions(op)

	g.addJob(op, op)
}

func (g *generator) newJobName() string {
	g.named++
	return fmt.Sprint("j", g.named)
}

// addJob adds an operation that starts a job like first.
func (g *generator) addJob(op, first Op) {
	g.add(op)
	first.Target = op.Target
	g.jobs = append(g.jobs, first)
}

func (g *generator) drawOptions(op Op) Op {
	options := jobOptions
	if op.Verb == Call || op.Verb == Map {
		options = slices.Concat(options, funcOptions)
	}
	for _, i := range g.rand.Perm(len(options)) {
		option := options[i]
		share := optionShare
		if slices.Contains(g.topic, option) {
			share = topicOptionShare
		}
		if !slices.Contains(takes[op.Verb], option) || !g.maybe(option, share) {
			continue
		}

		value, fits := g.drawValue(option, op)
		with := op.With(option, value)
		fits = fits && with.HasConflict() == op.HasConflict()
		if !hasBoth(with.Words(), exclusive) && (fits || g.chance(unfitShare)) {
			op = with
		}
	}
	return op
}

// drawValue returns a value for an option of a job, and whether the option makes sense there.
func (g *generator) drawValue(option Word, job Op) (value string, fits bool) {
	switch option {
	case File:
		return pick(g, g.files), true
	case Return:
		file := pick(g, g.files)
		isWritten := slices.ContainsFunc(job.Steps, func(s program.Step) bool { return s.Arg == file && s.Writes() })
		if g.chance(0.3) || !isWritten && g.chance(0.8) {
			return ".", true
		}
		return file, true
	case Array:
		return pick(g, []string{"2", "2", "3", "6"}), true
	case Tries:
		if script := (program.Script{Steps: job.Steps}); script.Has(program.Flaky) && !script.Has(program.Exit) {
			return "25", true
		}
		return pick(g, []string{"2", "3"}), true
	case Durable:
		return pick(g, []string{"plain", "keyed", "keyed", "delayed"}), true
	case Nested:
		return pick(g, []string{"map", "job"}), true
	case Copies:
		return pick(g, []string{"8", "14"}), true
	case After:
		if len(g.jobs) == 0 {
			return job.Target, false
		}
		return g.recentJob().Target, true
	case On:
		node := pick(g, g.story.Nodes())
		return node.Target, !node.Has(Guest) && !node.Has(Late)
	case Cores:
		return "", g.anyNodeHas(Slots)
	case GPU:
		return "", g.anyNodeHas(GPUs)
	case Ranks:
		return "", len(g.members) > 1
	}
	return "", true
}

func (g *generator) drawSteps(kind Word) (drawn []program.Step) {
	if kind == Crowd {
		return []program.Step{{Verb: program.Sleep, Arg: slices.Max(g.size.sleeps).String()}}
	}

	// The steps that fail come last or nearly so. Otherwise most others would never run.
	failures := stepWords(program.Exit, program.Flaky)
	usual := slices.DeleteFunc(slices.Clone(takes[kind]), func(w Word) bool {
		return !slices.Contains(steps, w) || slices.Contains(failures, w)
	})
	usual = slices.DeleteFunc(usual, func(w Word) bool { return !g.has(w) })
	if len(usual) > 1 { // each comes once, and some come twice
		usual = append(usual, pick(g, usual), pick(g, usual))
	}
	for _, i := range g.rand.Perm(len(usual))[:min(len(usual), maxSteps)] {
		drawn = append(drawn, g.drawStep(program.Verb(usual[i])))
	}

	for _, verb := range failures {
		if slices.Contains(takes[kind], verb) && g.maybe(verb, 0.5) {
			at := len(drawn) - g.rand.IntN(len(drawn)/3+1)
			drawn = slices.Insert(drawn, at, program.Step{Verb: program.Verb(verb)})
		}
	}
	return drawn
}

func (g *generator) drawStep(verb program.Verb) program.Step {
	switch verb {
	case program.Read, program.Write, program.Append, program.Remove:
		return program.Step{Verb: verb, Arg: pick(g, g.files)}
	case program.Sleep:
		return program.Step{Verb: verb, Arg: pick(g, g.size.sleeps).String()}
	}
	return program.Step{Verb: verb}
}

// drawSequel draws a job that follows from an earlier one.
func (g *generator) drawSequel() bool {
	verb, ok := g.pickEnabled(slices.Concat(sequels, []Word{Retry}))
	if !ok {
		return false
	}
	for _, first := range slices.Backward(g.jobs) {
		if !g.canFollow(verb, first) {
			continue
		}

		op := Op{Verb: verb, Target: g.newJobName()}.With(Of, first.Target)
		switch verb {
		case Retry:
			op = g.drawRetryOptions(op)
		case Update:
			op.Steps = g.drawSteps(Service)
			if g.maybe(Own, 0.5) {
				op = op.With(By, pick(g, g.users))
			}
			if g.maybe(Word(program.Exit), 0.3) {
				op.Steps = append(op.Steps, program.Step{Verb: program.Exit})
			}
		}
		g.addJob(op, first.With(Of, first.Target))
		return true
	}
	return false
}

func (g *generator) canFollow(verb Word, first Op) bool {
	switch verb {
	case Again:
		return first.Verb == Script || first.Verb == Each || first.Verb == Call
	case Update:
		return first.Verb == Service
	}

	hasCommands := first.Verb == Script || first.Verb == Each
	return hasCommands && !first.Has(Of) && g.mayFail(first)
}

func (g *generator) drawRetryOptions(op Op) Op {
	if g.maybe(Fixed, 0.7) {
		op = op.With(Fixed, "")
	}
	if g.maybe(Replace, 0.7) {
		op = op.With(Replace, g.files[0])
	}
	if g.maybe(Resume, 0.7) {
		op = op.With(Resume, "")
	}
	return op
}

// recentJob returns one of the jobs so far, and most often the latest.
func (g *generator) recentJob() Op {
	if g.chance(0.6) {
		return g.jobs[len(g.jobs)-1]
	}
	return pick(g, g.jobs)
}
