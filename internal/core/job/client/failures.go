package client

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxFailureLog limits the lines that are quoted of each failure.
	maxFailureLog = 2 << 10
	// maxFailureReport is the largest report that is fetched to describe a failure.
	maxFailureReport = 1 << 20
)

// Failures describes the first failed commands or items of a job, in task order. For a schedule, it describes the
// last failed runs, newest first.
func (c *Client) Failures(ctx context.Context, job protocol.CID) ([]api.CommandFailure, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return nil, err
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return nil, err
	}
	runs := slices.DeleteFunc(c.Runs(ctx, s), func(r protocol.TaskRun) bool { return !r.Counts || r.Outcome().FailedItems == 0 })
	if m.Traits().Retention == protocol.KeepLatest {
		slices.Reverse(runs)
	}
	out, splits := []api.CommandFailure{}, storage.NewSplits()
	for _, r := range runs {
		room := api.MaxCommandFailures - len(out)
		if room == 0 {
			break
		}
		if m.Items > 0 {
			out = append(out, c.failedItems(ctx, r, room)...)
		} else if runsCommands(m, r.Task.Stage) {
			out = append(out, c.failedCommand(ctx, splits, m, r))
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("describing failed commands: %w", err)
	}
	return out, nil
}

func (c *Client) failedCommand(ctx context.Context, splits *storage.Splits, m *protocol.Manifest, r protocol.TaskRun) api.CommandFailure {
	log := c.Log(ctx, r)
	f := api.CommandFailure{
		Task:   r.Task.String(),
		Worker: r.Worker,
		Log:    lastLines(log),
	}
	full := ""
	if cmd, err := c.commandOf(ctx, splits, m, r); err == nil { // otherwise the task's name must do
		full = cmd.Command
		f.Args = shellcmd.Abbreviate(cmd.Label)
		f.Command = shellcmd.Abbreviate(shellcmd.WithoutShims(cmd.Command))
	}
	f.Reason, f.Stderr = shellcmd.Excerpt(log, full)

	// A script's log also has its standard output, whose last line may have arrived after the error.
	blame := shellcmd.BlameUnknown
	if m.Traits().Scripts && r.Size <= maxFailureReport {
		if report, err := storage.NewFile(ctx, c.replicas.Getter(r.Worker), r.Result); err == nil {
			var stderr string
			stderr, blame = lastError(io.LimitReader(report, maxFailureReport))
			f.Stderr = cmp.Or(stderr, f.Stderr)
		}
	}
	f.NamesNode = f.Reason != "" && blame.NamesNode(m.Ranks)
	return f
}

// lastError returns the last line of standard error in a command's report, and what the report blames. Both are
// zero if it cannot be read.
func lastError(report io.Reader) (string, shellcmd.Blame) {
	var stderr strings.Builder
	end, err := shellcmd.ReadReport(bufio.NewReader(report), shellcmd.Sink{Stderr: &stderr})
	if err != nil {
		return "", shellcmd.BlameUnknown
	}
	return shellcmd.Abbreviate(termtext.LastLine(stderr.String())), end.Blame
}

// lastLines returns the end of a log as plain text, from the start of a line if it has one.
func lastLines(log string) string {
	log = strings.TrimRight(log, "\n")
	if len(log) > maxFailureLog {
		log = log[len(log)-maxFailureLog:]
		log = log[strings.IndexByte(log, '\n')+1:]
	}
	return termtext.Plain(log)
}

// runsCommands reports whether a stage's tasks are shell commands.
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
