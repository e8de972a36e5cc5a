package command

import (
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// sampleInterval is the interval between samples of a command's memory, and firstSample is the
	// delay before the first one.
	sampleInterval = 100 * time.Millisecond
	firstSample    = 20 * time.Millisecond
)

// watch kills the command when the parent stops it or it exceeds a limit.
func (c *process) watch() {
	c.killed = c.awaitLimit()
	c.visitors.Close() // sessions get no grace period
	deservesGrace := c.killed.Kind == protocol.FailTime || c.t.Stopped()
	_, signaled := c.t.Signaled() // the shell may have died of that signal, while other processes handle it
	mayBeRunning := signaled || !lifetime.IsClosed(c.over)
	if deservesGrace && c.grace > 0 && mayBeRunning {
		c.terminate()
	}
	if !lifetime.IsClosed(c.over) { // otherwise supervise is about to do that
		killAll(c.cmd.Process.Pid)
	}
}

// awaitLimit returns the limit that the command has exceeded. The result is empty if the command has
// ended within its limits, or if whatever stops it knows the reason.
func (c *process) awaitLimit() (killed subprocess.Result) {
	t := c.t
	timer := time.NewTimer(firstSample - time.Since(c.started))
	defer timer.Stop()
	var late <-chan time.Time
	if c.limit > 0 {
		late = time.After(c.limit - time.Since(c.started))
	}
	overDisk := resource.WatchDisk(t.ownDir(), t.Disk, c.over)
	var still time.Duration // counted in samples, because this process may have been stopped too
	for {
		select {
		case <-c.over:
			return t.kernelLimit()
		case <-t.Stopping():
			return killed
		case <-c.full:
			return killed
		case why := <-overDisk:
			return subprocess.Failure(protocol.FailOutput, "%s", why)
		case wait := <-c.kept.Abandoned():
			return subprocess.Failure(protocol.FailTime, "no session was attached to its terminal for %v", wait)
		case <-late:
			return subprocess.Failure(protocol.FailTime, "it ran longer than its time limit of %v", c.limit)
		case <-timer.C:
		}
		if exceeded := t.kernelLimit(); exceeded.Kind != "" {
			return exceeded
		}
		timer.Reset(sampleInterval)
		all := descendants()
		c.noteHandler(all)
		attached, apart := c.box.IPCMemory()
		resident, stopped := sample(all, c.cmd.Process.Pid, t.Memory-apart)
		// The processes have an unknown part of the attached segments, and no page may count twice.
		used := max(resident, attached) + apart
		c.peak = max(c.peak, used)
		if used > t.Memory {
			return t.overMemory()
		}
		still += sampleInterval
		if !stopped {
			still = 0
		}
		if c.maxStopped > 0 && still >= c.maxStopped {
			killed = subprocess.Failure(protocol.FailTrap,
				"the command was killed because one of its processes was stopped by a signal for %v", c.maxStopped)
			killed.Signal = int(syscall.SIGKILL)
			return killed
		}
	}
}

// kernelLimit returns the limit that the kernel has enforced on the task's cgroup, if any. The whole
// command fails then, because its other processes may hang or produce a partial result.
func (t *task) kernelLimit() (killed subprocess.Result) {
	switch t.Cgroup.Breach() {
	case cgroup.NoBreach:
		return killed
	case cgroup.OverMemory:
		return t.overMemory()
	case cgroup.NodeMemory:
		killed = subprocess.Failure(protocol.FailTrap,
			"the node ran out of memory, and the kernel killed one of the command's processes; reserve what it needs with --require mem=SIZE")
	case cgroup.OverProcesses:
		killed = subprocess.Failure(protocol.FailTrap,
			"the command tried to exceed its limit of %d processes and threads; start fewer, or raise TasksMax of the node's service",
			t.Cgroup.Processes)
	}
	killed.Signal = int(syscall.SIGKILL)
	return killed
}

func (t *task) overMemory() subprocess.Result {
	return subprocess.Failure(protocol.FailMemory, "the command's processes need more memory than its limit of %s%s",
		resource.FormatBytes(t.Memory), t.MemoryHint)
}
