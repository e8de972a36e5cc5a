package subprocess

import (
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// A run ends in one way, whether it has timed out or its caller has stopped it. The child sends all of the
// command's processes SIGTERM, waits up to the grace period for them to exit, and kills those that remain.
// The parent kills a child that takes much longer than that.

const (
	// defaultGrace is the grace period of a shellcmd command that names none, as in GNU parallel. Other
	// programs have none, unless they run as scripts.
	defaultGrace = 200 * time.Millisecond
	// exitPoll is how often the child checks whether a terminated command's processes are gone.
	exitPoll = 10 * time.Millisecond
	// freezeFor is how long a script is stopped before it gets SIGTERM. It spans two ticks of the clock, so
	// a file's time shows whether it was written before the signal or after it.
	freezeFor = 24 * time.Millisecond
	// maxSpared bounds the time for which a child may wait for its parent.
	maxSpared = 24 * time.Hour
)

// terminate signals the command's processes, and waits until they have exited or must be killed.
func (s *server) terminate(c *command) {
	s.emit(frameEnding, encodeEvent(ending{c.grace}))
	group, pause := c.cmd.Process.Pid, time.Duration(0)
	if c.t.spec.ScriptDir != "" {
		pause = freezeFor / 2
	}
	// Stopped processes start no others, so the signal reaches all of them, and none that a handler starts.
	signalAll(group, syscall.SIGSTOP)
	time.Sleep(pause)
	between := time.Now()
	time.Sleep(pause)
	signalAll(group, syscall.SIGTERM, syscall.SIGCONT)
	for deadline := time.Now().Add(c.grace); signalAll(group, 0); {
		if lifetime.Within(exitPoll, c.t.kill) || time.Now().After(deadline) {
			return
		}
	}
	c.terminated = between
}

// spare gives a stopped child more time than endGrace from now.
func (t *task) spare(extra time.Duration) { t.spared.Store(new(time.Now().Add(endGrace + extra))) }

// tell sends the child a frame without content, or kills it if it does not read.
func (t *task) tell(kind frame.Kind) {
	_ = t.child.in.SetWriteDeadline(time.Now().Add(endGrace))
	if t.child.Send(kind, nil) != nil {
		t.child.kill()
	}
}

// enforceStop makes sure that a stopped command ends. It returns when the task is done.
func (t *task) enforceStop() {
	abort, closing, hurried := t.run.Abort, t.closing, false
	for wait := endGrace; wait > 0; {
		select {
		case <-t.done:
			return
		case <-abort:
		case <-closing:
		case <-time.After(min(wait, endGrace)):
			if wait = 0; !hurried && t.spared.Load() != nil {
				wait = time.Until(*t.spared.Load())
			}
			continue
		}
		abort, closing, hurried, wait = nil, nil, true, endGrace
		t.tell(frameStop)
	}
	t.child.kill()
}
