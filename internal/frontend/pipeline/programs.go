package pipeline

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/internal/frontend/native"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/protocol"
)

// PlacePrograms restricts a job to the nodes that can run its compiled programs, and fails if there are none.
func PlacePrograms(ctx context.Context, node PeerLister, job native.Job, need *protocol.Require, notify func(Notice)) error {
	programs := native.Find(job)
	if len(programs) == 0 {
		return nil
	}

	peers, _, _ := node.AllPeers(ctx) // the submission reports a failure
	var workers []native.Worker
	for _, p := range peers {
		if n := sbatch.NodeOf(p); n.Suits(*need) {
			workers = append(workers, native.Worker{Name: n.Name, Labels: n.Labels})
		}
	}

	placed, err := native.Place(programs, need.Labels, workers)
	if err != nil {
		return err
	}
	for _, text := range placed.Warnings {
		notify(FileWarning(text))
	}
	need.Labels = slices.Concat(need.Labels, placed.Labels)
	return nil
}
