package subprocess

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
)

// A node that restarts leaves the children of its scripts to its next process; see package handover. Nothing reads a
// child's pipe in between. The pipe holds what the script prints, and a script that fills it waits.

// keeping is the part of a run that a restart needs. The goroutine that listens to the child owns it, except for asked
// and underway.
type keeping struct {
	// underway is closed at the first event. It is nil if the run cannot be kept.
	underway chan struct{}
	asked    atomic.Bool // the child has been sent frameHandOver

	events    [][]byte
	isEnding  bool // a call has been answered, after which the events need no repetition
	listening bool
	isKept    bool // the child has sent frameKept, and the run can no longer be stopped
}

func (k *keeping) init(mayBeKept bool) {
	if mayBeKept {
		k.underway = make(chan struct{})
	}
}

func (k *keeping) noteEvent(parts ...[]byte) {
	if k.underway == nil || k.isEnding {
		return
	}
	k.events = append(k.events, slices.Concat(parts...))
	k.markUnderway()
}

func (k *keeping) noteCall() {
	k.events = nil
	k.isEnding = true
}

func (k *keeping) markUnderway() {
	if !lifetime.IsClosed(k.underway) {
		close(k.underway)
	}
}

// offerHandoverLater calls offerHandover in the group, if the run can be kept. The child must have all of its input.
func (t *running) offerHandoverLater(ctx context.Context, group *sync.WaitGroup) {
	if t.run.Handover != nil {
		group.Go(func() { t.offerHandover(ctx) })
	}
}

// offerHandover sends frameHandOver if the node asks for that. It returns when the run is done or stopped.
func (t *running) offerHandover(ctx context.Context) {
	run := t.run.Handover
	if !t.whileRunning(t.keeping.underway) {
		return
	}
	run.SetReady(true)
	defer run.SetReady(false)
	if !t.whileRunning(run.Asked()) {
		return
	}

	release, err := t.flushing.Take(ctx)
	if err != nil {
		return
	}
	defer release()
	t.keeping.asked.Store(true)
	t.tell(frameHandOver, protocol.Encode(handover.ChildGrace)...)
	t.whileRunning(nil)
}

// whileRunning waits for a channel to be closed. It reports false if the run is done or stopped first.
func (t *running) whileRunning(event <-chan struct{}) bool {
	select {
	case <-event:
		return !lifetime.IsClosed(t.done) && !lifetime.IsClosed(t.stopped)
	case <-t.done:
	case <-t.stopped:
	}
	return false
}

// keep handles frameKept, and reports whether the program goes on. One that has been stopped stays with this process.
func (t *running) keep() bool {
	if !t.keeping.asked.Load() { // a stray frame must not end the run
		return false
	}
	t.stopOnce.Do(func() { t.keeping.isKept = true })
	if !t.keeping.isKept {
		t.tell(frameAdopt)
	}
	return t.keeping.isKept
}

// detach gives the child of a kept run to the node's next process, and reports whether it could. The run's other
// goroutines must have exited.
func (t *running) detach() bool {
	c := t.child
	fds, err := duplicate(c.in, c.out, c.fds, c.lock)
	if err != nil {
		t.cause = Errorf(protocol.FailHost, "keeping the script during a restart: %v", err)
		close(t.stopped)
		return false
	}

	kept := handover.Child{
		PID: c.pid(), In: fds[0], Out: fds[1], Socket: fds[2], Lock: fds[3],
		Dir: []byte(t.dir), OwnDir: []byte(c.own), Began: t.begun.UnixNano(), Printed: t.printed,
		Events: t.keeping.events, EventPart: t.event, Listening: t.keeping.listening,
	}
	if t.cgroup != nil {
		kept.Cgroup = []byte(t.cgroup.Dir)
	}
	buffered, _ := c.r.Peek(c.r.Buffered()) // cannot fail
	rest, _ := io.ReadAll(c.unread)         // likewise
	kept.Unread = slices.Concat(buffered, rest)

	c.in.Close()
	c.out.Close()
	c.fds.Close()
	t.run.Handover.Detached(kept)
	return true
}

// duplicate returns a new descriptor of each file. No program inherits them until their flags are changed.
func duplicate(files ...syscall.Conn) (fds []int, err error) {
	for _, f := range files {
		raw, failed := f.SyscallConn()
		if failed == nil {
			failed = raw.Control(func(fd uintptr) {
				var copied int
				if copied, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0); err == nil {
					fds = append(fds, copied)
				}
			})
		}
		if err = errors.Join(err, failed); err != nil {
			for _, fd := range fds {
				_ = unix.Close(fd) // the original stays open
			}
			return nil, err
		}
	}
	return fds, nil
}
