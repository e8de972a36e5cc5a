package scheduler

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// needed reports whether task k must run. That is so if it has no result, or if its result is lost
// and is either part of the job's result or the input of another needed task.
func (p *Plan) needed(k protocol.Key) bool { return p.neededBeyond(k, nil) }

// neededBeyond is the recursive part of needed. It skips the tasks in seen, because the search
// would have ended if one of them were needed.
func (p *Plan) neededBeyond(k protocol.Key, seen map[protocol.Key]bool) bool {
	t := p.tasks.get(k)
	switch {
	case seen[k]:
		return false
	case t.result == "":
		return true
	case !t.lost:
		return false
	case k.Stage >= DataStage(p.Manifest):
		return true
	}
	if seen == nil { // most calls do not get this far
		seen = map[protocol.Key]bool{}
	}
	seen[k] = true
	for _, readers := range p.graph.Dependents(k) {
		for i := range readers.Count {
			if p.neededBeyond(protocol.Key{Stage: readers.Stage, Index: readers.From + i}, seen) {
				return true
			}
		}
	}
	return false
}

// complete reports whether the root is known and no part of the result is known to be lost.
func (p *Plan) complete() bool { return p.Root().Defined() && p.idle() }

// idle reports whether no task is both needed and ready.
func (p *Plan) idle() bool {
	return len(p.Ready(1, skipNone)) == 0
}

// ready reports whether all dependencies of task k are done and not lost.
func (p *Plan) ready(k protocol.Key) bool {
	for _, deps := range p.graph.Dependencies(k) {
		if deps.Count == p.Manifest.Stages[deps.Stage].Tasks && p.done[deps.Stage] < deps.Count {
			return false // cheaper than checking each task
		}
		for i := range deps.Count {
			if !p.available(protocol.Key{Stage: deps.Stage, Index: deps.From + i}) {
				return false
			}
		}
	}
	return true
}

// splitSize returns the mean number of input bytes that a source task reads.
func (p *Plan) splitSize() float64 {
	n := 0
	for _, s := range p.Manifest.Stages {
		if s.IsSource() {
			n += s.Tasks
		}
	}
	return float64(p.Manifest.Bytes) / float64(max(1, n))
}

// readers returns the number of a stage's tasks that share each input. A reduce task reads one
// partition of each.
func (p *Plan) readers(stage int) int64 {
	if s := &p.Manifest.Stages[stage]; s.Kind == protocol.ReduceStage {
		return int64(max(1, s.Tasks))
	}
	return 1
}

// blocked reports whether no task of a stage can be ready, because a stage that it reads has no
// results yet.
func (p *Plan) blocked(stage int) bool {
	s := &p.Manifest.Stages[stage]
	none := func(from int) bool { return p.done[from] == 0 }
	if s.Kind == protocol.MapStage || s.Kind == protocol.ConcatStage { // any one input stage may suffice
		return len(s.From) > 0 && !slices.ContainsFunc(s.From, func(from int) bool { return !none(from) }) || slices.ContainsFunc(s.Beside, none)
	}
	return slices.ContainsFunc(s.From, none) || slices.ContainsFunc(s.Beside, none)
}

// Ready returns up to limit tasks of one stage that are needed, ready and not skipped. It prefers
// later stages, because they free the results of earlier ones.
func (p *Plan) Ready(limit int, skip func(protocol.Key) bool) []protocol.Key {
	return p.readyExcept(nil, limit, skip)
}

// readyExcept is like Ready, and passes quickly over some tasks for which skip is known to be true.
func (p *Plan) readyExcept(skipped taskSet, limit int, skip func(protocol.Key) bool) []protocol.Key {
	if p.runs.repeats() {
		return p.readyRun(skip)
	}
	for s := range slices.Backward(p.Manifest.Stages) {
		if p.blocked(s) {
			continue
		}
		var out []protocol.Key
		for page := range p.low[s] {
			if out = p.readyIn(out, pageKey{s, page}, skipped, limit, skip); len(out) == limit {
				break
			}
		}
		if len(out) > 0 {
			return out
		}
	}
	return nil
}

// readyIn appends the ready tasks of one page. It remembers the page's finished prefix, so that
// later calls skip it.
func (p *Plan) readyIn(out []protocol.Key, page pageKey, skipped taskSet, limit int, skip func(protocol.Key) bool) []protocol.Key {
	low, first := &p.low[page.stage][page.number], page.number*pageTasks
	end := min(pageTasks, p.Manifest.Stages[page.stage].Tasks-first)
	if *low >= end {
		return out
	}

	bits := skipped[page]
	for i := bits.nextAbsent(*low); i < end && len(out) < limit; i = bits.nextAbsent(i + 1) {
		k := protocol.Key{Stage: page.stage, Index: first + i}
		if p.available(k) {
			if i == *low {
				*low++
			}
			continue
		}
		if !skip(k) && p.needed(k) && p.ready(k) {
			out = append(out, k)
		}
	}
	return out
}
