package scheduler

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Plan derives from a manifest and a ledger which tasks are done, which may run next, and the job's
// root. If a task has several results, the lowest CID that is not lost counts, or the majority's if
// the job is declared deterministic, or the better run's if it merges. A receipt counts only if its
// inputs are the results that count for its dependencies. Every node with the same ledger therefore
// derives the same root, in whatever order its records arrived.
type Plan struct {
	Job      protocol.CID
	Manifest *protocol.Manifest
	Ledger   *Ledger
	After    Dependencies

	traits protocol.Traits
	graph  *protocol.Graph
	tasks  table[task]
	done   []int   // the number of finished tasks, by stage
	low    [][]int // by stage and page: all tasks below this offset are done and not lost

	failedCommands int  // in the results that count
	ambiguous      bool // a task of a provenance job produced different results

	votes  voteCounter
	merger merger
	seal   seal
	runs   timetable
	stats  runStats
}

type task struct {
	result protocol.CID // the result that counts; zero until the task is done
	size   int64
	failed int  // the commands in the result that failed
	lost   bool // no node holds the result; a hint that a new receipt clears
}

// NewPlan returns the plan of a job in which no task is done.
func NewPlan(job protocol.CID, m *protocol.Manifest) *Plan {
	tasks := tasksOf(m)
	p := &Plan{
		Job: job, Manifest: m, After: newDependencies(m), Ledger: newLedger(job, tasks), traits: m.Traits(), graph: protocol.GraphOf(m),
		tasks: newTable[task](tasks), done: make([]int, len(tasks)), low: make([][]int, len(tasks)),
	}
	p.runs = timetable{starts: m.Schedule.Starts(), open: noRun}
	p.votes = newVoteCounter(m, p.Ledger)
	p.Ledger.merges = m.Merges()
	p.merger = merger{grades: p.Ledger.merges}
	if m.Policy.Verifies() {
		p.Ledger.decided = p.isDone
	}
	if m.Mode != protocol.Strict {
		p.Ledger.preference = p.preference
	}
	for s := range p.low {
		p.low[s] = make([]int, len(p.tasks.pages[s]))
	}
	return p
}

// AddReceipt adds a verified receipt to the ledger and reports whether it was new.
func (p *Plan) AddReceipt(signed protocol.SignedReceipt, open *protocol.Receipt) bool {
	if !p.Ledger.covers(open) {
		return false
	}
	k := open.Task
	if _, known := p.Ledger.tasks.at(k).find(&signed); known {
		return false
	}
	// Even a receipt that does not fit in the ledger shows that the result exists again.
	p.Find(k)
	if !p.Ledger.AddReceipt(signed, open) {
		return false
	}
	if len(p.Manifest.Stages[k.Stage].Steps) > 0 {
		p.stats.add(open, p.traits.Scripts)
	}
	p.derive(k)
	if p.votes.updateDistrust(k) {
		p.Ledger.tasks.each(func(k protocol.Key, _ *record) { p.derive(k) })
	}
	p.updateSeal()
	return true
}

// AddFact adds a verified fact to the ledger and reports whether it was new.
func (p *Plan) AddFact(signed protocol.Signed, open *protocol.Fact) bool {
	if open.Past != nil && open.Past.Before >= len(p.runs.starts) { // only a schedule drops runs, and never its last
		return false
	}
	if !p.Ledger.AddFact(signed, open) {
		return false
	}
	if open.Past != nil {
		p.dropPruned()
	}
	if open.Kind == protocol.Sampled && p.Manifest.Policy.SpotCheck > 0 {
		for _, k := range p.votes.quorums.resample(p.Ledger.facts.job[protocol.Sampled]) {
			p.derive(k)
		}
	}
	p.After.apply(open)
	if open.Loss != nil {
		p.derive(open.Loss.Task)
	}
	p.followEnd(open.Kind)
	p.updateSeal()
	return true
}

// HasResult reports whether task k has a result that counts.
func (p *Plan) HasResult(k protocol.Key) bool { return p.isDone(k) }

// isDone reports whether task k has a result that counts.
func (p *Plan) isDone(k protocol.Key) bool { return p.tasks.get(k).result != "" }

// available reports whether task k is done and its result is not lost.
func (p *Plan) available(k protocol.Key) bool {
	t := p.tasks.get(k)
	return t.result != "" && !t.lost
}

func (p *Plan) at(k protocol.Key) *task { return p.tasks.at(k) }

// reopen makes Ready consider task k again.
func (p *Plan) reopen(k protocol.Key) {
	low := &p.low[k.Stage][k.Index/pageTasks]
	*low = min(*low, k.Index%pageTasks)
}

// derive recomputes which result of task k counts, and propagates a change to its dependents.
func (p *Plan) derive(k protocol.Key) {
	result, size := p.counted(k)
	p.countFailed(k, result)
	if result == p.tasks.get(k).result {
		return
	}
	stage := p.Manifest.Stages[k.Stage].Tasks
	whole := p.done[k.Stage] == stage
	t := p.at(k)
	p.seal.changed(k, t.result)
	switch {
	case t.result == "":
		p.done[k.Stage]++
	case result == "":
		p.done[k.Stage]--
		p.reopen(k)
	}
	t.result, t.size, t.lost = result, size, false
	whole = whole || p.done[k.Stage] == stage
	for _, readers := range p.graph.Dependents(k) {
		if readers.Count > 1 && !whole {
			continue // they all read the whole stage, which was incomplete and still is
		}
		for i := range readers.Count {
			p.derive(protocol.Key{Stage: readers.Stage, Index: readers.From + i})
		}
	}
}

