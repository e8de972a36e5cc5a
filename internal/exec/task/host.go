package task

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/image"
	"github.com/meshnode/meshnode/internal/exec/redact"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// The commands of a job with content (see protocol.Manifest.Content) prepare their own environment.
// They learn how to reach their node, and may report that it cannot run them, or that they need no slot.
// The layers of an image do not count as such content.

// Host describes the node to such commands.
type Host struct {
	Dir    string // the node's directory, which has its socket and its package cache
	Name   string
	Memory int64 // the bytes that all its tasks may use
}

// unavailableMark starts a line of standard error that says why this node cannot run the job.
var unavailableMark = []byte("reporter:unavailable:")

// yieldMark is a line of standard error with which a command gives up its slots until it exits.
const yieldMark = "reporter:yield"

// watchYield makes a run react to yieldMark, if the job has content.
func (t *running) watchYield(run *subprocess.Run) {
	if t.w.Yield == nil || !image.HasOtherContent(t.w.Manifest) {
		return
	}
	yielded, yield := context.WithCancel(context.Background())
	run.Yielded = yielded
	run.RawErr = io.MultiWriter(run.RawErr, &stream.Lines{Limit: maxCounterLine, Each: func(line []byte) {
		if string(line) == yieldMark && yielded.Err() == nil {
			yield()
			t.w.Yield(t.w.Task)
		}
	}})
}

// withHost adds the variables that describe the node to env, if the job has content.
func (a *assignment) withHost(env []string) []string {
	if !image.HasOtherContent(a.w.Manifest) {
		return env
	}
	h := a.r.cfg.Host
	if dir, err := filepath.Abs(h.Dir); err == nil {
		h.Dir = dir
	}
	env = append(slices.Clip(env), command.ProgramVar+"="+command.OwnProgram())
	return append(env, "MESHNODE_DIR="+h.Dir, "MESHNODE_NODE="+h.Name, "MESHNODE_TASK_MEMORY="+strconv.FormatInt(h.Memory, 10))
}

func (c *counters) noteUnavailable(line []byte, secrets []string) {
	if why, is := bytes.CutPrefix(line, unavailableMark); is {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unavailable = cmp.Or(c.unavailable, redact.String(string(bytes.TrimSpace(why)), secrets), "the program gave no reason")
	}
}

// orUnavailable returns a host failure if a program has reported that the node cannot run it, and
// otherwise the program's own error.
func (t *running) orUnavailable(err error) error {
	t.counters.mu.Lock()
	defer t.counters.mu.Unlock()
	if t.counters.unavailable == "" || !image.HasOtherContent(t.w.Manifest) {
		return err
	}
	return &subprocess.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: t.counters.unavailable}
}

// withoutUnavailable removes the lines with unavailableMark from a log. The run's error already gives
// their reason, and is often shown together with the log.
func withoutUnavailable(log []byte) []byte {
	var kept []byte
	for line := range bytes.Lines(log) {
		if !bytes.HasPrefix(line, unavailableMark) {
			kept = append(kept, line...)
		}
	}
	return bytes.TrimLeft(kept, "\n")
}
