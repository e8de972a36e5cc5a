package scheduler

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Plan derives from a manifest and a ledger what is done, what may run next,
// and what the root is. Of several results of a task the lowest CID counts, or
// the one that most agree on where programs are deterministic (see votes.go),
// and a receipt counts only if its inputs are the results that count before
// it: so every node that holds the same receipts derives the same root, in
// whatever order they came.
type Plan struct {
	Job      protocol.CID
	Manifest *protocol.Manifest
	Ledger   *Ledger

	graph *protocol.Graph
	tasks table[task]
	done  []int   // tasks whose results are known, by stage
	low   [][]int // by stage and page: every task of the page below is done and at hand

	disputed   map[protocol.Key]bool // with different results, decided or not
	contested  map[protocol.Key]bool // and not decided
	distrusted map[peer.ID]bool      // outvoted
	ambiguous  bool                  // a task of a provenance job gave different results
}

type task struct {
	result protocol.CID // that counts; zero until the task is done
	size   int64
	lost   bool // its result is held by nobody: a hint, undone by a new receipt
}

// NewPlan returns the plan of a job of which nothing is done.
func NewPlan(job protocol.CID, m *protocol.Manifest) *Plan {
	tasks := tasksOf(m)
	p := &Plan{
		Job: job, Manifest: m, Ledger: newLedger(job, tasks), graph: protocol.GraphOf(m), tasks: newTable[task](tasks), done: make([]int, len(tasks)), low: make([][]int, len(tasks)),
		disputed: map[protocol.Key]bool{}, contested: map[protocol.Key]bool{}, distrusted: map[peer.ID]bool{},
	}
	for s := range p.low {
		p.low[s] = make([]int, len(p.tasks.pages[s]))
	}
	return p
}

// AddReceipt adds a checked receipt to the ledger and reports whether it was
// new.
func (p *Plan) AddReceipt(signed protocol.SignedReceipt, open *protocol.Receipt) bool {
	if !p.Ledger.names(open) {
		return false
	}
	k := open.Task
	if _, known := p.Ledger.tasks.at(k).find(&signed); known {
		return false
	}
	// One that the ledger has no room for still says that its result is there
	// again.
	p.Find(k)
	if !p.Ledger.AddReceipt(signed, open) {
		return false
	}
	p.derive(k)
	p.weigh(k)
	return true
}

// AddFact adds a checked fact to the ledger and reports whether it was new.
func (p *Plan) AddFact(signed protocol.Signed, open *protocol.Fact) bool {
	return p.Ledger.AddFact(signed, open)
}

// isDone reports whether a result of task k counts.
func (p *Plan) isDone(k protocol.Key) bool { return p.tasks.get(k).result != "" }

func (p *Plan) at(k protocol.Key) *task { return p.tasks.at(k) }

// reopen has task k looked at again by those who look for what may run.
func (p *Plan) reopen(k protocol.Key) {
	low := &p.low[k.Stage][k.Index/pageTasks]
	*low = min(*low, k.Index%pageTasks)
}

// derive finds anew which result of task k counts, and does so for all that
// depends on it when that has changed.
func (p *Plan) derive(k protocol.Key) {
	result, size := p.counted(k)
	if result == p.tasks.get(k).result {
		return
	}
	stage := p.Manifest.Stages[k.Stage].Tasks
	whole := p.done[k.Stage] == stage
	t := p.at(k)
	switch {
	case t.result == "":
		p.done[k.Stage]++
	case result == "":
		p.done[k.Stage]--
		p.reopen(k)
	}
	t.result, t.size = result, size
	whole = whole || p.done[k.Stage] == stage
	for _, readers := range p.graph.Dependents(k) {
		if readers.Count > 1 && !whole {
			continue // all of them read the whole stage, which was not and is not done
		}
		for i := range readers.Count {
			p.derive(protocol.Key{Stage: readers.Stage, Index: readers.From + i})
		}
	}
}

// counted returns the result of task k that counts, or the zero CID.
func (p *Plan) counted(k protocol.Key) (result protocol.CID, size int64) {
	delete(p.contested, k)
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
		return p.elect(k, counts)
	}
	result, size, others := p.lowest(k, counts)
	p.ambiguous = p.ambiguous || others
	return result, size
}

// dependencies are the tasks that task k reads, in order.
func (p *Plan) dependencies(k protocol.Key) []protocol.Key {
	return protocol.KeysOf(p.graph.Dependencies(k))
}

// InputsDigest is the digest of what task k reads; it is not known before the
// tasks that it depends on are done.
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

// Inputs are what task k reads, and who is known to hold each of them: first the
// splits, which have no receipt, if it reads one of them.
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

// maxHolders bounds the holders named for one input.
const maxHolders = 4

// Holders are the nodes that receipts of task k name for the result that
// counts, and the job's stewards where the result rides in its receipt.
func (p *Plan) Holders(k protocol.Key, stewards []peer.ID) []peer.ID {
	var out []peer.ID
	result := p.tasks.get(k).result
	for _, e := range p.Ledger.tasks.get(k).receipts {
		if e.open.Result != result {
			continue
		}
		if !slices.Contains(out, e.open.Worker) {
			out = append(out, e.open.Worker)
		}
		if e.signed.Block != nil {
			for _, s := range stewards {
				if !slices.Contains(out, s) {
					out = append(out, s)
				}
			}
		}
	}
	return first(maxHolders, out)
}

// Result is the result of task k that counts, or the zero CID, and its size.
func (p *Plan) Result(k protocol.Key) (protocol.CID, int64) {
	t := p.tasks.get(k)
	return t.result, t.size
}

// Lose notes that nobody holds the result of task k: it runs again if somebody
// still needs it.
func (p *Plan) Lose(k protocol.Key) {
	p.at(k).lost = true
	p.reopen(k)
}

// Find notes that somebody holds the result of task k after all.
func (p *Plan) Find(k protocol.Key) {
	if p.tasks.get(k).lost {
		p.at(k).lost = false
	}
}

// Root is the job's root, once it is known.
func (p *Plan) Root() protocol.CID {
	return p.tasks.get(protocol.Key{Stage: len(p.Manifest.Stages) - 1}).result
}

// Done counts the tasks that are done in all stages.
func (p *Plan) Done() int {
	n := 0
	for _, done := range p.done {
		n += done
	}
	return n
}

// StageDone counts the tasks of one stage that are done.
func (p *Plan) StageDone(stage int) int { return p.done[stage] }

// Ended is how the job ended, by precedence: cancelled, final, failed. It is
// nil while the job goes on.
func (p *Plan) Ended() *protocol.Fact {
	for _, kind := range []protocol.FactKind{protocol.Cancelled, protocol.Final, protocol.Failed} {
		if f := p.Ledger.Fact(kind); f != nil {
			return f
		}
	}
	return nil
}
