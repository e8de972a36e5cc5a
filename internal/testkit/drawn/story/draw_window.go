package story

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
)

const (
	// windowShare of the stories have a Window, whatever their topic.
	windowShare = 0.5
	// In such a story, queueShare of the jobs that can be parked find a queue before them, until there have been maxQueues.
	// Jobs that follow from others are rare, so they always do.
	queueShare, maxQueues = 0.6, 2
	// maxQueueLength bounds the time that a story takes.
	maxQueueLength = 10
)

// queueOptions are the options by which the jobs of different queues differ.
var queueOptions = []Word{By, Project, ProjectAll, Preemptible, Cores, GPU, On, Env, Timeout, Ranks, Durable}

// drawWindow gives the finished story a Window, and puts enough similar jobs before some of its jobs that those get
// parked. It draws from a stream of its own, so the rest of a seed's story is the same with or without it.
func (g *generator) drawWindow(seed uint64) {
	g.rand = rand.New(rand.NewPCG(seed, 0))
	if !g.chance(windowShare) {
		return
	}
	window := pick(g, []int{1, 1, 2})
	drawn := g.story
	g.story = Story{drawn[0].With(Window, strconv.Itoa(window))}

	length := 1
	for _, node := range drawn.Nodes() {
		if !node.Has(Guest) && !node.Has(Late) {
			length += node.Number(Slots, 1) + window
		}
	}

	queues := 0
	for _, op := range drawn[1:] {
		job, canQueue := g.queuedJob(op)
		followsAnother := op.Verb == Retry || op.Has(After)
		if canQueue && (followsAnother || queues < maxQueues && g.chance(queueShare)) {
			queues++
			g.add(g.drawQueue(fmt.Sprint("q", queues), job, min(length, maxQueueLength)))
		}
		g.add(op)
	}
}

// queuedJob returns the job that an operation starts, if copies of a job can be in its queue.
func (g *generator) queuedJob(op Op) (job Op, ok bool) {
	at := slices.IndexFunc(g.jobs, func(job Op) bool { return job.Target == op.Target })
	startsJob := slices.Contains(jobKinds, op.Verb) || slices.Contains(sequels, op.Verb)
	if at < 0 || !startsJob {
		return Op{}, false
	}
	job = g.jobs[at]
	mayBeParked := job.Verb == Script || job.Verb == Each || job.Verb == Call
	return job, mayBeParked && !job.Has(Copies) && !job.HasConflict()
}

// drawQueue returns the jobs that fill the slots and the windows before another job.
func (g *generator) drawQueue(name string, job Op, length int) Op {
	sleep := program.Step{Verb: program.Sleep, Arg: pick(g, []string{"2s", "3s", "6s"})}
	op := Op{Verb: job.Verb, Target: name, Steps: []program.Step{sleep}}
	for _, option := range job.Options {
		if slices.Contains(queueOptions, option.Name) {
			op = op.With(option.Name, option.Value)
		}
	}
	if job.Has(Priority) && g.chance(0.5) { // otherwise the job takes the seat of an earlier one
		op = op.With(Priority, "")
	}
	return op.With(Copies, strconv.Itoa(length))
}
