package repair

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// MissingFrom returns the pinned roots and the jobs of which this node keeps something that none of some nodes
// holds. It leaves out the results that a running job can compute again. The lists may have repetitions, and
// are empty if a node does not respond.
func (l *Loop) MissingFrom(ctx context.Context, nodes []peer.ID) (files, jobs []protocol.CID, err error) {
	pinned, err := localPins(ctx, l.cfg)
	if err != nil {
		return nil, nil, err
	}
	var small []*scheduler.Survey
	known, err := readJobs(l.cfg.Jobs, func(job protocol.CID, item scheduler.Item) {
		if item.Root == job { // the rest of a small job travels with its manifest and its ledger
			small = append(small, &scheduler.Survey{Key: string(job), Items: []scheduler.Item{item}})
		}
	})
	if err != nil {
		return nil, nil, err
	}
	surveys, _, err := l.inventory(ctx, known, pinned, false)
	if err != nil {
		return nil, nil, err
	}
	for _, s := range surveys {
		s.Items = slices.DeleteFunc(s.Items, func(item scheduler.Item) bool { return item.Job != "" && !item.Primary })
	}
	surveys = append(surveys, small...)

	leasedFor, err := l.cfg.Replicas.Leases.JobsByRoot() // this node need not know those jobs
	if err != nil {
		return nil, nil, err
	}

	l.survey(ctx, surveys, nodes, 1)
	for _, s := range surveys {
		if s.Incomplete {
			return nil, nil, errors.New("a node did not say what it holds")
		}
		_, ofPins := l.buckets[s.Key]
		for i, item := range s.Items {
			switch {
			case len(s.Holders[i]) > 0:
			case item.Owner != "" && item.Primary:
				files = append(files, item.Owner)
			case item.Owner != "" && replica.ForJob(item):
				jobs = append(jobs, item.Owner)
			case item.Owner != "": // a write in progress
			case !ofPins:
				jobs = append(jobs, protocol.CID(s.Key))
			case pinned[item.Root] == 0 && len(leasedFor[item.Root]) > 0:
				jobs = append(jobs, leasedFor[item.Root]...)
			case item.Until.IsZero(): // otherwise it is leased, and not for a pin
				files = append(files, item.Root)
			}
		}
	}
	return files, jobs, ctx.Err()
}
