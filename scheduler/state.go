package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// State returns the job's state according to the plan and its ledger. Only the coordinator knows
// which tasks are running or queued; see [Steward.State].
func (p *Plan) State() protocol.JobState {
	st := protocol.JobState{
		Job: p.Job, Name: p.Manifest.Name, State: protocol.StatePending,
		Total: p.Manifest.Tasks(), Done: p.Done(), Root: p.Root(),
		Submitter: p.Manifest.Submitter, Copies: p.Manifest.Copies,
	}
	st.Parts, st.Errands = p.Manifest.Stages[DataStage(p.Manifest)].Tasks, runsCommands(p.Manifest)
	if st.Errands {
		st.CommandsDone = p.done[DataStage(p.Manifest)]
	}
	st.Nodes, st.RunTime, st.PeakMemory, st.CPUTime = slices.Sorted(slices.Values(p.ranOn)), p.longest, p.peak, p.cpu
	st.Items, st.ItemsDone = p.Manifest.Items, p.itemsDone()
	if r := p.Manifest.Retry; r != nil {
		st.RetryOf = r.Job
	}
	st.Policy, st.RunUntil = p.Manifest.Policy.WithDefaults(), p.Manifest.RunUntil
	st.Ambiguous, st.Distrusted = p.ambiguous || p.rivalRoots(), p.Distrusted()
	st.Workers, st.Executions, st.Unwell = p.Ledger.workers(), p.Ledger.executions(), p.failedCommands
	if c := p.Ledger.Fact(protocol.Committed); c != nil {
		st.Started = c.At
		st.Copies = min(c.Copies, p.inputCopies())
	}
	if f := p.Ledger.Fact(protocol.Started); f != nil {
		st.Started = f.At
	}
	if st.Early = p.Manifest.Early; p.Uncommitted() {
		st.Uncommitted, st.Copies = p.InputUse() != InputsUnused, 1
	}
	if st.Done > 0 {
		st.State = protocol.StateRunning
	}
	if st.Root.Defined() {
		st.State = protocol.StateProvisional
	}
	end := p.Ended()
	if end == nil {
		return st
	}
	st.Finished, st.Error = end.At, end.Text
	if removals := p.Ledger.Stated(protocol.Removed); len(removals) > 0 {
		st.Removal = &removals[0]
	}
	switch end.Kind {
	case protocol.Final:
		st.State, st.Root, st.Copies = protocol.StateFinal, end.Root, end.Copies
	case protocol.Failed:
		st.State, st.Freed = protocol.StateFailed, end.Freed
		st.Cause, st.ExitStatus = end.Cause, end.ExitStatus
	case protocol.Cancelled, protocol.Removed: // a node may learn of the removal first
		st.State = protocol.StateCancelled
	}
	return st
}

// inputCopies returns the lowest number of copies that a commit gives for some input of the job.
func (p *Plan) inputCopies() int {
	copies := protocol.MaxCopies
	for _, f := range p.Ledger.facts.job[protocol.Committed] {
		if f.open.InputCopies > 0 {
			copies = min(copies, f.open.InputCopies)
		}
	}
	return copies
}

// itemsDone counts the items of the data stage's finished tasks.
func (p *Plan) itemsDone() int {
	if p.Manifest.Items == 0 {
		return 0
	}
	stage, items := DataStage(p.Manifest), 0
	tasks := p.Manifest.Stages[stage].Tasks
	for i := range tasks {
		if p.isDone(protocol.Key{Stage: stage, Index: i}) {
			items += protocol.ItemsOf(p.Manifest.Items, tasks, i)
		}
	}
	return items
}

// State returns the job's state as the coordinator sees it.
func (s *Steward) State(now time.Time) protocol.JobState {
	st := s.plan.State()
	st.Stewards = s.coordinators
	if st.State.Ended() {
		return st
	}
	st.Running, st.Queued = s.held()
	st.Waiting, st.Cause = s.whyIdle(now)
	st.Place = s.tickets.place()
	var nodes []peer.ID
	for k, c := range s.claims.of {
		if c.running && !s.plan.isDone(k) && len(s.plan.Manifest.Stages[k.Stage].Steps) > 0 {
			nodes, st.RunTime = append(nodes, c.by), max(st.RunTime, now.Sub(c.began))
		}
	}
	if slices.Sort(nodes); len(nodes) > 0 {
		st.Nodes = first(protocol.MaxSources, slices.Compact(nodes))
	}
	if st.State == protocol.StatePending && (st.Running > 0 || st.Queued > 0) {
		st.State = protocol.StateRunning
	}
	return st
}

