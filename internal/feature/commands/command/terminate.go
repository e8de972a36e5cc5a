package command

import (
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/proc"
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
	// signalLag is how much later than a script this process may notice a signal that was sent to both.
	signalLag = 250 * time.Millisecond
)

// seesHandlers reports whether this system shows which signals a process catches.
const seesHandlers = runtime.GOOS == "linux"

// termination describes the SIGTERM of a command whose processes have all exited in time. It is zero otherwise,
// and if the signal may have cut a later write short.
type termination struct {
	at      time.Time
	handled bool // see workspace.ScriptExit.Handled
}

// terminate signals the command's processes, and waits until they have exited or must be killed.
func (c *process) terminate() {
	aborted := c.t.BeginGrace(c.grace)
	signaledAt, _ := c.t.Signaled()
	hasSignal := signaledAt.After(c.launching) // only an earlier signal has certainly missed the command
	if c.t.isScript() {
		c.t.Notify(event{Kind: eventEnding, Terminated: !hasSignal, Grace: c.grace}.encode())
	}

	c.noteHandler(descendants())
	if hasSignal && !c.hasHandler { // the signal may be killing a handler's parent
		c.noteHandler(allDescendants())
	}

	remaining := c.grace
	if hasSignal {
		// A second signal would interrupt a handler and kill the programs that it runs. It follows after half
		// of the grace period, in case the first was sent only to the node's own processes.
		remaining /= 2
		if c.awaitExit(remaining, aborted) {
			// The signal may have reached the script later than this process. Without a handler, what the
			// script wrote in between was cut short.
			if c.hasHandler || !seesHandlers {
				c.terminated = termination{at: signaledAt, handled: c.hasHandler}
			}
			return
		}
		if lifetime.IsClosed(aborted) {
			return
		}
	}

	sentAt := c.sendTerm()
	if c.awaitExit(remaining, aborted) {
		_, signaled := c.t.Signaled()
		overtook := signaled && !hasSignal // the node's stop came before a signal that was sent to all
		c.terminated = termination{at: sentAt, handled: c.hasHandler && overtook}
	}
}

// noteHandler records whether one of a script's processes catches SIGTERM. That must be known beforehand, because a
// quick handler exits before this process notices the machine's signal.
func (c *process) noteHandler(all []proc.Process) {
	if c.t.isScript() && !c.hasHandler {
		c.hasHandler = slices.ContainsFunc(all, func(p proc.Process) bool { return proc.Catches(p.PID, syscall.SIGTERM) })
	}
}

// sendTerm sends SIGTERM to the command's processes. For a script, it returns a time that separates what they wrote
// before the signal from what they write afterward.
func (c *process) sendTerm() (between time.Time) {
	group, pause := c.cmd.Process.Pid, time.Duration(0)
	if c.t.isScript() {
		pause = freezeFor / 2
	}
	// Stopped processes start no others, so the signal reaches all of them, and none that a handler starts.
	signalAll(group, syscall.SIGSTOP)
	time.Sleep(pause)
	between = time.Now()
	time.Sleep(pause)
	if c.terminal { // an interactive shell ignores SIGTERM
		signalAll(group, syscall.SIGHUP)
	}
	if c.sendStopSignal() {
		signalAll(group, syscall.SIGCONT)
	} else {
		signalAll(group, syscall.SIGTERM, syscall.SIGCONT)
	}
	return between
}

// awaitExit reports whether all of the command's processes exit within the given time.
func (c *process) awaitExit(within time.Duration, aborted <-chan struct{}) bool {
	for deadline := time.Now().Add(within); signalAll(c.cmd.Process.Pid, 0); {
		if lifetime.Within(exitPoll, aborted) || time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// awaitOwnSignal waits briefly for the task to be stopped if a script's shell has died of a signal that asks it to
// exit. If all processes got that signal, the script's others must not be killed with the shell.
func (c *process) awaitOwnSignal(state *os.ProcessState) {
	status, _ := state.Sys().(syscall.WaitStatus)
	signal := syscall.Signal(status.ExitStatus() - signalStatus)
	if status.Signaled() {
		signal = status.Signal()
	}
	if signal == syscall.SIGTERM || signal == syscall.SIGHUP {
		lifetime.Within(signalLag, c.t.Stopping())
	}
}
