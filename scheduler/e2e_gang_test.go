//go:build e2e

package scheduler

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// At any time, one of the nodes runs a script that is older than worker.MinEndless.
func TestLongScriptsDoNotStarveRanks(t *testing.T) {
	const length = 2*worker.MinEndless + 2*time.Minute
	b := newBatchSim(t, 1, 2, 1)
	b.submit(batchJob{on: "a", tasks: 100, length: length})
	b.advance(length / 2)
	b.submit(batchJob{on: "b", tasks: 100, length: length})
	b.finish(3*length, b.submit(batchJob{by: "bob", ranks: 2, length: time.Second}))
}
