package scheduler

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// A task whose result no live node holds runs again. In a provenance job the new result may differ,
// and must then replace the old one on every node, even if its CID is higher. The coordinator
// therefore records a Lost fact, which ranks the old result's receipts below all others. As soon as
// another result counts, the receipts of the task's readers have the wrong inputs, so the readers run
// again too.
//
// The fact names receipts rather than a result, because the next run may produce the same result. A
// lost result keeps counting until it has a replacement, so nothing is repeated if its holder returns
// before then, or if no unfinished task reads it.
//
// Each task has its own fact, so that no limit per job can cause endless reruns. Letting the newest
// receipt win would need a signed generation, which older nodes cannot decode. A partition can demote a
// result that still exists, which only repeats its readers.

// Checked handles the outcome of a Check for one task: whether any node holds the given result. It
// does nothing if that result no longer counts.
func (p *Plan) Checked(k protocol.Key, result protocol.CID, held bool) []Effect {
	if counts, _ := p.Result(k); !result.Defined() || result != counts || p.Ended() != nil {
		return nil
	}
	if held {
		p.Find(k)
		return nil
	}
	p.Lose(k)
	out := []Effect{Noted{Job: p.Job, What: "result lost, to be computed again", Task: k}}
	if loss := p.Ledger.nextLoss(k, result); loss != nil && p.Manifest.Mode != protocol.Strict {
		out = append(out, Record{Fact: p.lossFact(loss)})
	}
	return out
}

// lossFact returns the fact that states a loss for the current epoch.
func (p *Plan) lossFact(loss *protocol.Loss) protocol.Fact {
	return protocol.Fact{Job: p.Job, Kind: protocol.Lost, Loss: loss, Epoch: p.Ledger.facts.epoch}
}

// id identifies a receipt among those of its task.
func (e entry) id() protocol.Digest { return sha256.Sum256(e.signed.Body) }

// nextLoss returns the statement that a result of task k is lost, or nil if the ledger has it.
func (l *Ledger) nextLoss(k protocol.Key, result protocol.CID) *protocol.Loss {
	next := &protocol.Loss{Task: k, Round: l.lossRound(k) + 1}
	for _, e := range l.tasks.get(k).receipts {
		if e.open.Result == result && l.lostRank(e) == 0 {
			next.Receipts = append(next.Receipts, e.id())
		}
	}
	if len(next.Receipts) == 0 {
		return nil
	}
	next.Receipts = lists.First(protocol.MaxLostReceipts, append(next.Receipts, l.lostReceipts(k)...))
	return next
}

// lostReceipts returns the receipts of task k that are recorded as lost, the latest loss first. A new epoch
// voids all losses, because their holders may only have been on the other side of a partition.
func (l *Ledger) lostReceipts(k protocol.Key) []protocol.Digest {
	last, known := l.facts.losses[k]
	if !known || last.open.Epoch < l.facts.epoch {
		return nil
	}
	return last.open.Loss.Receipts
}

// lossRound returns the round of the last loss of task k, or 0.
func (l *Ledger) lossRound(k protocol.Key) int {
	if last, known := l.facts.losses[k]; known {
		return last.open.Loss.Round
	}
	return 0
}

// lostRank returns 0 for a receipt whose result is not recorded as lost. Otherwise it returns a
// number that is higher for earlier losses.
func (l *Ledger) lostRank(e entry) int {
	lost := l.lostReceipts(e.open.Task)
	if len(lost) == 0 {
		return 0
	}
	return 1 + slices.Index(lost, e.id())
}

// preference returns the order in which the receipts of task k count in a provenance job: those
// with the current inputs first, then those whose result is not lost, then the better run if the job merges,
// then the lowest result.
func (p *Plan) preference(k protocol.Key) func(a, b entry) int {
	digest, _ := p.InputsDigest(k)
	stale := func(e entry) int {
		if e.open.Inputs == digest {
			return 0
		}
		return 1
	}
	return func(a, b entry) int {
		return cmp.Or(
			stale(a)-stale(b),
			p.Ledger.lostRank(a)-p.Ledger.lostRank(b),
			p.merger.compare(a, b),
			cmp.Compare(a.open.Result, b.open.Result),
		)
	}
}
