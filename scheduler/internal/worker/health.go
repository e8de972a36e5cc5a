package worker

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// defaultStartup is the default of protocol.Service.Startup. A large model takes minutes to load.
	defaultStartup = 15 * time.Minute
	// A replica is checked every checkEvery. While it starts, the pause is a tenth of its age, from minCheckPause.
	checkEvery    = time.Second
	minCheckPause = 20 * time.Millisecond
	// SlowCheck is the duration of a check from which its replica gets no requests, and CheckTimeout the one from
	// which the check has failed. A server that is busy with one long request is slow, but healthy.
	SlowCheck    = 1500 * time.Millisecond
	CheckTimeout = 10 * time.Second
	// A replica that was ready is restarted when it has failed for unhealthyAfter, and unhealthyChecks times in a
	// row. The time alone may have passed while its machine was suspended.
	unhealthyAfter  = 30 * time.Second
	unhealthyChecks = 3
)

// Health derives the state of a replica from the results of its checks.
type Health struct {
	startup time.Duration
	started time.Time
	state   protocol.ReplicaState

	failures     int       // in a row
	failingSince time.Time // when the first of those began
}

// NewHealth returns the health of a replica whose command has just started.
func NewHealth(now time.Time, spec protocol.Service) *Health {
	return &Health{startup: cmp.Or(spec.Startup, defaultStartup), started: now, state: protocol.ReplicaStarting}
}

// State returns the state of the replica.
func (h *Health) State() protocol.ReplicaState { return h.state }

// Pause returns the time from the end of a check to the next.
func (h *Health) Pause(now time.Time) time.Duration {
	if h.state != protocol.ReplicaStarting {
		return checkEvery
	}
	return min(max(minCheckPause, now.Sub(h.started)/10), checkEvery)
}

// Passed records a successful check.
func (h *Health) Passed() {
	h.state = protocol.ReplicaReady
	h.failures = 0
}

// Slow records that a check has taken SlowCheck so far.
func (h *Health) Slow() {
	if h.state == protocol.ReplicaReady {
		h.state = protocol.ReplicaUnready
	}
}

// Failed records a failed check that began at the given time. It returns why the replica must be restarted, or "".
func (h *Health) Failed(now, began time.Time, why string) (verdict string) {
	if h.failures == 0 {
		h.failingSince = began
	}
	h.failures++
	if h.state == protocol.ReplicaStarting {
		if now.Sub(h.started) < h.startup {
			return ""
		}
		return fmt.Sprintf("it was not ready within %v: %s", h.startup, why)
	}
	h.state = protocol.ReplicaUnready
	if h.failures < unhealthyChecks || now.Sub(h.failingSince) < unhealthyAfter {
		return ""
	}
	return fmt.Sprintf("it has failed its checks for %v: %s", unhealthyAfter, why)
}
