package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// State returns the job's state according to the plan and its ledger. Only the coordinator knows
// which tasks are running or queued; see [Steward.State].
func (p *Plan) State() protocol.JobState {
	m := p.Manifest
	st := protocol.JobState{
		Job:       p.Job,
		Name:      m.Name,
		State:     protocol.StatePending,
		Submitter: m.Submitter,
		Policy:    m.Policy.WithDefaults(),
		Ranks:     m.Ranks,
		RunUntil:  m.RunUntil,
		Copies:    m.Copies,
		RetryOf:   m.RetryOf(),

		Root:      p.Root(),
		Total:     m.Tasks(),
		Done:      p.Done(),
		Parts:     m.Stages[DataStage(m)].Tasks,
		Errands:   m.RunsCommands(),
		Unwell:    p.failedCommands,
		Items:     m.Items,
		ItemsDone: p.itemsDone(),

		Workers:    p.Ledger.workers(),
		Executions: p.Ledger.executions() - repeatedConcats(p),
		FailedRuns: p.Ledger.facts.failed,
		Ambiguous:  p.ambiguous || p.rivalRoots(),
		Distrusted: p.Distrusted(),
		Nodes:      slices.Sorted(slices.Values(p.stats.ranOn)),
		RunTime:    p.stats.longest,
		PeakMemory: p.stats.peak,
		CPUTime:    p.stats.cpu,
	}
	if st.Errands {
		st.CommandsDone = p.done[DataStage(m)]
	}
	if m.Traits().Replicas {
		st.Lapses = m.RunUntil
	}
	if c := p.Ledger.Fact(protocol.Committed); c != nil {
		st.Started = c.At
		st.Copies = min(c.Copies, p.inputCopies())
	}
	if f := p.Ledger.Fact(protocol.Started); f != nil {
		st.Started = f.At
	}
	st.Early = p.Manifest.Early
	if p.Uncommitted() {
		st.Uncommitted = p.InputUse() != InputsUnused
		st.Copies = 1
	}
	if st.Done > 0 {
		st.State = protocol.StateRunning
	}
	if st.Root.Defined() {
		st.State = protocol.StateProvisional
	}
	st.Basis = p.After.basis(p.Ledger)
	p.describeMerge(&st)
	p.describePreemption(&st)
	end := p.Ended()
	if end == nil {
		st.TakenOver = p.takenOver()
		return st
	}
	st.Finished, st.Error = end.At, end.Text
	if removals := p.Ledger.Stated(protocol.Removed); len(removals) > 0 {
		st.Removal = &removals[0]
	}
	switch end.Kind {
	case protocol.Final:
		st.State, st.Root, st.Copies = protocol.StateFinal, end.Root, end.Copies
		st.Output = end.Output
		st.SetContest(p.Successes().contest())
	case protocol.Failed:
		st.State, st.Freed = protocol.StateFailed, end.Freed
		st.Cause, st.ExitStatus = end.Cause, end.ExitStatus
		if p.IsCanceled() {
			st.State = protocol.StateCancelled
		}
	case protocol.Cancelled, protocol.Removed: // a node may learn of the removal first
		st.State = protocol.StateCancelled
	}
	return st
}

// runStats describes the finished runs of a job's programs, whether or not their results count. No figure
// ever falls, and none affects a decision. See the fields of protocol.JobState from Nodes on.
type runStats struct {
	ranOn   []peer.ID
	longest time.Duration
	peak    int64
	cpu     time.Duration
}

// add adds a run. Only scripts report their memory and processor time.
func (s *runStats) add(r *protocol.Receipt, script bool) {
	s.ranOn = lists.First(protocol.MaxSources, lists.AppendNew(s.ranOn, r.Worker))
	s.longest = max(s.longest, r.Took)
	if script {
		used := r.Outcome()
		s.peak = max(s.peak, used.PeakMemory)
		s.cpu = max(s.cpu, s.cpu+used.CPUTime) // the sum may overflow
	}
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
	st.Stewards = s.role.coordinators
	if s.cluster.submitterYields() {
		st.Early = false
	}
	if !st.State.Ended() {
		s.describeOpen(now, &st)
	}
	s.controller.describe(now, &st)
	return st
}

// describeOpen adds what only a coordinator knows about an open job.
func (s *Steward) describeOpen(now time.Time, st *protocol.JobState) {
	st.Running, st.Queued = s.claims.held()
	why := s.whyIdle(now)
	st.Waiting, st.Cause = why.text, why.cause
	s.describeSilence(now, st)
	st.Place = s.placer.bestPlace()

	var nodes []peer.ID
	for k, c := range s.claims.primary.of {
		if c.running && !s.plan.isDone(k) && len(s.plan.Manifest.Stages[k.Stage].Steps) > 0 {
			nodes, st.RunTime = append(nodes, c.by), max(st.RunTime, c.runTime(now))
		}
	}
	slices.Sort(nodes)
	if len(nodes) > 0 {
		st.Nodes = lists.First(protocol.MaxSources, slices.Compact(nodes))
	}
	if st.State == protocol.StatePending && (st.Running > 0 || st.Queued > 0) {
		st.State = protocol.StateRunning
	}
}

