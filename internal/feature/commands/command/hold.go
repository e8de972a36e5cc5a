package command

import (
	"bytes"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
)

const (
	// relayWait bounds the wait for the processes that pass on a script's output. One that takes longer computes.
	relayWait = 2 * time.Second
	relayPoll = 200 * time.Microsecond
)

// holdScript keeps a script from renaming its checkpoint until the node has all that it has printed, and has measured
// its outputs.
func (h *handler) holdScript(c *process, r sandbox.Rename) {
	c.holding.Lock()
	defer c.holding.Unlock()
	if c.isGone {
		return
	}

	deadline := time.Now().Add(relayWait)
	for c.isRelaying(r.Thread) && time.Now().Before(deadline) {
		time.Sleep(relayPoll)
	}
	for i := range c.outs {
		h.emptyPipe(c, i)
	}

	rename := workspace.ScriptRename{Name: r.Source.Name(), Source: filetree.StampOf(r.Source)}
	rename.LacksOutput = c.withholds != nil && c.withholds()
	c.t.Call(event{Kind: eventRenaming, Rename: rename}.encode())
}

// endHolds waits for a hold that has outlived its process, because calls to the node must not overlap.
func (c *process) endHolds() {
	c.holding.Lock()
	defer c.holding.Unlock()
	c.isGone = true
}

// isRelaying reports whether some of a thread's output is still on its way through other processes, such as tee. It
// follows the pipes in the direction of the data. A pipe's reader may not exist until that pipe has been emptied,
// because a shell starts the commands of a pipeline from the left.
func (c *process) isRelaying(thread int) bool {
	var relays []int
	for pipes := c.foreignPipes(thread); len(pipes) > 0; pipes = pipes[1:] {
		if hasUnread(pipes[0].path) {
			return true
		}
		for _, p := range descendants() {
			if slices.Contains(relays, p.PID) || !os.SameFile(streamOf(p.PID, 0).info, pipes[0].info) {
				continue
			}
			if isWorking(p.PID) {
				return true
			}
			relays = append(relays, p.PID)
			pipes = append(pipes, c.foreignPipes(p.PID)...)
		}
	}
	return false
}

// openFile is a descriptor of another process.
type openFile struct {
	path string      // in /proc
	info fs.FileInfo // nil if it is closed
}

func streamOf(pid, fd int) openFile {
	f := openFile{path: proc.Path(pid, "fd/"+strconv.Itoa(fd))}
	f.info, _ = os.Stat(f.path)
	return f
}

// foreignPipes returns the pipes to which a process prints, other than the script's own.
func (c *process) foreignPipes(pid int) (pipes []openFile) {
	for i, own := range c.outs {
		ownPipe, _ := own.Stat() // nil equals no file
		out := streamOf(pid, i+1)
		isPipe := out.info != nil && out.info.Mode().Type() == fs.ModeNamedPipe
		if isPipe && !os.SameFile(out.info, ownPipe) {
			pipes = append(pipes, out)
		}
	}
	return pipes
}

// isWorking reports whether a process runs or waits for a disk. Writing to a pipe wakes its reader at once, so a
// reader that sleeps has passed on all that it will.
func isWorking(pid int) bool {
	stat, _ := os.ReadFile(proc.Path(pid, "stat")) // it may have exited
	afterName := string(stat[bytes.LastIndexByte(stat, ')')+1:])
	return strings.HasPrefix(afterName, " R") || strings.HasPrefix(afterName, " D")
}
