package scheduler

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

const (
	// copyRate is the assumed speed of a copy in bytes per second, that of a gigabit network.
	copyRate = 100 << 20
	// copyBatch is the number of adjacent tasks whose copies go to the same nodes, so that one
	// request covers several results.
	copyBatch = 16
	// lossOdds assumes that one in this many results is lost while a job runs. Real machines lose
	// far fewer, but a loss also stalls every task that waits for the result.
	lossOdds = 20
	// batchBytes bounds the parts of a job's result that share their holders for the sake of copyBatch.
	batchBytes = 4 << 20
	// maxRearranged is the size of the largest rearranged result that gets a spare copy. On a machine of any
	// speed, sorting a byte again costs about as much as copying it.
	maxRearranged = 1 << 20
)

// IntermediateCopies returns the number of nodes that should hold a recomputable result of the
// given size and computation time. The result gets a second copy if making it takes less time than
// it is expected to save.
func IntermediateCopies(size int64, took time.Duration) int {
	if float64(size)/copyRate*lossOdds > took.Seconds() {
		return 1
	}
	return protocol.IntermediateCopies
}

// WorthSpareCopy reports whether a recomputable result of a stage is cheaper to copy than to risk.
func WorthSpareCopy(s *protocol.Stage, size int64, took time.Duration) bool {
	if size > maxRearranged && rearranges(s) {
		return false
	}
	return IntermediateCopies(size, took) > 1
}

// Copies describes the additional copies of a task's result.
type Copies struct {
	Key   string // the placement key, which determines the order in which nodes are asked
	Turn  int    // the number of places by which that order is rotated
	Count int
}

// CopiesOf returns the copies that the worker makes of task k's result, given its size and computation time.
func CopiesOf(job protocol.CID, m *protocol.Manifest, k protocol.Key, size int64, took time.Duration) Copies {
	if m.Traits().Retention == protocol.KeepLatest { // its coordinators learn first when a run is dropped
		return Copies{Key: string(job), Count: m.Copies - 1}
	}

	spare := 0
	if m.Copies > 1 && WorthSpareCopy(&m.Stages[k.Stage], size, took) {
		spare = protocol.IntermediateCopies - 1
	}
	if k.Stage < DataStage(m) {
		return Copies{Key: fmt.Sprintf("%s/%d/%d", string(job), k.Stage, k.Index/copyBatch), Count: spare}
	}

	copies := Copies{Key: string(job), Turn: turnOf(k, size), Count: m.Copies - 1}
	if m.Early && Repeatable(m) { // the submitter reads the result first, and the settlement makes the other copies
		copies.Count = spare
	}
	return copies
}

// turnOf returns the rotation of the job's rank order for a part of its result. The nodes take turns, so that
// each receives an equal share.
func turnOf(k protocol.Key, size int64) int {
	batch := min(max(1, batchBytes/max(1, size)), copyBatch)
	return k.Index / int(batch)
}

// Repeatable reports whether it costs only time to run a job's tasks again. Their receipts then need not wait
// for the copies of their results.
func Repeatable(m *protocol.Manifest) bool {
	return !m.Traits().Commands && m.Items == 0 && !m.Policy.Once
}

// Targets returns, in order, the nodes that self should ask to store copies.
func (c Copies) Targets(self peer.ID, storing []peer.ID) []peer.ID {
	return lists.Without(lists.Rotate(Rank(c.Key, storing), c.Turn), self)
}
