package command

import (
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// defaultGrace is the grace period of a shellcmd command that names none, as in GNU parallel. Other
	// programs have none, unless they run as scripts.
	defaultGrace = 200 * time.Millisecond
	// exitPoll is how often the child checks whether a terminated command's processes are gone.
	exitPoll = 10 * time.Millisecond
	// freezeFor is how long a script is stopped before it gets SIGTERM. It spans two ticks of the clock, so
	// a file's time shows whether it was written before the signal or after it.
	freezeFor = 24 * time.Millisecond
)

// terminate signals the command's processes, and waits until they have exited or must be killed.
func (c *process) terminate() {
	aborted := c.t.BeginGrace(c.grace)
	group, pause := c.cmd.Process.Pid, time.Duration(0)
	if c.t.isScript() {
		c.t.Notify(event{Kind: eventEnding, Terminated: true}.encode())
		pause = freezeFor / 2
	}
	// Stopped processes start no others, so the signal reaches all of them, and none that a handler starts.
	signalAll(group, syscall.SIGSTOP)
	time.Sleep(pause)
	between := time.Now()
	time.Sleep(pause)
	if c.terminal { // an interactive shell ignores SIGTERM
		signalAll(group, syscall.SIGHUP)
	}
	signalAll(group, syscall.SIGTERM, syscall.SIGCONT)
	for deadline := time.Now().Add(c.grace); signalAll(group, 0); {
		if lifetime.Within(exitPoll, aborted) || time.Now().After(deadline) {
			return
		}
	}
	c.terminated = between
}
