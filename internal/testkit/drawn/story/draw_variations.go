package story

import (
	"math/rand/v2"
	"slices"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
)

const (
	// majorityShare of the stories with several nodes have Majority, and shutdownShare of the stops are a Shutdown.
	majorityShare, shutdownShare = 0.25, 0.5
	// These are shares of the durable calls. One that is canceled, or whose script fails, is retried.
	backoffShare, cancelShare = 0.5, 0.2
)

// drawVariations adds to the finished story what only a Go program can do. Like drawWindow, it draws from a stream of
// its own.
func (g *generator) drawVariations(seed uint64) {
	g.rand = rand.New(rand.NewPCG(seed, 1))
	drawn := g.story
	g.story = nil
	if len(drawn.Nodes()) > 1 && g.chance(majorityShare) {
		drawn[0] = drawn[0].With(Majority, "")
	}

	var calls []Op
	for _, op := range drawn {
		switch {
		case op.Verb == Stop && g.chance(shutdownShare):
			g.add(op.With(Shutdown, ""))
		case op.Has(Durable):
			g.varyCall(op)
			calls = append(calls, op)
		default:
			g.add(op)
		}
	}

	// A retry waits for its job, so it comes after all that happens while jobs are open.
	for _, op := range calls {
		if g.mayFail(op) {
			g.add(Op{Verb: Retry, Target: g.newJobName()}.With(Of, op.Target))
		}
	}
}

// varyCall adds a durable call, perhaps with a Backoff or followed by its cancellation.
func (g *generator) varyCall(op Op) {
	if !op.Has(Nested) && g.chance(backoffShare) {
		op = op.With(Backoff, pick(g, []string{"option", "error"}))
	}
	g.add(op)

	if g.chance(cancelShare) {
		g.maybeIdle(0.5)
		g.add(Op{Verb: Cancel, Target: op.Target})
	}
}

// mayFail reports whether the story cancels a job, or the job's script fails.
func (g *generator) mayFail(job Op) bool {
	isCanceled := slices.ContainsFunc(g.story, func(op Op) bool { return op.Verb == Cancel && op.Target == job.Target })
	return isCanceled || slices.Contains(job.Words(), Word(program.Exit))
}

// repetitionShare of the stories with a script that fails end as drawRepetition says.
const repetitionShare = 0.5

// drawRepetition submits a script that fails again under its name, and retries that twice. The first retry fails too.
// It draws from a stream of its own.
func (g *generator) drawRepetition(seed uint64) {
	g.rand = rand.New(rand.NewPCG(seed, 2))
	at := slices.IndexFunc(g.story, func(op Op) bool {
		return op.Verb == Script && slices.Contains(op.Words(), Word(program.Exit)) && !op.Has(Copies)
	})
	hasExpired := slices.ContainsFunc(g.story, func(op Op) bool { return op.Verb == Expire })
	if at < 0 || hasExpired || !g.chance(repetitionShare) {
		return
	}

	script := g.story[at]
	again := Op{Verb: Again, Target: g.newJobName()}.With(Of, script.Target)
	g.add(again)
	for _, isLast := range []bool{false, true} {
		retry := g.drawRetryOptions(Op{Verb: Retry, Target: g.newJobName()}.With(Of, again.Target))
		if !isLast {
			retry = retry.Without(Fixed)
		}
		g.add(retry)
		if g.maybe(Fetch, 0.5) {
			g.add(Op{Verb: Fetch, Target: retry.Target})
		}
	}
}