// held counts the unfinished claimed tasks that are running and queued. Short tasks start and end
// between two heartbeats, so a node is assumed to run as many tasks as it last reported.
func (s *Steward) held() (running, queued int) {
	for id, keys := range s.claims.by {
		open, begun := 0, 0
		for k := range keys {
			if s.plan.isDone(k) {
				continue
			}
			if open++; s.claims.of[k].running {
				begun++
			}
		}
		begun = max(begun, min(open, s.runs[id]))
		running, queued = running+begun, queued+open-begun
	}
	return running, queued
}

// Runs lists all finished runs, sorted by task. Among the runs that produced the result that
// counts, the first has Counts set.
func (p *Plan) Runs() []protocol.TaskRun {
	var out []protocol.TaskRun
	for _, s := range slices.Backward(p.Ledger.facts.job[protocol.Interrupted]) {
		if f := s.open; f.Cut.Task.Stage < len(p.Manifest.Stages) {
			stage := p.Manifest.Stages[f.Cut.Task.Stage].Name
			out = append(out, protocol.TaskRun{Task: f.Cut.Task, Stage: stage, Worker: f.By, Took: f.Cut.Took, Log: f.Cut.Log, Interrupted: f.Text})
		}
	}
	p.Ledger.tasks.each(func(k protocol.Key, t *record) {
		result, counted := p.tasks.get(k).result, false
		for _, e := range t.receipts {
			r := e.open
			counts := !counted && result != "" && r.Result == result && p.trusts(r)
			counted = counted || counts
			out = append(out, p.runOf(r, counts))
		}
	})
	for _, k := range p.Ledger.facts.failedTasks() {
		for _, f := range p.Ledger.Failures(k) {
			out = append(out, protocol.TaskRun{
				Task: k, Stage: p.Manifest.Stages[k.Stage].Name, Worker: f.By, Failed: f.Run.Text, Log: f.Run.Log, Tail: f.Run.Tail,
				Item: f.Run.Item, Unavailable: isUnavailable(f.Run),
			})
		}
	}
	slices.SortStableFunc(out, func(a, b protocol.TaskRun) int { return a.Task.Compare(b.Task) })
	return out
}

// runOf describes the run that a receipt records.
func (p *Plan) runOf(r *protocol.Receipt, counts bool) protocol.TaskRun {
	return protocol.TaskRun{
		Task: r.Task, Stage: p.Manifest.Stages[r.Task.Stage].Name, Worker: r.Worker, Took: r.Took, Log: r.Log,
		Result: r.Result, Size: r.Size, Counters: r.Counters, Counts: counts,
	}
}

// NewRuns lists the run that counts for each finished task of a stage that is not in the bitmap
// have. For at-most-once tasks without a result, it lists the failure. With a spot check it
// lists nothing until the check has passed, because any result may still be replaced.
func (p *Plan) NewRuns(stage int, have []byte) []protocol.TaskRun {
	if stage < 0 || stage >= len(p.Manifest.Stages) || p.Manifest.Policy.SpotCheck > 0 && !p.Root().Defined() {
		return nil
	}
	name := p.Manifest.Stages[stage].Name
	var out []protocol.TaskRun
	for page, tasks := range p.tasks.pages[stage] { // an unallocated page has no finished tasks
		for i := range tasks {
			k := protocol.Key{Stage: stage, Index: page*pageTasks + i}
			if hasBit(have, k.Index) || tasks[i].result == "" {
				continue
			}
			receipts := p.Ledger.tasks.get(k).receipts
			if at := slices.IndexFunc(receipts, func(e entry) bool { return e.open.Result == tasks[i].result && p.trusts(e.open) }); at >= 0 {
				out = append(out, p.runOf(receipts[at].open, true))
			}
		}
	}
	for _, k := range p.Ledger.facts.failedTasks() {
		if k.Stage != stage || hasBit(have, k.Index) || p.isDone(k) || !isOnce(p.Manifest, stage) || !p.closed(k) {
			continue
		}
		f := p.Ledger.Failures(k)[0].Run
		out = append(out, protocol.TaskRun{Task: k, Stage: name, Worker: ChosenFor(p.Job, p.Manifest, k).ID, Failed: f.Text, Log: f.Log, Tail: f.Tail})
	}
	slices.SortFunc(out, func(a, b protocol.TaskRun) int { return a.Task.Compare(b.Task) })
	return out
}
