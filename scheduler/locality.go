package scheduler

import (
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// The splits of stored inputs have different holders. A node with room is first offered the tasks whose
// splits it holds. It gets others only when it is idle, and the wait at their holders is longer than the
// transfer (Zaharia et al., "Delay Scheduling", 2010). That wait grows while they stall, so no task waits
// forever.
const (
	// minLocated is the size of the smallest split that is worth waiting for its holders.
	minLocated = 128 << 10
	// localWait is how much longer than its transfer such a task must be expected to wait before it moves.
	localWait = time.Second
	// localQueueWait is how long it must be overdue in its holder's queue to be stolen. A thief cannot
	// tell which splits it holds, so the coordinator must have had time to offer it those.
	localQueueWait = time.Second
)

// Split describes the input of a source task.
type Split struct {
	Bytes   int64
	Holders []peer.ID // the nodes that have most of it
}

// Splits holds the splits of a job by stage and task. A stage may have none.
type Splits map[int][]Split

// locality is what a coordinator knows of the places of its job's splits.
type locality struct {
	splits Splits
	// backlog holds, by stage, the unfinished tasks of each node. A task's holders have equal shares of it.
	backlog map[int]map[peer.ID]float64
	counted map[protocol.Key]bool // the tasks in backlog
}

// SetSplits sets the holders of the splits. For a task without any, the sources apply; see SetSources.
func (s *Steward) SetSplits(splits Splits) { s.router.setSplits(splits) }

func (l *locality) reset(splits Splits, plan *Plan) {
	*l = locality{splits, map[int]map[peer.ID]float64{}, map[protocol.Key]bool{}}
	for stage, all := range splits {
		l.backlog[stage] = map[peer.ID]float64{}
		for i := range all {
			if k := (protocol.Key{Stage: stage, Index: i}); !plan.isDone(k) {
				l.count(k, true)
			}
		}
	}
}

// count adds a task to the backlog, or removes it.
func (l *locality) count(k protocol.Key, unfinished bool) {
	holders := l.located(k)
	if holders == nil || l.counted[k] == unfinished {
		return
	}
	share := 1 / float64(len(holders))
	l.counted[k] = unfinished
	if !unfinished {
		share = -share
	}
	for _, id := range holders {
		l.backlog[k.Stage][id] += share
	}
}

// located returns the holders of a task that should run on one of them, or nil.
func (l *locality) located(k protocol.Key) []peer.ID {
	if all := l.splits[k.Stage]; k.Index < len(all) && all[k.Index].Bytes >= minLocated && len(all[k.Index].Holders) > 0 {
		return all[k.Index].Holders
	}
	return nil
}

// waiting returns the number of a stage's unfinished tasks that some nodes are expected to run.
func (l *locality) waiting(stage int, nodes []peer.ID) int {
	sum := 0.0
	for _, id := range nodes {
		sum += l.backlog[stage][id]
	}
	return int(math.Round(sum))
}

// splitOr returns the split of a task, or a default if its holders are unknown.
func (l *locality) splitOr(k protocol.Key, unknown Split) Split {
	if all := l.splits[k.Stage]; k.Index < len(all) && len(all[k.Index].Holders) > 0 {
		return all[k.Index]
	}
	return unknown
}

// followsData reports whether a job's strategy takes the place of the data into account.
func followsData(m *protocol.Manifest) bool {
	strategy := m.Policy.WithDefaults().Strategy
	return strategy == protocol.ByLoad || strategy == protocol.ByLocality
}

// localTasks returns a node that can be asked, and those of some ready tasks whose splits it holds. It
// returns no tasks if there is no such node.
func (sel *selector) localTasks(now time.Time, keys []protocol.Key, eligible []Node) ([]protocol.Key, []Node) {
	stage := keys[0].Stage
	if len(sel.router.locality.splits[stage]) == 0 || !followsData(sel.plan.Manifest) || len(sel.plan.Ledger.Failures(keys[0])) > 0 {
		return nil, nil
	}
	open := sel.askable(now, stage, sel.retries.admitted(now, keys[0], eligible))
	sel.sortByLoad(open)
	for i, n := range open {
		local := slices.DeleteFunc(slices.Clone(keys), func(k protocol.Key) bool { return !slices.Contains(sel.router.locality.located(k), n.ID) })
		if local = sel.router.locality.fewestHolders(local); len(local) > 0 && sel.router.survey(now, local[0], eligible).admits(n.ID) {
			return local, open[i : i+1]
		}
	}
	return nil, nil
}

// fewestHolders returns the tasks that the fewest nodes hold. They go first, so that the tasks that remain
// at the end can run on whichever node is idle.
func (l *locality) fewestHolders(keys []protocol.Key) []protocol.Key {
	fewest := math.MaxInt
	for _, k := range keys {
		fewest = min(fewest, len(l.located(k)))
	}
	return slices.DeleteFunc(keys, func(k protocol.Key) bool { return len(l.located(k)) > fewest })
}

// sameHolders returns the tasks that have the same holders as the first, so that one offer suits them all.
func (l *locality) sameHolders(keys []protocol.Key) []protocol.Key {
	if len(l.splits[keys[0].Stage]) == 0 {
		return keys
	}
	holders := l.located(keys[0])
	return slices.DeleteFunc(keys, func(k protocol.Key) bool { return !slices.Equal(l.located(k), holders) })
}
