package subprocess

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
	"github.com/meshnode/meshnode/protocol"
)

// Inherit takes ownership of a child that an earlier process of the node has kept, and tells it to go on. A Run
// whose Handover has inherited that child then continues its program. The caller must call release when no run
// will take the child any more. Release kills the program unless a run has taken it, and reports whether one has.
func (p *Pool) Inherit(kept *handover.Child) (release func() (isTaken bool), err error) {
	c, err := openChild(kept)
	if err != nil {
		return nil, fmt.Errorf("opening the connection to its subprocess: %w", err)
	}
	if err := c.Send(frameAdopt, nil); err != nil {
		p.discard(c, kept)
		return nil, fmt.Errorf("its subprocess has exited, as it does unless a node adopts it within %v", handover.ChildGrace)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inherited == nil {
		p.inherited = map[int]*child{}
	}
	p.inherited[kept.PID] = c
	return func() bool {
		left := p.takeInherited(kept.PID)
		if left != nil {
			p.discard(left, kept)
		}
		return left == nil
	}, nil
}

// discard ends an inherited child and its program.
func (p *Pool) discard(c *child, kept *handover.Child) {
	c.end()
	killByDir(string(kept.Dir))
	c.removeDirs(string(kept.Dir))
	p.removeCgroup(cgroupOf(kept))
	c.lock.Close()
}

func (p *Pool) takeInherited(pid int) *child {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.inherited[pid]
	delete(p.inherited, pid)
	return c
}

// openChild returns the child that some descriptors lead to. It closes them if it fails.
func openChild(kept *handover.Child) (*child, error) {
	in, out := childPipe(kept.In), childPipe(kept.Out)
	lock := os.NewFile(uintptr(kept.Lock), "lock")
	fds, err := fdsocket.Open(os.NewFile(uintptr(kept.Socket), "fd-socket"))
	if err != nil || in == nil || out == nil {
		closeAll([]*os.File{in, out, lock})
		return nil, errors.Join(err, os.ErrInvalid)
	}

	c := newChild(in, out, fds, kept.Unread)
	c.lock = lock
	c.own = string(kept.OwnDir)
	c.process, _ = os.FindProcess(kept.PID) // never fails on Unix, and the ID is not reused before Wait
	go func() {
		defer close(c.done)
		c.state, _ = c.process.Wait() // its exit is then described as unknown
	}()
	return c, nil
}

func cgroupOf(kept *handover.Child) *cgroup.Group {
	if len(kept.Cgroup) == 0 {
		return nil
	}
	return &cgroup.Group{Dir: string(kept.Cgroup)}
}

// adopt is Run for the program of an inherited child.
func (p *Pool) adopt(ctx context.Context, r Run, plan Plan, kept *handover.Child) (Report, error) {
	c := p.takeInherited(kept.PID)
	r.Handover.Settle()
	if c == nil {
		return Report{}, Errorf(protocol.FailHost, "the subprocess of the script was lost during a restart")
	}
	defer c.lock.Close()

	t := newRunning(c, r, plan, p.group.Context().Done())
	t.dir = string(kept.Dir)
	t.cgroup = cgroupOf(kept)
	t.printed = kept.Printed
	report, err := t.resume(ctx, kept)
	p.release(t, err)
	return report, err
}

// resume is like execute for a program that has started and has all of its input.
func (t *running) resume(ctx context.Context, kept *handover.Child) (Report, error) {
	t.begin(time.Unix(0, kept.Began))
	for _, event := range kept.Events {
		t.keeping.noteEvent(event)
		t.deliver(event)
	}
	t.keeping.markUnderway()
	t.keeping.isEnding = len(kept.Events) == 0
	t.event = kept.EventPart
	t.keeping.listening = kept.Listening
	if kept.Listening {
		t.offerLink()
	}

	var others sync.WaitGroup
	others.Go(func() { t.watch(ctx) })
	t.offerHandoverLater(ctx, &others)
	t.listen()

	fed := make(chan bool, 1)
	fed <- true
	return t.finish(fed, others.Wait)
}