// countFailed updates the number of failed commands for the result that counts for task k.
func (p *Plan) countFailed(k protocol.Key, result protocol.CID) {
	receipts, failed := p.Ledger.tasks.get(k).receipts, 0
	if at := slices.IndexFunc(receipts, func(e entry) bool { return e.open.Result == result }); at >= 0 {
		failed = receipts[at].open.Outcome().FailedItems
	}
	if before := p.tasks.get(k).failed; before != failed {
		p.failedCommands += failed - before
		p.at(k).failed = failed
	}
}

// counted returns the result of task k that counts, or the zero CID.
func (p *Plan) counted(k protocol.Key) (result protocol.CID, size int64) {
	p.votes.reopen(k)
	receipts := p.Ledger.tasks.get(k).receipts
	if len(receipts) == 0 {
		return "", 0
	}
	digest, known := p.InputsDigest(k)
	if !known {
		return "", 0
	}
	counts := func(r *protocol.Receipt) bool { return r.Inputs == digest }
	if p.Manifest.Mode == protocol.Strict {
		return p.votes.elect(k, counts)
	}
	result, size, others := p.votes.lowest(k, counts)
	if others {
		p.ambiguous = true
	}
	if result == "" || !others && len(p.merger.voided) == 0 {
		return result, size
	}
	best := slices.MinFunc(receipts, p.preference(k))
	if p.merger.ignores(best) {
		return "", 0
	}
	return best.open.Result, best.open.Size
}

// dependencies returns the tasks that task k reads, in order.
func (p *Plan) dependencies(k protocol.Key) []protocol.Key {
	return protocol.KeysOf(p.graph.Dependencies(k))
}

// InputsDigest returns the digest of task k's inputs. It returns false until all dependencies are
// done.
func (p *Plan) InputsDigest(k protocol.Key) (protocol.Digest, bool) {
	var inputs []protocol.CID
	if stage := &p.Manifest.Stages[k.Stage]; stage.IsSource() {
		inputs = append(inputs, stage.Splits)
	}
	for _, deps := range p.graph.Dependencies(k) {
		for i := range deps.Count {
			t := p.tasks.get(protocol.Key{Stage: deps.Stage, Index: deps.From + i})
			if t.result == "" {
				return protocol.Digest{}, false
			}
			inputs = append(inputs, t.result)
		}
	}
	return protocol.InputsDigest(k.Index, inputs), true
}

// Inputs returns the inputs of task k with their known holders. For a source task, the first is the
// table of splits, which has no receipt.
func (p *Plan) Inputs(k protocol.Key, more []peer.ID) []protocol.Input {
	var inputs []protocol.Input
	if stage := &p.Manifest.Stages[k.Stage]; stage.IsSource() {
		inputs = append(inputs, protocol.Input{CID: stage.Splits})
	}
	for _, dep := range p.dependencies(k) {
		t := p.tasks.get(dep)
		inputs = append(inputs, protocol.Input{CID: t.result, Size: t.size, Holders: p.Holders(dep, more)})
	}
	return inputs
}

// maxHolders bounds the holders listed for one input.
const maxHolders = 4

// Holders returns the workers that produced the result that counts for task k. If a receipt carries
// the result inline, it adds the given coordinators.
func (p *Plan) Holders(k protocol.Key, coordinators []peer.ID) []peer.ID {
	var out []peer.ID
	result := p.tasks.get(k).result
	for _, e := range p.Ledger.tasks.get(k).receipts {
		if e.open.Result != result {
			continue
		}
		out = lists.AppendNew(out, e.open.Worker)
		if e.signed.Block != nil {
			out = lists.AppendNew(out, coordinators...)
		}
	}
	return lists.First(maxHolders, out)
}

// Result returns the result that counts for task k and its size, or the zero CID.
func (p *Plan) Result(k protocol.Key) (protocol.CID, int64) {
	t := p.tasks.get(k)
	return t.result, t.size
}

// Lose records that no node holds the result of task k. The task runs again if the result is still
// needed.
func (p *Plan) Lose(k protocol.Key) {
	p.at(k).lost = true
	p.reopen(k)
}

// Find records that a node holds the result of task k after all.
func (p *Plan) Find(k protocol.Key) {
	if p.tasks.get(k).lost {
		p.at(k).lost = false
	}
}

// Root returns the job's root, or the zero CID if it is not known yet or awaits a spot check.
func (p *Plan) Root() protocol.CID {
	if root := p.lastResult(); !p.votes.quorums.awaitsSample(root) {
		return root
	}
	return ""
}

// lastResult returns the result of the job's last task.
func (p *Plan) lastResult() protocol.CID {
	if p.runs.repeats() {
		return p.tasks.get(p.runs.last()).result
	}
	return p.tasks.get(protocol.Key{Stage: len(p.Manifest.Stages) - 1}).result
}

// Done returns the number of finished tasks in all stages.
func (p *Plan) Done() int {
	n := 0
	for _, done := range p.done {
		n += done
	}
	return n
}

// StageDone returns the number of finished tasks in one stage.
func (p *Plan) StageDone(stage int) int { return p.done[stage] }

// Ended returns the fact that ended the job, or nil if it has not ended. A success takes precedence over
// a cancellation, that over a Final fact with failed tasks, and that over Failed.
func (p *Plan) Ended() *protocol.Fact {
	if final := p.Ledger.Fact(protocol.Final); final != nil && !final.Voidable() {
		return final
	}
	for _, kind := range []protocol.FactKind{protocol.Cancelled, protocol.Final, protocol.Failed, protocol.Removed} {
		if f := p.Ledger.Fact(kind); f != nil {
			return f
		}
	}
	return nil
}
