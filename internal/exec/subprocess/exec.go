package subprocess

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// sampleInterval is the interval between samples of a command's memory, and firstSample is the
	// delay before the first one.
	sampleInterval = 100 * time.Millisecond
	firstSample    = 20 * time.Millisecond
)

// shell specifies a command: its text, its directory and its streams.
type shell struct {
	name        string // the shell to use; "" means sh
	text        string
	dir         string
	env         []string
	mayBeDirect bool          // the shell may be skipped if the command does not need it
	limit       time.Duration // timeout; 0 means none
	grace       time.Duration // between SIGTERM and SIGKILL; 0 means only SIGKILL
	full        chan struct{} // if set, closed when the output limit is exceeded
	// linger is how long background processes may keep printing after the shell exits.
	linger time.Duration
	// input writes the command's standard input and closes it. It must return once the command and
	// all of its descendants have exited. If it is nil, the input is empty.
	input   func(c *command)
	outputs [2]io.Writer // receive its standard output and standard error
}

// command is a running command and its descendants.
type command struct {
	shell
	t    *childTask
	cmd  *exec.Cmd
	in   *os.File // this process's ends of the pipes
	outs [2]*os.File
	done chan struct{} // closed when the shell has exited
	over chan struct{} // closed when lingering has ended too

	started time.Time
	direct  bool     // the program was started without the shell
	denials *denials // nil without a sandbox

	// These are valid after finish.
	peak       int64
	killed     taskResult // the limit that it exceeded, if any
	outputHeld bool       // a descendant still held its output after linger
	// terminated is when it got SIGTERM, if all of its processes then exited in time.
	terminated time.Time
}

// runExec runs sh -c COMMAND in a new directory.
func (s *server) runExec(t *childTask) taskResult {
	clean := false
	defer func() { s.releaseTaskDir(&t.spec, clean) }()
	sh := shell{
		text: t.spec.Command, dir: t.spec.Folder, env: commandEnv(t.spec), input: (*command).holdInput, linger: t.spec.Linger,
		outputs: [2]io.Writer{s.stdout, s.stderr},
	}
	var e shellcmd.Command
	if t.spec.ScriptDir != "" {
		e.Returns, sh.grace = []string{outputDir}, shellcmd.ScriptGrace
	}
	if err := s.prepareCommand(t, &e, nil, &shellcmd.Outcome{}); err != nil {
		return failed(protocol.FailHost, "filling the task's directory: %v", err)
	}
	// The shell's parent-death signal is tied to this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c, err := s.startCommand(t, sh)
	if err != nil {
		return failed(protocol.FailHost, "starting sh: %v", err)
	}
	if s.fds.sendFile(c.in) != nil {
		s.shutdown()
	}
	s.emit(frameStarted, nil)
	state, clean, err := s.finish(c)
	result := c.result(state, err)
	if !clean && result.Kind == "" {
		result = failed(protocol.FailHost, "processes that the command started could not be killed")
	}
	if t.spec.ScriptDir != "" {
		end := shellcmd.Outcome{Exit: result.Code}
		if result.Kind != protocol.FailExit {
			end.Reason = result.Text
		}
		s.endScript(t, &end, c.terminated)
	}
	result.Peak, result.Retire = c.peak, !clean
	return result
}

// await waits up to linger for the end of standard output. That can come after the shell's exit,
// because a shell waits for neither process substitutions nor background jobs.
func (c *command) await(silent <-chan struct{}) {
	c.outputHeld = c.linger > 0 && !lifetime.Within(c.linger, silent)
}

func (c *command) result(state *os.ProcessState, err error) taskResult {
	if err != nil {
		return failed(protocol.FailHost, "waiting for sh: %v", err)
	}
	status, _ := state.Sys().(syscall.WaitStatus)
	switch {
	case c.killed.Kind != "":
		return c.killed
	case c.outputHeld:
		return failed(protocol.FailTime, "the command ended, but a process that it started still held its standard output %v later: "+
			"have the command wait for it, or start it with >/dev/null", c.linger)
	case status.Signaled():
		r := failed(protocol.FailTrap, "the command was killed by a signal: %v", status.Signal())
		r.Signal = int(status.Signal())
		return r
	case status.ExitStatus() != 0:
		r := failed(protocol.FailExit, "the command ended with exit status %d%s", status.ExitStatus(), explainStatus(status.ExitStatus()))
		r.Code = status.ExitStatus()
		return r
	}
	return taskResult{}
}

// explainStatus explains the shell's special exit statuses.
func explainStatus(code int) string {
	switch {
	case code == 126:
		return " (found, but it cannot be executed)"
	case code == 127:
		return " (a command was not found on this node)"
	case code > 128 && code <= 128+64:
		return fmt.Sprintf(" (a process was killed by a signal: %v)", syscall.Signal(code-128))
	}
	return ""
}

// holdInput keeps standard input open until the parent, which writes to it directly, confirms the
// end. Otherwise a command would mistake the parent's death for the end of its input.
func (c *command) holdInput() {
	defer c.in.Close()
	select {
	case <-c.t.input:
	case <-c.done:
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// watch kills the command when the parent stops it or it exceeds a limit.
func (s *server) watch(c *command) {
	c.killed = c.awaitLimit()
	if c.grace > 0 && !isClosed(c.over) && (c.killed.Kind == protocol.FailTime || isClosed(c.t.stop)) {
		s.terminate(c)
	}
	if !isClosed(c.over) { // otherwise supervise is about to do that
		killAll(c.cmd.Process.Pid)
	}
}

// awaitLimit returns the limit that the command has exceeded. The result is empty if the command is
// over, or if whatever stops it knows the reason.
func (c *command) awaitLimit() (killed taskResult) {
	spec := &c.t.spec
	timer := time.NewTimer(firstSample - time.Since(c.started))
	defer timer.Stop()
	var late <-chan time.Time
	if c.limit > 0 {
		late = time.After(c.limit - time.Since(c.started))
	}
	overDisk := watchDisk(spec.ownDir(), spec.Disk, c.over)
	var still time.Duration // counted in samples, because this process may have been stopped too
	for {
		select {
		case <-c.over:
			return killed
		case <-c.t.stop:
			return killed
		case <-c.full:
			return killed
		case why := <-overDisk:
			return failed(protocol.FailOutput, "%s", why)
		case <-late:
			return failed(protocol.FailTime, "it ran longer than its time limit of %v", c.limit)
		case <-timer.C:
		}
		timer.Reset(sampleInterval)
		used, stopped := sample(c.cmd.Process.Pid, spec.Memory)
		if c.peak = max(c.peak, used); used > spec.Memory {
			return failed(protocol.FailMemory, "the command's processes need more memory than its limit of %s%s",
				formatBytes(spec.Memory), spec.MemoryHint)
		}
		if still += sampleInterval; !stopped {
			still = 0
		}
		if spec.Stopped > 0 && still >= spec.Stopped {
			killed = failed(protocol.FailTrap,
				"the command was killed because one of its processes was stopped by a signal for %v", spec.Stopped)
			killed.Signal = int(syscall.SIGKILL)
			return killed
		}
	}
}

// formatBytes formats a size for display.
func formatBytes(n int64) string {
	switch {
	case n >= 1<<30 && n%(1<<30) == 0:
		return fmt.Sprintf("%d GiB", n>>30)
	case n >= 1<<20:
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d bytes", n)
}
