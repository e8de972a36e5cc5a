package enter

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

const (
	// dialTimeout is how long a connection waits for the task to start and to listen.
	dialTimeout = time.Minute
	// slowDial is the wait after which the user is told about it. An outage is noticed sooner.
	slowDial = 6 * time.Second
	// DrainTimeout is how long clients may read the rest of their data after the task has ended.
	DrainTimeout = 5 * time.Second
)

// Forward carries the connections to a local address to a port of a task, or to the replicas of a service.
type Forward struct {
	Task api.RunningTask // where the task ran at first
	Port int

	target   target
	client   *localapi.Client
	ref      api.TaskRef
	listener net.Listener
	note     Note
	outage   outage

	mu        sync.Mutex
	complaint string    // the last one since a connection succeeded
	connected time.Time // when that was
}

// A target is the far end of a forward: one script, or the replicas of a service.
type target interface {
	fmt.Stringer
	// checkPort returns an error if the target cannot serve a port.
	checkPort(port int) error
	// mayRunOn reports whether a member may run a task of the target.
	mayRunOn(p api.Peer) bool
	// run implements Forward.Run.
	run(ctx context.Context, f *Forward) error
}

func targetOf(task api.RunningTask) target {
	if task.Service {
		return service{task}
	}
	return script{task}
}

// Listen waits until a script runs, and opens the local end of a forward. The caller must call Run or Close.
func Listen(ctx context.Context, c *localapi.Client, ref api.TaskRef, ports Ports, note Note) (_ *Forward, err error) {
	f := &Forward{client: c, note: note, outage: outage{note: note}}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	if ports.Local != "" { // fail before the wait
		if f.listener, err = listenAt(ports.Local, note); err != nil {
			return nil, err
		}
	}
	if f.Task, err = Find(ctx, c, ref, note); err != nil {
		return nil, err
	}
	f.target = targetOf(f.Task)
	f.ref = api.TaskRef{Job: f.Task.Job.String(), Task: ref.Task}
	f.Port = cmp.Or(ports.Remote, f.Task.Port)
	switch {
	case f.Port == 0:
		return nil, cause.WithHint(fmt.Errorf("job %s was submitted without --port", f.Task.Job),
			"name the port on which it listens: meshnode forward JOB PORT")
	case f.Task.PortOnly && f.Port != f.Task.Port:
		return nil, fmt.Errorf("%w: job %s shares only port %d with this member", api.ErrNoAccess, f.Task.Job, f.Task.Port)
	}
	if err := f.target.checkPort(f.Port); err != nil {
		return nil, err
	}
	if f.listener == nil {
		if f.listener, err = listenFor(ctx, c, f.target, f.Port, note); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Address returns the local HOST:PORT.
func (f *Forward) Address() string { return f.listener.Addr().String() }

// String describes both ends.
func (f *Forward) String() string {
	return fmt.Sprintf("forwarding %s to port %d of %s", f.Address(), f.Port, f.target)
}

// Close stops listening.
func (f *Forward) Close() {
	if f.listener != nil {
		_ = f.listener.Close() // it may be closed already
	}
}

// Run serves connections, and follows the task when it restarts. It returns nil when the task has ended
// and will not restart, and leaves no connection open.
func (f *Forward) Run(ctx context.Context) error { return f.target.run(ctx, f) }

// noteSlowDial says that a connection waits, unless it is only one of a burst or an outage explains it.
func (f *Forward) noteSlowDial() {
	f.mu.Lock()
	othersSucceed := time.Since(f.connected) < slowDial
	f.mu.Unlock()
	if !othersSucceed && !f.outage.ongoing.Load() {
		f.complain(fmt.Sprintf("waiting for the task to listen on port %d; a script finds the port of --port in $PORT", f.Port))
	}
}

func (f *Forward) noteSuccess() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.complaint = ""
	f.connected = time.Now()
}

// complain notes a problem unless it repeats the last one.
func (f *Forward) complain(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if text != f.complaint {
		f.note(text)
	}
	f.complaint = text
}
