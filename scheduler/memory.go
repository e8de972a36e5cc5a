package scheduler

import (
	"maps"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Tasks may use more memory than they reserve, as long as their node has it. When the node runs
// out, it kills a task, and the failure states how much the next run should reserve. Workers also
// learn what each stage uses, and pack its later tasks by that (as in Tovar et al., "A job sizing
// strategy for high-throughput scientific workflows", 2018).

// maxMemoryRetries bounds the runs of a task that end for lack of memory. Each one doubles the
// reservation, so only nodes that disagree about the largest node can reach it.
const maxMemoryRetries = 16

// Measured records the peak memory of a task. The caller reports it before [Worker.Ended]. The
// stage's reservation rises to a new peak at once and decays after lower ones, so that one outlier
// does not slow the whole stage.
func (w *Worker) Measured(job protocol.CID, k protocol.Key, peak int64) {
	of := jobStage{job, k.Stage}
	peak = min(peak, w.memory)
	peak = max(peak+peak/16, (w.peaks[of]+peak)/2) // the margin covers variation between tasks
	if peak > w.memory/int64(w.slots) {
		w.peaks[of] = peak
	} else { // the slots already limit such tasks
		delete(w.peaks, of)
	}
}

func (w *Worker) forgetPeaks(job protocol.CID) {
	maps.DeleteFunc(w.peaks, func(of jobStage, _ int64) bool { return of.job == job })
}

// retryMemory returns the bytes that task k must reserve because of its failed runs, or 0.
func (p *Plan) retryMemory(k protocol.Key) int64 {
	most := int64(0)
	for _, f := range p.Ledger.Failures(k) {
		most = max(most, f.Run.Memory)
	}
	return most
}

// withMemory returns the nodes that have the given memory, or the largest ones if none has.
func withMemory(nodes []Node, memory int64) []Node {
	if memory == 0 {
		return nodes
	}
	largest := int64(0)
	for i := range nodes {
		largest = max(largest, nodes[i].Has.Memory)
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Has.Memory < min(memory, largest) })
}

// MemoryCeiling returns the most memory that another run of a stage's task could reserve on any of
// the nodes.
func MemoryCeiling(m *protocol.Manifest, stage int, nodes []Node) int64 {
	needs, most := NeedsOf(m, stage), int64(0)
	for i := range nodes {
		if n := &nodes[i]; n.Has.Memory > most && !n.Offline && n.Can(needs) == "" {
			most = n.Has.Memory
		}
	}
	return most
}