// Runs lists all finished runs, sorted by task. Among the runs that produced the result that
// counts, the first has Counts set.
func (p *Plan) Runs() []protocol.TaskRun {
	var out []protocol.TaskRun
	isUndecided := p.Successes().isUndecided()
	for _, s := range slices.Backward(p.Ledger.facts.job[protocol.Interrupted]) {
		if f := s.open; f.Cut.Task.Stage < len(p.Manifest.Stages) {
			out = append(out, p.interruptedRun(f))
		}
	}
	p.Ledger.tasks.each(func(k protocol.Key, t *record) {
		result, counted := p.tasks.get(k).result, false
		if isUndecided && t.disputed() {
			result = ""
		}
		for _, e := range t.receipts {
			r := e.open
			counts := !counted && result != "" && p.votes.vouchesFor(r, result)
			counted = counted || counts
			out = append(out, p.runOf(r, counts))
		}
	})
	for _, k := range p.Ledger.facts.failedTasks() {
		failures := p.Ledger.Failures(k)
		slices.SortStableFunc(failures, func(a, b *protocol.Fact) int { return a.At.Compare(b.At) })
		for _, f := range failures {
			out = append(out, protocol.TaskRun{
				Task: k, Stage: p.Manifest.Stages[k.Stage].Name, Worker: f.By, Failed: f.Run.Text, Log: f.Run.Log, Tail: f.Run.Tail,
				Item: f.Run.Item, Unavailable: worker.IsUnavailable(f.Run), Withdrawn: f.Run.IsWithdrawal(),
				Why: f.Run.Why, Blameless: failure.FaultOf(f.Run) != failure.Program,
			})
		}
	}
	slices.SortStableFunc(out, func(a, b protocol.TaskRun) int { return a.Task.Compare(b.Task) })
	return out
}

// interruptedRun describes the run that an Interrupted fact records.
func (p *Plan) interruptedRun(f *protocol.Fact) protocol.TaskRun {
	run := protocol.TaskRun{
		Task: f.Cut.Task, Stage: p.Manifest.Stages[f.Cut.Task.Stage].Name, Worker: f.By, Took: f.Cut.Took, Log: f.Cut.Log,
		Interrupted: f.Text, Superseded: f.Cut.Superseded,
	}
	if f.Cut.Superseded {
		run.Left = f.Cut.Report
	} else {
		run.Stopped = f.Cut.Report
	}
	return run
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
// lists nothing until the check has passed, because any result may still be replaced. It lists nothing during a conflict either.
func (p *Plan) NewRuns(stage int, have []byte) []protocol.TaskRun {
	if stage < 0 || stage >= len(p.Manifest.Stages) {
		return nil
	}
	if p.Manifest.Policy.SpotCheck > 0 && !p.Root().Defined() || p.Successes().isUndecided() {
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
			if at := slices.IndexFunc(receipts, func(e entry) bool { return p.votes.vouchesFor(e.open, tasks[i].result) }); at >= 0 {
				out = append(out, p.runOf(receipts[at].open, true))
			}
		}
	}
	for _, k := range p.Ledger.facts.failedTasks() {
		if k.Stage != stage || hasBit(have, k.Index) {
			continue
		}
		failedForGood := isOnce(p.Manifest, stage) && !p.isDone(k) && p.closed(k)
		if !failedForGood {
			continue
		}
		f := p.Ledger.Failures(k)[0].Run
		out = append(out, protocol.TaskRun{Task: k, Stage: name, Worker: ChosenFor(p.Job, p.Manifest, k).ID, Failed: f.Text, Log: f.Log, Tail: f.Tail})
	}
	slices.SortFunc(out, func(a, b protocol.TaskRun) int { return a.Task.Compare(b.Task) })
	return out
}

// repeatedConcats counts the second receipts of the tasks that only assemble the result. They are not runs of a user's
// program, and happen without any fault: a worker signs a concat of one part unasked, while it may also be awarded.
func repeatedConcats(p *Plan) (n int) {
	if p.Ledger.receipts == p.Done() {
		return 0
	}
	p.Ledger.tasks.each(func(k protocol.Key, r *record) {
		if p.Manifest.Stages[k.Stage].Kind == protocol.ConcatStage && len(r.receipts) > 1 {
			n += len(r.receipts) - 1
		}
	})
	return n
}
