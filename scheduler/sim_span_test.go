package scheduler

import (
	"math/rand/v2"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// simSpan is a series of tasks in one slot. As on a real node, the worker learns of their ends only
// after the last one, or when it recalls them.
type simSpan struct {
	start Start
	todo  []Start // the first one is running
	done  []simEnd
}

type simEnd struct {
	Start
	took time.Duration
}

// shortTasks sets up a job with many tasks that run in spans, a few of which overrun.
func shortTasks(c *scenario, rng *rand.Rand) {
	c.m, c.size = simManifest(200+rng.IntN(400), 0, false), 3+rng.IntN(3)
	c.taskTime, c.inline, c.overruns = time.Millisecond, true, 0.005
	if f := []func(*sim){nil, crashes, hangs, drains, stop, partition}[rng.IntN(6)]; f != nil {
		c.faults = append(c.faults, f)
	}
}

func (n *simNode) begin(e Start) {
	if n.s.service != nil {
		n.beginReplica(e)
		return
	}
	span := &simSpan{start: e, todo: []Start{e}}
	for _, t := range e.Then {
		span.todo = append(span.todo, Start{Job: e.Job, Task: t.Task, Inputs: t.Inputs, Failed: e.Failed, MayMove: e.MayMove})
	}
	for _, t := range span.todo {
		if n.spans[t.Task] != nil {
			n.s.seen.object("node %s starts task %s, which it has started already", n.id, t.Task)
		}
		n.spans[t.Task] = span
	}
	if n.s.resources {
		n.checkResources(span)
	}
	n.runNext(span)
	if n.plan != nil {
		n.perform(n.coordinator.Object(n.now(), n))
	}
}

// heldUpAtMost is how long a task may delay the rest of its span (R10).
const heldUpAtMost = 200 * time.Millisecond

// runNext runs the next task of a span, unless it was told to stop.
func (n *simNode) runNext(span *simSpan) {
	e, took := span.todo[0], time.Duration(0)
	if _, stopped := n.running[e.Task]; !stopped {
		took = n.run(e)
	}
	if began := n.s.now; took > heldUpAtMost && n.s.lab == nil && len(span.done)+len(span.todo) > 1 {
		n.later(heldUpAtMost, func() {
			if others := len(span.done) + len(span.todo) - 1; others > 0 && !n.ended && !n.hangs.After(began) {
				n.s.seen.object("R10: on node %s, task %s holds up %d others", n.id, e.Task, others)
			}
		})
	}
	ended := func() {
		if span.done, span.todo = append(span.done, simEnd{e, took}), span.todo[1:]; len(span.todo) > 0 {
			n.runNext(span)
		} else {
			n.collect(span)
		}
	}
	if began := n.s.now; n.s.link != nil {
		n.s.link.run(n, e, func() { took = n.s.now.Sub(began); ended() })
		return
	}
	if n.s.lab != nil && took > 0 {
		n.s.lab.run(n, e.Task, took, ended)
		return
	}
	n.later(took, ended)
}

// collect reports the finished tasks of a span, and recalls the unstarted ones.
func (n *simNode) collect(span *simSpan) {
	done, todo := span.done, span.todo
	span.done, span.todo = nil, lists.First(1, todo)
	goesOn := map[protocol.Key]bool{}
	letGo := func(k protocol.Key) {
		goesOn[k] = n.running[k]
		delete(n.running, k)
		delete(n.spans, k)
		delete(n.s.seen.unheard, run{k, n.id})
	}
	for _, e := range done {
		letGo(e.Task)
		n.perform(n.worker.Ended(n.now(), e.Job, e.Task, e.took))
	}
	if len(todo) > 1 {
		for _, e := range todo[1:] {
			letGo(e.Task)
		}
		n.perform(n.worker.Recalled(n.now(), n.s.job, todo[0].Task))
	}
	for _, e := range done {
		n.awaitRoom(e.Task, e.took, func() { n.conclude(e.Start, e.took, goesOn[e.Task]) })
	}
}
