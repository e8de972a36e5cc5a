package load

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Load describes how busy a node is and what it can run. It is only a hint for choosing which node
// to ask.
type Load struct {
	_          struct{} `cbor:",toarray"`
	Running    int
	Queued     int
	FreeMemory int64 // bytes of Has.Memory that are not reserved for tasks
	FreeDisk   int64 // bytes
	Blocks     int64 // the number of stored blocks
	Bytes      int64 // the size of the stored blocks

	// Has lists the node's capabilities: program kinds, functions, slots (Cores), total memory and
	// labels. It is empty until a report that includes them has arrived.
	Has protocol.Needs `cbor:"-"`
	// Partial means that Has omits GPUs, named resources, or functions and labels that did not fit.
	// Ask the node for the full list.
	Partial bool `cbor:"-"`
}

const (
	// maxReportedTasks bounds the task counts in a report. It is far more than a node accepts, and
	// small enough that sums cannot overflow.
	maxReportedTasks = 64 * protocol.MaxTasks
	// An amount must change by 1/changeDivisor to justify a report. Free disk space, for one,
	// changes all the time.
	changeDivisor = 16
)

// Clone returns a deep copy of l.
func (l Load) Clone() Load {
	l.Has = cloneNeeds(l.Has)
	return l
}

func cloneNeeds(n protocol.Needs) protocol.Needs {
	n.Kinds = slices.Clone(n.Kinds)
	n.Funcs = slices.Clone(n.Funcs)
	n.Labels = slices.Clone(n.Labels)
	return n
}

// differs reports whether the change from o deserves an early report: new capabilities, a switch
// between idle and busy, or a change by as many tasks as the node has slots.
func (l Load) differs(o Load, slots int) bool {
	a, b := l.Running+l.Queued, o.Running+o.Queued
	switched := (a == 0) != (b == 0)
	change := max(a-b, b-a)
	return switched || change >= slots || !sameNeeds(l.Has, o.Has)
}

// Equal reports whether a report of l would add nothing to a report of o.
func (l Load) Equal(o Load) bool {
	sameWork := l.Running == o.Running && l.Queued == o.Queued && similar(l.FreeMemory, o.FreeMemory)
	sameStore := similar(l.FreeDisk, o.FreeDisk) && similar(l.Blocks, o.Blocks) && similar(l.Bytes, o.Bytes)
	return sameWork && sameStore && sameNeeds(l.Has, o.Has)
}

func similar(a, b int64) bool {
	return max(a, b)-min(a, b) <= max(a, b)/changeDivisor
}

func sameNeeds(a, b protocol.Needs) bool {
	sameMachine := a.Cores == b.Cores && a.Memory == b.Memory && slices.Equal(a.Labels, b.Labels)
	samePrograms := slices.Equal(a.Kinds, b.Kinds) && slices.Equal(a.Funcs, b.Funcs)
	sameSandbox := a.Sandbox == b.Sandbox && a.Network == b.Network
	return sameMachine && samePrograms && sameSandbox
}

// Bounded reports whether l is within the protocol limits.
func (l Load) Bounded() bool {
	for _, n := range []int64{l.FreeMemory, l.FreeDisk, l.Blocks, l.Bytes} {
		if n < 0 || n > protocol.MaxBytes {
			return false
		}
	}
	for _, n := range []int{l.Running, l.Queued} {
		if n < 0 || n > maxReportedTasks {
			return false
		}
	}
	return l.Has.Bounded()
}
