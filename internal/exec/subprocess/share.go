package subprocess

import (
	"errors"

	"github.com/meshnode/meshnode/protocol"
)

// maxWasmMemory is all that a 32-bit module can address.
const maxWasmMemory = 4 << 30

// Share is a run's claim on the memory of its node. With the zero value, only Limits apply.
type Share struct {
	Budget   *Budget
	Reserved int64 // the run is not evicted while it uses no more
	// Ceiling is the most that another run of the program could reserve, on any node. It is 0 if the
	// program must not run again.
	Ceiling int64
}

// memoryPlan is the memory limit that a child enforces, and where it came from.
type memoryPlan struct {
	limit int64
	grows bool   // the user did not set it, so a run that exceeds it may be retried with more
	hint  string // follows the message about an exceeded limit
}

// planMemory returns the limit of a run, whose Limits have their defaults.
func planMemory(r *Run) memoryPlan {
	own, b := r.Limits.Memory, r.Share.Budget
	switch {
	case b == nil:
		return memoryPlan{limit: own}
	case r.Program.Kind == protocol.Wasm && r.Limits.Elastic:
		return memoryPlan{max(own, r.Share.Reserved), true, "; set another limit with --memory"}
	case r.Program.Kind == protocol.Exec && (r.Limits.Elastic || own > b.limit):
		return memoryPlan{b.limit, true, ", which is all that this node gives to tasks; start a node with more --task-memory"}
	}
	return memoryPlan{own, false, "; raise it with --memory"}
}

// explain returns the error of a run that exceeded its limit. It asks for a retry if more memory is
// to be had. A command of a batch reports its failure in the output, so err may be nil.
func (p memoryPlan) explain(r *Run, err error) error {
	ceiling, next := r.Share.Ceiling, p.limit+p.limit/4 // a command can exceed its reservation again
	if r.Program.Kind == protocol.Wasm {
		ceiling, next = min(ceiling, maxWasmMemory), 2*p.limit
	}
	if p.grows && p.limit < ceiling {
		return needsMemory(min(next, ceiling), "the program needs more than "+formatBytes(p.limit)+" of memory")
	}
	var failed *Error
	if r.Program.Kind == protocol.Wasm && errors.As(err, &failed) {
		failed.Text += p.hint
	}
	return err
}

// eviction returns the error of a run that was killed because its node ran out of memory.
func (s Share) eviction(used, limit int64) *Error {
	why := "the node ran out of memory for tasks, and killed the program while it used " + formatBytes(used)
	next := min(2*used, limit, s.Ceiling) // more than its limit would be of no use
	if next <= s.Reserved {
		return failure(protocol.FailMemory, "%s; reserve what it needs with --require mem=SIZE", why)
	}
	return needsMemory(next, why)
}

func needsMemory(next int64, why string) *Error {
	e := failure(protocol.FailHost, "%s; it will run again with %s reserved", why, formatBytes(next))
	e.Memory = next
	return e
}

// joinBudget counts the task against its node's memory until leave is called. The channel receives
// an error if the task must be killed.
func (t *task) joinBudget() (evicted <-chan *Error, leave func()) {
	if t.run.Share.Budget == nil {
		return nil, func() {}
	}
	r := &budgetRun{Share: t.run.Share, child: t.child.pid(), wasm: t.run.Program.Kind == protocol.Wasm, limit: t.memory.limit, evicted: make(chan *Error, 1)}
	return r.evicted, r.Budget.join(r)
}
