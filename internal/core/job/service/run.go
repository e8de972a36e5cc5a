package service

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// drainNotice is how long balancers have to learn that a replica drains, and drainTimeout how long its
	// connections may then stay open.
	drainNotice  = time.Second
	drainTimeout = 30 * time.Second
	drainPoll    = 25 * time.Millisecond
)

// Run is one run of a replica.
type Run struct {
	host *Host
	key  runKey
	spec protocol.Service

	started chan script
	stop    chan struct{}
	state   protocol.ReplicaState // guarded by host.mu
}

// script leads to the command of a replica that has started.
type script struct {
	dial dialFunc
	note func(text string) // adds a line to its live log
}

// Started begins the checks of a replica whose script now runs. The function dial connects to its port, and note adds
// a line to its live log.
func (r *Run) Started(dial func(context.Context) (net.Conn, error), note func(text string)) {
	r.begin(script{dial: dial, note: note})
}

// begin starts the checks. It does not block.
func (r *Run) begin(s script) {
	select {
	case r.started <- s:
	default:
	}
}

// Stop makes Supervise drain the replica. It does not block, and may be called again.
func (r *Run) Stop() { lifetime.Signal(r.stop) }

// Supervise checks the replica, and passes each new state to report. It returns when the caller must terminate
// the replica: with the reason if it is unhealthy, or with "" if it has drained after Stop. The caller cancels
// ctx if the replica ends by itself.
func (r *Run) Supervise(ctx context.Context, report func(protocol.ReplicaState)) (unhealthy string) {
	defer r.host.remove(r)
	publish := func(state protocol.ReplicaState) {
		if r.host.setState(r, state).Coarse() != state.Coarse() {
			report(state.Coarse())
		}
	}
	verdict := make(chan string, 1)
	stopChecks := lifetime.Start(ctx, func(ctx context.Context) { verdict <- r.checkUntilUnhealthy(ctx, publish) })
	defer stopChecks()
	select {
	case unhealthy = <-verdict:
		if unhealthy != "" {
			publish(protocol.ReplicaDraining) // its replacement need not wait for its grace period
		}
		return unhealthy
	case <-r.stop:
		stopChecks()
		r.drain(ctx)
		return ""
	}
}

// checkUntilUnhealthy returns why the replica is unhealthy, or "" when ctx ends.
func (r *Run) checkUntilUnhealthy(ctx context.Context, publish func(protocol.ReplicaState)) string {
	var s script
	select {
	case s = <-r.started: // fetching its files does not count toward its startup
	case <-ctx.Done():
		return ""
	}
	health := scheduler.NewHealth(time.Now(), r.spec)
	startup := startupLog{note: s.note, at: time.Now()}
	for lifetime.Sleep(ctx, health.Pause(time.Now())) {
		began := time.Now()
		var err error
		done := make(chan struct{})
		go func() {
			defer close(done)
			err = check(ctx, s.dial, r.spec.Ready)
		}()
		for !lifetime.Within(scheduler.SlowCheck/2, done) {
			bytes, answers := r.host.Sent(r.key.job, r.key.task)
			health.Pending(time.Now(), began, bytes, answers)
			publish(health.Detail())
		}
		if ctx.Err() != nil {
			break
		}
		if health.State() == protocol.ReplicaStarting {
			startup.record(time.Now(), err)
		}
		if why := judge(health, began, err); why != "" {
			return why
		}
		publish(health.Detail())
	}
	return ""
}

// judge records the result of a check. It returns why the replica must be restarted, or "".
func judge(health *scheduler.Health, began time.Time, err error) (verdict string) {
	switch {
	case err == nil:
		health.Passed()
		return ""
	case errors.Is(err, errNoAnswer):
		return health.TimedOut(time.Now(), began, err.Error())
	}
	return health.Failed(time.Now(), began, err.Error())
}

// drain tells the balancers to stop sending, and waits until they have closed their connections.
func (r *Run) drain(ctx context.Context) {
	if r.host.setState(r, protocol.ReplicaDraining) == protocol.ReplicaStarting {
		return
	}
	lifetime.Sleep(ctx, drainNotice)
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	lifetime.Poll(ctx, drainPoll, func() bool { return r.host.Connections(r.key.job, r.key.task) == 0 })
}
