package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A full disk affects only its own node. Other nodes run the tasks, and copies go where there is
// free space (rule R17).

// The least time for which a run waits for space for its output; see OutputWait. An at-most-once
// task waits longer, because giving up loses its output permanently.
const (
	minOutputWait     = 10 * time.Minute
	minOnceOutputWait = time.Hour
)

// OutputWait returns how long a worker keeps the output of a run that has taken the given time while
// its store is full. Tasks that may have backup runs do not wait, because running them on another
// node is harmless. The others wait at least as long as a second run would take.
func OutputWait(m *protocol.Manifest, stage int, ran time.Duration) time.Duration {
	switch {
	case len(m.Stages[stage].Steps) == 0 || allowsBackups(m, stage):
		return 0
	case isOnce(m, stage):
		return max(minOnceOutputWait, ran)
	}
	return max(minOutputWait, ran)
}
