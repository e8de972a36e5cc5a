package task

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// assignment is a task that a runner has been given. It never changes, so its methods are safe for
// concurrent use. They derive facts from the job and the node's configuration, and do not depend on the
// progress of the task.
type assignment struct {
	r     *Runner
	w     Work
	stage *protocol.Stage // that of w.Task
}

// assign returns the assignment of w, whose task must exist.
func (r *Runner) assign(w Work) *assignment {
	return &assignment{r: r, w: w, stage: &w.Manifest.Stages[w.Task.Stage]}
}

// sortMemory returns how many bytes the task may use for sorting and merging.
func (a *assignment) sortMemory() int64 {
	return max(minSort, min(a.r.cfg.SortMemory, a.w.Manifest.Limits.Memory/2))
}

// minSort is the least memory with which merge buffers are effective.
const minSort = 1 << 20

// checkMounts fails if an earlier release has retried a job with mounts. It copies only the fields that
// it knows, which include the label.
func (a *assignment) checkMounts() error {
	need := a.w.Manifest.Require
	if len(need.Mounts) == 0 && slices.Contains(need.Labels, protocol.LabelMounts) {
		return &Failed{Kind: protocol.FailLoad, Text: "a node of an earlier release retried this job and dropped its mounts; update that node"}
	}
	return nil
}
