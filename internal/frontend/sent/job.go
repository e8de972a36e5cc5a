// Package sent looks up the files that were sent to the commands of a job, which package receive compares with
// the returned and the local ones.
//
// It reads only what every job stores: its commands and its file set. So it works on any node, and with workers
// of any release. It asks the node nothing until a file is looked up, and fetches content only to restore it.
// For a retry, it also finds what the earlier jobs returned (earlier.go).
//
// The types of this package are not safe for concurrent use.
package sent

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// Node describes jobs. The methods of node.Batch with the same names document the first three.
type Node interface {
	Commands(ctx context.Context, job protocol.CID) ([]api.CommandStatus, error)
	Task(ctx context.Context, job protocol.CID, task string) (api.CommandTask, error)
	TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error
	JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error)
	Cat(ctx context.Context, id protocol.CID, w io.Writer) error
	// Blocks returns a getter for the blocks below root.
	Blocks(ctx context.Context, root protocol.CID) dag.Getter
}

// Job has the inputs of a job's commands.
type Job struct {
	node Node
	id   protocol.CID

	opened   bool
	root     protocol.CID        // of the file set, or zero
	blocks   dag.Getter          // of the file set
	set      *unixfs.Finder      // nil without a file set
	earlier  *Job                // the job that this one retries, or nil
	commands []api.CommandStatus // only of a retry, or of a job that was retried
	isScript bool
	// err is the first failure. It lasts, so that inputs which are out of reach cost one wait, and not one per file.
	err error
	// lostReport is like err for the reports.
	lostReport bool
}

// NewJob returns the inputs of a job of submit or each.
func NewJob(node Node, id protocol.CID) *Job { return &Job{node: node, id: id} }

// Task returns the inputs of one of the job's own tasks, which is given as STAGE/INDEX.
func (j *Job) Task(ctx context.Context, name string) *Task {
	return &Task{locate: func() (source, error) {
		err := j.open(ctx)
		index := slices.IndexFunc(j.commands, func(c api.CommandStatus) bool { return c.Task == name })
		return j.sourceOf(ctx, name, index), err
	}}
}

// Command returns the inputs of the command at an index of the job's complete result. If the job is a retry,
// an earlier one may have run that command, with other files.
func (j *Job) Command(ctx context.Context, index int) *Task {
	return &Task{locate: func() (source, error) { return j.locate(ctx, index) }}
}

// Commands returns the states of the commands of the job's complete result.
func (j *Job) Commands(ctx context.Context) ([]api.CommandStatus, error) {
	return j.node.Commands(ctx, j.id)
}

func (j *Job) locate(ctx context.Context, index int) (source, error) {
	switch err := j.open(ctx); {
	case err != nil:
		return source{}, err
	case j.earlier == nil:
		return j.sourceOf(ctx, protocol.Key{Index: index}.String(), index), nil
	case index >= len(j.commands):
		return source{}, fmt.Errorf("job %s has no command %d", j.id, index+1)
	case j.commands[index].Task == "":
		return j.earlier.locate(ctx, index)
	}
	return j.sourceOf(ctx, j.commands[index].Task, index), nil
}

func (j *Job) open(ctx context.Context) error {
	if !j.opened {
		j.opened = true
		j.err = j.load(ctx)
	}
	return j.err
}

func (j *Job) load(ctx context.Context) error {
	first, err := j.node.Task(ctx, j.id, protocol.Key{}.String())
	if err != nil {
		return err
	}
	j.isScript = first.Script
	if root := first.FileSet; root.Defined() {
		j.root = root
		j.blocks = j.node.Blocks(ctx, root)
		j.set = unixfs.NewFinder(j.blocks, root)
	}

	st, err := j.node.JobStatus(ctx, j.id)
	if err != nil || !st.RetryOf.Defined() {
		return err
	}
	j.earlier = NewJob(j.node, st.RetryOf)
	j.commands, err = j.node.Commands(ctx, j.id)
	return err
}

func (j *Job) sourceOf(ctx context.Context, task string, index int) source {
	return source{
		before:   j.attemptBefore(ctx, index),
		isScript: j.isScript,
		input:    func(w io.Writer) error { return j.node.TaskInput(ctx, j.id, task, w) },
		failed:   func(err error) { j.err = err },
		extract:  func(e fileset.Entry, create shellcmd.CreateFunc) error { return e.Extract(ctx, j.blocks, create) },
		shared: func(name string) (*unixfs.Entry, error) {
			if j.set == nil {
				return nil, nil
			}
			return j.set.Find(ctx, name)
		},
	}
}
