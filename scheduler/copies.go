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

// Copies describes the additional copies of a task's result.
type Copies struct {
	Key   string // the placement key, which determines the order in which nodes are asked
	Count int
}

// CopiesOf returns the copies to make of task k's result, given its size and computation time. Each
// part of the job's final result has its own key, so that no node has to hold all parts.
func CopiesOf(job protocol.CID, m *protocol.Manifest, k protocol.Key, size int64, took time.Duration) Copies {
	if m.Traits().Retention == protocol.KeepLatest { // its coordinators learn first when a run is dropped
		return Copies{Key: string(job), Count: m.Copies - 1}
	}
	if k.Stage < DataStage(m) {
		batch := k.Index / copyBatch
		return Copies{Key: fmt.Sprintf("%s/%d/%d", string(job), k.Stage, batch), Count: min(IntermediateCopies(size, took), m.Copies) - 1}
	}
	return Copies{Key: fmt.Sprintf("%s/%d=%d", string(job), k.Stage, k.Index), Count: m.Copies - 1}
}

// Targets returns, in order, the nodes that self should ask to store copies.
func (c Copies) Targets(self peer.ID, storing []peer.ID) []peer.ID {
	return lists.Without(Rank(c.Key, storing), self)
}
