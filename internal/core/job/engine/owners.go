package engine

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// meterStep is the shortest time that is metered by itself. A shorter one counts with the next.
const meterStep = time.Millisecond

// shareByOwner makes the machines of one person take turns as one submitter.
func (d *deps) shareByOwner(t *protocol.Turn) { t.Submitter = d.Cluster.People().Account(t.Submitter) }

// meterUntil charges what the worker has held since the last call. That changes only within a step of the loop, so
// a call before each step misses nothing.
func (l *loop) meterUntil(now time.Time) {
	if l.Meter == nil || now.Sub(l.metered) < meterStep {
		return
	}
	for use := range (scheduler.Uses{Worker: l.worker}).All() {
		l.charge(use, l.metered, now)
	}
	l.metered = now
}

// meterRestart charges an adopted script for the time in which it ran without a node.
func (l *loop) meterRestart(now time.Time, s scheduler.Started) {
	if l.Meter == nil {
		return
	}
	for use := range (scheduler.Uses{Worker: l.worker}).All() {
		if use.Job == s.Job && use.Task == s.Task && l.Meter.Interrupted().After(s.Since) {
			l.charge(use, l.Meter.Interrupted(), now)
		}
	}
}

func (l *loop) charge(use scheduler.Use, from, to time.Time) {
	submitter := use.Caller
	if j := l.jobs[use.Job]; j != nil {
		submitter = j.plan.Manifest.Submitter
	}
	if submitter != "" {
		l.Meter.Add(submitter, float64(use.Slots), use.GPUs, from, to)
	}
}
