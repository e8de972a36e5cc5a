package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Counter is a number that the programs of a job have added to.
type Counter struct {
	Group string `json:"group"`
	Name  string `json:"name"`
	Value int64  `json:"value"`
}

// Counters are what a job's programs have counted so far, by group and name: the
// sums over all tasks that are done, each counted once, however often it ran. It
// fails with ErrUnknownJob.
func (n *Node) Counters(ctx context.Context, job protocol.CID) ([]Counter, error) {
	if err := checkCID(job); err != nil {
		return nil, err
	}
	st, err := n.state(ctx, job)
	if err != nil {
		return nil, err
	}
	return sumCounters(n.runs(ctx, st)), nil
}

// maxCounters bounds the counters of a job: its tasks have few each, and need
// not have the same ones.
const maxCounters = 10_000

// sumCounters adds up what the runs counted whose results count.
func sumCounters(runs []protocol.TaskRun) []Counter {
	type name struct{ group, name string }
	sums := map[name]int64{}
	for _, r := range runs {
		if !r.Counts {
			continue
		}
		for _, c := range r.Counters {
			if c == protocol.BytesRead(c.N) {
				continue // no program counted it
			}
			k := name{c.Group, c.Name}
			if _, known := sums[k]; known || len(sums) < maxCounters {
				sums[k] += c.N
			}
		}
	}
	out := make([]Counter, 0, len(sums))
	for k, v := range sums {
		out = append(out, Counter{k.group, k.name, v})
	}
	slices.SortFunc(out, func(a, b Counter) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
	})
	return out
}
