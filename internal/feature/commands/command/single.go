package command

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"syscall"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// runSingle runs sh -c COMMAND in a new directory.
func (h *handler) runSingle(t *task) subprocess.Result {
	clean := false
	defer func() { h.releaseTaskDir(t, clean) }()
	sh := shell{
		text: t.Single.Text, dir: t.Dir, env: commandEnv(t), input: (*process).holdInput, linger: t.Linger,
		maxStopped: t.Single.MaxStopped, outputs: [2]io.Writer{t.Stdout, t.Stderr},
	}
	var e shellcmd.Command
	if t.isScript() {
		e.Returns, sh.grace = []string{outputDir}, shellcmd.ScriptGrace
	}
	if err := h.prepareCommand(t, &e, nil, &shellcmd.Outcome{}); err != nil {
		return subprocess.Failure(protocol.FailHost, "filling the task's directory: %v", err)
	}
	// The shell's parent-death signal is tied to this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c, err := h.startCommand(t, sh)
	if failed := t.Image.blame(err); failed != nil {
		return subprocess.Failure(protocol.FailLoad, "%v", failed)
	}
	if err != nil {
		return t.sandboxFailure("starting sh", err)
	}
	t.StartWithPipe(c.in)
	state, clean, err := h.finish(c)
	result := c.result(state, err)
	if !clean && result.Kind == "" {
		result = subprocess.Failure(protocol.FailHost, "processes that the command started could not be killed")
	}
	if t.isScript() {
		end := shellcmd.Outcome{Exit: result.Code}
		if result.Kind != protocol.FailExit {
			end.Reason = result.Text
		}
		t.endScript(&end, c.terminated)
	}
	result.Peak, result.Retire = c.peak, !clean
	return result
}

func (c *process) result(state *os.ProcessState, err error) subprocess.Result {
	if err != nil {
		return subprocess.Failure(protocol.FailHost, "waiting for sh: %v", err)
	}
	status, _ := state.Sys().(syscall.WaitStatus)
	switch {
	case c.killed.Kind != "":
		return c.killed
	case c.outputHeld:
		return subprocess.Failure(protocol.FailTime, "the command ended, but a process that it started still held its standard output %v later: "+
			"have the command wait for it, or start it with >/dev/null", c.linger)
	case status.Signaled():
		r := subprocess.Failure(protocol.FailTrap, "the command was killed by a signal: %v", status.Signal())
		r.Signal = int(status.Signal())
		return r
	case status.ExitStatus() != 0:
		r := subprocess.Failure(protocol.FailExit, "the command ended with exit status %d%s", status.ExitStatus(), explainStatus(status.ExitStatus()))
		r.Code = status.ExitStatus()
		return r
	}
	return subprocess.Result{}
}

// explainStatus explains the shell's special exit statuses.
func explainStatus(code int) string {
	switch {
	case code == statusCannotExecute:
		return " (found, but it cannot be executed)"
	case code == statusNotFound:
		return " (a command or a library was not found on this node)"
	case code > 128 && code <= 128+64:
		return fmt.Sprintf(" (a process was killed by a signal: %v)", syscall.Signal(code-128))
	}
	return ""
}

// holdInput keeps standard input open until the parent, which writes to it directly, confirms the
// end. Otherwise a command would mistake the parent's death for the end of its input.
func (c *process) holdInput() {
	defer c.in.Close()
	c.t.AwaitPipe(c.done)
}
