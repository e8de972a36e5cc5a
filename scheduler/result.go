package scheduler

import "github.com/meshnode/meshnode/protocol"

// Joins returns the tasks whose results make up the job's result: first the parts in order, then
// the blocks that link them.
func (p *Plan) Joins() []protocol.Key {
	if p.runs.repeats() {
		return []protocol.Key{p.runs.last()}
	}
	var out []protocol.Key
	for s := DataStage(p.Manifest); s < len(p.Manifest.Stages); s++ {
		for i := range p.Manifest.Stages[s].Tasks {
			out = append(out, protocol.Key{Stage: s, Index: i})
		}
	}
	return out
}

// JoinOf returns the receipt of the job's last task, if that only concatenates the result in r. The concatenation of one
// file is that file, so the worker signs both receipts together, and the last task needs no offer.
//
// The last task runs like any other if several workers must vouch for it, or if r has failures, after which its task
// may run again.
func (p *Plan) JoinOf(r *protocol.Receipt) (join protocol.Receipt, ok bool) {
	if part, isOnly := p.onlyPart(); !isOnly || r.Task != part {
		return protocol.Receipt{}, false
	}
	isStopped := p.Ledger.Fact(protocol.Stopped) != nil
	if isStopped || p.Manifest.Policy.Verifies() || r.Outcome().FailedItems > 0 {
		return protocol.Receipt{}, false
	}
	return protocol.Receipt{
		Job: r.Job, Worker: r.Worker, Task: protocol.Key{Stage: r.Task.Stage + 1},
		Inputs: protocol.InputsDigest(0, []protocol.CID{r.Result}), Result: r.Result, Size: r.Size,
	}, true
}

// onlyPart returns the task whose result is the job's whole result, if there is one.
func (p *Plan) onlyPart() (k protocol.Key, ok bool) {
	data := DataStage(p.Manifest)
	isJoinedOnce := len(p.Manifest.Stages) == data+2
	return protocol.Key{Stage: data}, isJoinedOnce && p.Manifest.Stages[data].Tasks == 1 && !p.traits.Standing
}

// HeldAlone reports whether the result of task k is stored as a single block, without its
// descendants. That is true of the blocks that link the parts of the job's result.
func (p *Plan) HeldAlone(k protocol.Key) bool { return k.Stage > DataStage(p.Manifest) }

// settle returns the effect that replicates the job's result once the root is known.
func (p *Plan) settle() Settle {
	e := Settle{Job: p.Job, Root: p.Root()}
	for _, k := range p.Joins() {
		if p.HeldAlone(k) {
			e.Last = append(e.Last, k)
		} else {
			e.Parts = append(e.Parts, k)
		}
	}
	if p.runs.repeats() { // its only part is its root
		e.Last = e.Parts
	}
	return e
}

// ResultSize returns the size of the job's result, or 0 if it has none yet.
func (p *Plan) ResultSize() int64 {
	_, size := p.Result(protocol.Key{Stage: len(p.Manifest.Stages) - 1})
	return size
}

// Turns returns the argument of Settlement.TakeTurns for the parts of the job's result. The settlement then
// chooses the same holders as the workers, whose copies may still be on their way; see CopiesOf.
func (p *Plan) Turns(parts []protocol.Key) map[protocol.CID]int {
	turns := map[protocol.CID]int{}
	for _, k := range parts {
		result, size := p.Result(k)
		if size > protocol.MaxInline && !p.runs.repeats() { // the coordinators have the others, in their receipts
			turns[result] = turnOf(k, size)
		}
	}
	return turns
}

// Outcome returns the parts of a job's result, which are stored as whole DAGs, and the blocks that
// link them, which are stored singly. They are known once the job is final.
func (p *Plan) Outcome() (parts, joins []protocol.CID, known bool) {
	end := p.Ended()
	if end == nil || end.Kind != protocol.Final || p.Root() != end.Root {
		return nil, nil, false
	}
	for _, k := range p.Joins() {
		c, _ := p.Result(k)
		switch {
		case !c.Defined():
			return nil, nil, false
		case p.HeldAlone(k):
			joins = append(joins, c)
		default:
			parts = append(parts, c)
		}
	}
	return parts, joins, len(parts) > 0
}

func size(spans []protocol.Span) int {
	n := 0
	for _, s := range spans {
		n += s.Count
	}
	return n
}

// DataStage returns the stage whose results, concatenated in order, form the job's result.
func DataStage(m *protocol.Manifest) int { return m.DataStage() }

// Results returns the distinct results that count for the given tasks, in a fixed order, and a
// receipt for each.
func (p *Plan) Results(keys []protocol.Key) ([]protocol.CID, map[protocol.CID]protocol.SignedReceipt) {
	vouchers := map[protocol.CID]protocol.SignedReceipt{}
	var out []protocol.CID
	for _, k := range keys {
		result, _ := p.Result(k)
		if _, known := vouchers[result]; known || !result.Defined() {
			continue
		}
		out = append(out, result)
		for _, e := range p.Ledger.tasks.get(k).receipts {
			if e.open.Result == result {
				vouchers[result] = e.signed
				break
			}
		}
	}
	return out, vouchers
}
