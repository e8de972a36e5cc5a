package events

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// maxCommands bounds the commands that run at once. Retries get only some of those places, so that events on
	// which the command hangs do not keep out new ones.
	maxCommands = 256
	maxRetrying = 4
	// maxFresh bounds those that have run for less than slowAfter. The others are presumed to wait, and to need no CPU.
	maxFresh  = 16
	slowAfter = time.Second
	// commandTimeout limits one run of the command.
	commandTimeout = 30 * time.Second
	// maxAttempts bounds the runs for one event.
	maxAttempts = 10
)

// deliveryBackoff spaces the runs for one event. It needs no limit besides maxAttempts.
var deliveryBackoff = backoff.Policy{First: 10 * time.Second}

// deliver passes the pending events to run until ctx is done, and then waits for the calls, which it has canceled.
func (j *journal) deliver(ctx context.Context, log *slog.Logger, run func(context.Context, api.MeshEvent) error) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for ctx.Err() == nil {
		changed := j.changed.Next()
		due, wait := j.take(time.Now())
		for _, e := range due {
			calls.Go(func() {
				limited, cancel := context.WithTimeout(ctx, commandTimeout)
				defer cancel()
				err := run(limited, e.public())
				if err == nil || ctx.Err() == nil { // a shutdown costs no attempt
					j.finish(log, e, err)
				}
			})
		}
		lifetime.Rest(ctx, wait, changed)
	}
}

// take returns the entries to deliver now, oldest first, and the time until another one may be due.
func (j *journal) take(now time.Time) (due []*entry, wait time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	wait = time.Hour
	fresh := 0
	for _, e := range j.entries {
		if e.running && e.slowAt.After(now) {
			fresh++
			wait = min(wait, e.slowAt.Sub(now))
		}
	}

	for _, e := range j.entries {
		isRetry := e.Failures > 0
		switch {
		case j.running == maxCommands || fresh >= maxFresh:
			return due, wait
		case !e.Pending || e.running:
		case e.retryAt.After(now):
			wait = min(wait, e.retryAt.Sub(now))
		case !isRetry || j.retrying < maxRetrying:
			if isRetry {
				j.retrying++
			}
			j.running++
			fresh++
			e.running = true
			e.slowAt = now.Add(slowAfter)
			wait = min(wait, slowAfter)
			due = append(due, e)
		}
	}
	return due, wait
}

// finish records the outcome of a delivery.
func (j *journal) finish(log *slog.Logger, e *entry, failure error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	defer j.changed.Notify()
	if e.Failures > 0 {
		j.retrying--
	}
	j.running--
	e.running = false
	j.failure = failure

	switch {
	case !e.Pending: // another entry has taken its place
		return
	case failure == nil:
		e.Pending = false
	case e.Failures+1 == maxAttempts:
		e.Pending = false
		j.totals.giveUp()
		log.Error("the on-event command failed for the last time", "event", e.Event.ID, "error", failure)
	default:
		delay := deliveryBackoff.Delay(e.Failures)
		e.Failures++
		e.retryAt = time.Now().Add(delay)
		e.failure = failure
		log.Warn("the on-event command failed", "event", e.Event.ID, "error", failure, "retry_in", delay)
	}
	if err := j.write(e); err != nil {
		log.Warn("failed to record a delivery, so a restart will repeat it", "event", e.Event.ID, "error", err)
	}
}

// problems returns when an event was last given up, and the error for the newest one that awaits a retry.
func (j *journal) problems() (gaveUp time.Time, failure error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.entries {
		if e.Pending && e.failure != nil {
			failure = e.failure
		}
	}
	return j.totals.GaveUp, failure
}
