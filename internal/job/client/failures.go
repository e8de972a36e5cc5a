package client

import (
	"bufio"
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Failures describes the first failed commands of a job, in task order.
func (c *Client) Failures(ctx context.Context, job protocol.CID) ([]api.CommandFailure, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return nil, err
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return nil, err
	}
	runs := slices.DeleteFunc(c.Runs(ctx, s), func(r protocol.TaskRun) bool {
		return !r.Counts || r.Outcome().FailedItems == 0 || !runsCommands(m, r.Task.Stage)
	})
	out, splits := []api.CommandFailure{}, storage.NewSplits()
	for _, r := range runs[:min(len(runs), api.MaxCommandFailures)] {
		f := api.CommandFailure{Task: r.Task.String(), Worker: r.Worker}
		full := ""
		if cmd, err := c.commandOf(ctx, splits, m, r); err == nil { // otherwise the task's name must do
			full = cmd.Command
			f.Args = shellcmd.Abbreviate(cmd.Label)
			f.Command = shellcmd.Abbreviate(cmd.Command)
		}
		f.Reason, f.Stderr = shellcmd.Excerpt(c.Log(ctx, r), full)
		out = append(out, f)
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("describing failed commands: %w", err)
	}
	return out, nil
}

// runsCommands reports whether a stage's tasks are shell commands. Those of a Python job count their
// failed items in the same counter.
func runsCommands(m *protocol.Manifest, stage int) bool {
	return stage < len(m.Stages) && slices.ContainsFunc(m.Stages[stage].Steps, func(p protocol.Program) bool { return p.Errands })
}

// commandOf reads the command of a run from the job's input.
func (c *Client) commandOf(ctx context.Context, splits *storage.Splits, m *protocol.Manifest, r protocol.TaskRun) (*shellcmd.Command, error) {
	get := c.replicas.Getter(r.Worker)
	split, err := splits.Find(ctx, get, m.Stages[r.Task.Stage].Splits, m.SplitOf(r.Task))
	if err != nil {
		return nil, err
	}
	split.Ranges = split.Ranges[:min(1, len(split.Ranges))] // the others hold files and input
	in := splits.Open(ctx, get, split)
	defer in.Close()
	return shellcmd.Read(bufio.NewReader(in))
}
