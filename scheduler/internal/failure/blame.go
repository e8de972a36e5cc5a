package failure

import (
	"maps"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// maxOpenFailures is the number of tasks that may fail on a node in a row before it must await their next attempts.
// A broken node fails within milliseconds, and would otherwise go through a whole job before the first success
// elsewhere.
const maxOpenFailures = 16

// Blame finds the nodes that fail where others succeed. It follows one job's records as they arrive.
//
// Invariants:
//   - A node is blamed only if a task has failed on it, and has succeeded on another.
//   - A node's own success clears it. Otherwise a program that fails now and then would lose one node after another.
//   - It is soft state. A new coordinator derives it from the ledger, and then blames only nodes without a success.
type Blame struct {
	manifest *protocol.Manifest
	open     map[peer.ID]map[protocol.Key]bool // the unfinished tasks that have failed on a node since its last success
	blamed   map[peer.ID]protocol.Key          // with the task that proves it
}

// NewBlame returns the Blame of a job that has no records yet.
func NewBlame(m *protocol.Manifest) *Blame { return &Blame{manifest: m} }

// applies reports whether a job may avoid nodes. An at-most-once task has only one, and a verified task needs several.
func (b *Blame) applies() bool {
	m := b.manifest
	return m.Level >= protocol.LevelAttempts && !m.Policy.Once && !m.Policy.Verifies()
}

// Failed records a failed run of an unfinished task.
func (b *Blame) Failed(on peer.ID, run *protocol.Failure) {
	if fault := FaultOf(run); !b.applies() || fault != Program && fault != Node {
		return
	}
	if b.open == nil {
		b.open = map[peer.ID]map[protocol.Key]bool{}
		b.blamed = map[peer.ID]protocol.Key{}
	}
	if b.open[on] == nil {
		b.open[on] = map[protocol.Key]bool{}
	}
	b.open[on][run.Task] = true
}

// Succeeded records that task k has succeeded on some nodes, which are several if it has ranks.
func (b *Blame) Succeeded(k protocol.Key, on ...peer.ID) {
	for _, id := range on {
		delete(b.open, id)
		delete(b.blamed, id)
	}
	b.Proved(k)
}

// Proved blames the nodes on which task k has failed, because it has succeeded on another.
func (b *Blame) Proved(k protocol.Key) {
	for id, tasks := range b.open {
		if tasks[k] {
			b.blamed[id] = k
		}
	}
	b.Ended(k)
}

// Ended records that task k will not run again.
func (b *Blame) Ended(k protocol.Key) {
	for _, tasks := range b.open {
		delete(tasks, k)
	}
}

// Forget drops what rests on the matching tasks.
func (b *Blame) Forget(match func(protocol.Key) bool) {
	maps.DeleteFunc(b.blamed, func(_ peer.ID, k protocol.Key) bool { return match(k) })
	for _, tasks := range b.open {
		maps.DeleteFunc(tasks, func(k protocol.Key, _ bool) bool { return match(k) })
	}
}

// Blames reports whether a node is blamed.
func (b *Blame) Blames(id peer.ID) bool {
	_, isBlamed := b.blamed[id]
	return isBlamed
}

// Doubts reports whether so many tasks have failed on a node in a row that it should get no new ones for now.
func (b *Blame) Doubts(id peer.ID) bool {
	return b.manifest.CountsAttempts() && len(b.open[id]) >= maxOpenFailures
}

// IsClear reports whether no node is blamed or doubted.
func (b *Blame) IsClear() bool {
	for id := range b.open {
		if b.Doubts(id) {
			return false
		}
	}
	return len(b.blamed) == 0
}
