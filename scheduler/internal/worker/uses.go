package worker

import (
	"iter"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Use is what one task, rank or pool worker holds of a node.
type Use struct {
	Job    protocol.CID // undefined for a pool worker
	Task   protocol.Key
	Caller peer.ID // of a pool worker
	Slots  int
	GPUs   float64 // a shared device counts by the larger of its fractions of time and memory
}

// Uses describes the running work of a worker, for accounting.
type Uses struct{ Worker *Worker }

// All returns all that the work holds. The worker must not change meanwhile.
func (u Uses) All() iter.Seq[Use] {
	w := u.Worker
	return func(yield func(Use) bool) {
		for i := range w.running {
			x := &w.running[i]
			if !yield(Use{Job: x.job, Task: x.task, Slots: x.cores(w.slots), GPUs: w.pool.GPUsOf(x.grant)}) {
				return
			}
		}
		for _, s := range w.calls.held {
			if !s.lent && !yield(Use{Caller: s.by.Peer, Slots: s.cores}) {
				return
			}
		}
		for _, l := range w.leases {
			if !yield(Use{Caller: l.by.Peer, GPUs: w.pool.GPUsOf(l.grant)}) {
				return
			}
		}
	}
}
