package worker

import "github.com/meshnode/meshnode/protocol"

// begunTasks holds the at-most-once tasks that have started on this node, by job. An entry stays until its
// job has expired. Memory suffices, because a restart changes the node's boot ID.
type begunTasks map[protocol.CID]map[protocol.Key]bool

// add records the start of a task, and reports whether it is the first.
func (b begunTasks) add(job protocol.CID, k protocol.Key) bool {
	if b[job][k] {
		return false
	}
	if b[job] == nil {
		b[job] = map[protocol.Key]bool{}
	}
	b[job][k] = true
	return true
}

// Forget drops the record of started tasks for a job that has expired and can send no more.
func (w *Worker) Forget(job protocol.CID) {
	delete(w.begun, job)
	w.sizer.forget(job)
}
