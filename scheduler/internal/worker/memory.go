package worker

import (
	"maps"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

// Tasks may use more memory than they reserve, as long as their node has it. When the node runs
// out, it kills a task, and the failure states how much the next run should reserve. Workers also
// learn what each stage uses, and pack its later tasks by that (as in Tovar et al., "A job sizing
// strategy for high-throughput scientific workflows", 2018).

// Measured records the peak memory of a task. The caller reports it before [Worker.Ended]. The
// stage's reservation rises to a new peak at once and decays after lower ones, so that one outlier
// does not slow the whole stage.
func (w *Worker) Measured(job protocol.CID, k protocol.Key, peak int64) {
	w.sizer.measured(jobStage{job, k.Stage}, peak)
}

// sizer decides how much of the node a task reserves.
//
// Invariants:
//   - No demand exceeds the node's slots or memory.
//   - peaks has only stages whose tasks need more than one slot's share of the memory.
type sizer struct {
	slots  int
	memory int64
	peaks  map[jobStage]int64 // the memory that tasks reserve because of earlier ones
}

func newSizer(has protocol.Needs) sizer {
	return sizer{slots: has.Cores, memory: has.Memory, peaks: map[jobStage]int64{}}
}

func (z *sizer) measured(of jobStage, peak int64) {
	peak = min(peak, z.memory)
	peak = max(peak+peak/16, (z.peaks[of]+peak)/2) // the margin covers variation between tasks
	if peak > z.memory/int64(z.slots) {
		z.peaks[of] = peak
	} else { // the slots already limit such tasks
		delete(z.peaks, of)
	}
}

func (z *sizer) forget(job protocol.CID) {
	maps.DeleteFunc(z.peaks, func(of jobStage, _ int64) bool { return of.job == job })
}

// demandOf returns what a task of a stage takes. It reserves at least the memory that the stage's
// tasks were seen to use, and at most all of the node's.
func (z *sizer) demandOf(of jobStage, needs *protocol.Needs, t *protocol.Turn) demand {
	d := demand{min(max(1, t.Cores), z.slots), alloc.RequestOf(needs)}
	d.Memory = min(max(t.Memory, z.peaks[of]), z.memory)
	return d
}

func (z *sizer) demandOfTask(x *workItem) demand {
	return z.demandOf(jobStage{x.job, x.task.Stage}, &x.needs, &x.turn)
}
