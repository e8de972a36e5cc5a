package preparing

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Reports holds what the workers of one job have last reported. The zero value is ready to use.
type Reports struct{ byWorker map[peer.ID]report }

type report struct {
	at       time.Time
	list     []protocol.Preparation
	progress protocol.Progress
}

// Observe replaces a worker's preparations and progress for the job with those in its heartbeat.
func (r *Reports) Observe(now time.Time, job protocol.CID, from peer.ID, heartbeat []protocol.Preparation, progress protocol.Progress) {
	var own []protocol.Preparation
	for _, p := range heartbeat {
		if p.Job == job && p.Worker == from {
			own = append(own, p)
		}
	}
	if len(own) == 0 && progress == (protocol.Progress{}) {
		delete(r.byWorker, from)
		return
	}

	if r.byWorker == nil {
		r.byWorker = map[peer.ID]report{}
	}
	r.byWorker[from] = report{at: now, list: own, progress: progress}
}

// List returns up to protocol.MaxPreparations preparations of the workers that still send heartbeats.
func (r *Reports) List(now time.Time) (list []protocol.Preparation) {
	for _, id := range slices.Sorted(maps.Keys(r.byWorker)) {
		if last := r.byWorker[id]; now.Sub(last.at) < protocol.ClaimTTL {
			list = append(list, last.list...)
		}
	}
	return list[:min(len(list), protocol.MaxPreparations)]
}

// Progress returns the sum of what the workers that still send heartbeats have reported.
func (r *Reports) Progress(now time.Time) (sum protocol.Progress) {
	for _, last := range r.byWorker {
		if now.Sub(last.at) < protocol.ClaimTTL {
			sum = sum.Plus(last.progress)
		}
	}
	return sum
}
