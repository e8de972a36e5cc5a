package resource

import "github.com/meshnode/meshnode/protocol"

// maxWasmMemory is all that a 32-bit module can address.
const maxWasmMemory = 4 << 30

// Share is a run's claim on the memory of its node. With the zero value, only the run's limits apply.
type Share struct {
	Budget   *Budget
	Reserved int64 // the run is not evicted while it uses no more
	// Ceiling is the most that another run of the program could reserve, on any node. It is 0 if the
	// program must not run again.
	Ceiling int64
	// Preemptible is set for a script that gives way to other work.
	Preemptible Preemptible
}

// Preemptible is a run that can give way to other work.
type Preemptible interface {
	// GiveWay returns when it has canceled the run's context.
	GiveWay()
}

// Shortage explains why a run could not have the memory that it needed.
type Shortage struct {
	Text string
	Next int64 // the bytes to reserve for another run, or 0 if there must be none
	// Preemptible is that of the Share if the memory is for another run. It must give way before the run is killed.
	Preemptible Preemptible
}

func retryWith(next int64, why string) *Shortage {
	return &Shortage{Text: why + "; it will run again with " + FormatBytes(next) + " reserved", Next: next}
}

// MemoryLimit is the limit that a child enforces on one run.
type MemoryLimit struct {
	Bytes int64
	Hint  string // follows the message about an exceeded limit

	share Share
	wasm  bool
	grows bool // the user did not set it, so a run that exceeds it may be retried with more
}

// Limit returns the memory limit of a run, whose limits have their defaults. Wasm means that the
// program is a module, which runs in the child's own process.
func (s Share) Limit(limits protocol.Limits, wasm bool) MemoryLimit {
	l := MemoryLimit{Bytes: limits.Memory, share: s, wasm: wasm}
	if s.Budget == nil {
		return l
	}
	boundByNode := limits.Elastic || limits.Memory > s.Budget.limit
	switch {
	case wasm && limits.Elastic: // a module's memory is sized when it starts, so it grows only by running again
		l.Bytes = max(limits.Memory, s.Reserved)
		l.Hint = "; set another limit with --memory"
		l.grows = true
	case !wasm && boundByNode: // a command may use what is free, and the budget evicts it in a shortage
		l.Bytes = s.Budget.limit
		l.Hint = ", which is all that this node gives to tasks; start a node with more --task-memory"
		l.grows = true
	default:
		l.Hint = "; raise it with --memory"
	}
	return l
}

// Retry returns the shortage of a run that has exceeded the limit, or nil if another run cannot have
// more memory.
func (l MemoryLimit) Retry() *Shortage {
	ceiling := l.share.Ceiling
	next := l.Bytes + l.Bytes/4 // a command can exceed its reservation again
	if l.wasm {
		ceiling = min(ceiling, maxWasmMemory)
		next = 2 * l.Bytes
	}
	if !l.grows || l.Bytes >= ceiling {
		return nil
	}
	return retryWith(min(next, ceiling), "the program needs more than "+FormatBytes(l.Bytes)+" of memory")
}

// eviction returns the shortage of a run that was killed because its node ran out of memory.
func (s Share) eviction(used, limit int64) *Shortage {
	why := "the node ran out of memory for tasks, and killed the program while it used " + FormatBytes(used)
	next := min(2*used, limit, s.Ceiling) // more than its limit would be of no use
	if next <= s.Reserved {
		return &Shortage{Text: why + "; reserve what it needs with --require mem=SIZE"}
	}
	return retryWith(next, why)
}

// preemption returns the shortage of a preemptible run that is killed in place of another run.
func (s Share) preemption(used int64) *Shortage {
	shortage := retryWith(max(used, s.Reserved), "other work on the node needed the program's memory")
	shortage.Preemptible = s.Preemptible
	return shortage
}
