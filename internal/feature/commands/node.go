package commands

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// The commands of a job with content (see protocol.Manifest.Content) prepare their own environment.
// They learn how to reach their node, and may report that it cannot run them, or that they need no slot.
// The layers of an image do not count as such content.

// NodeInfo describes the node to such commands.
type NodeInfo struct {
	Dir    string // the node's directory, which has its socket and its package cache
	Name   string
	Memory int64 // the bytes that all its tasks may use
}

// yieldMark is a line of standard error with which a command gives up its slots until it exits.
const yieldMark = "reporter:yield"

// watchYield makes a run react to yieldMark, if the job has content.
func (c *commandLaunch) watchYield(run *subprocess.Run) {
	if c.Work.Yield == nil || !image.HasOtherContent(c.manifest) {
		return
	}
	yielded, yield := context.WithCancel(context.Background())
	run.Yielded = yielded
	run.RawErr = io.MultiWriter(run.RawErr, &stream.Lines{Limit: len(yieldMark) + 1, Each: func(line []byte) {
		if string(line) == yieldMark && yielded.Err() == nil {
			yield()
			c.Work.Yield(c.Work.Task)
		}
	}})
}

// withNode adds the variables that describe the node to env, if the job has content. Any other script or
// command of each gets only the program, with which it can open a forward; see command.ForwardVar.
func (c *commandLaunch) withNode(env []string) []string {
	m := c.manifest
	hasContent := image.HasOtherContent(m)
	eachKnowsJob := m.Traits().Commands && !m.Policy.Memo
	mayForward := (m.Traits().Scripts || eachKnowsJob) && command.OwnProgram() != ""
	if hasContent || mayForward {
		env = append(slices.Clip(env), command.ProgramVar+"="+command.OwnProgram())
	}
	if !hasContent {
		return env
	}
	h := c.host.Node
	if dir, err := filepath.Abs(h.Dir); err == nil {
		h.Dir = dir
	}
	return append(env, "MESHNODE_DIR="+h.Dir, "MESHNODE_NODE="+h.Name, "MESHNODE_TASK_MEMORY="+strconv.FormatInt(h.Memory, 10))
}
