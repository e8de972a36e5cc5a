package node

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/batch"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/feature/commands/leftover"
	"github.com/meshnode/meshnode/protocol"
)

// Batch gives access to the jobs whose tasks are shell commands, those of "meshnode submit" and
// "meshnode each". Its methods fail with ErrUnknownJob, and with ErrInput for any other kind of job.
type Batch struct {
	service   *batch.Service
	calls     *durable.Service
	leftovers *leftover.Service // may be nil
}

// Batch returns the node's access to jobs of shell commands.
func (n *Node) Batch() *Batch { return &Batch{n.core.Batch, n.core.Durable, n.features.leftovers} }

// Commands returns the current state of a job's commands, in order. For a retry, they include the
// commands that earlier jobs ran successfully.
func (b *Batch) Commands(ctx context.Context, job protocol.CID) ([]api.CommandStatus, error) {
	return b.service.Commands(ctx, job)
}

// Retry submits a new job that reruns the commands that failed or have no result. It fails as Submit
// does, with ErrNotFinished if the job has not ended, and with ErrInput if nothing failed.
//
// It also takes a durable call, with the zero spec, and then does what Job.Retry of package call does.
func (b *Batch) Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (api.Retried, error) {
	if call, _ := b.calls.Find(ctx, job, false); call != nil { // an error recurs below
		if !reflect.ValueOf(spec).IsZero() {
			return api.Retried{}, fmt.Errorf("%w: job %s is a call from Go, whose retry takes no files and no options", ErrInput, job)
		}
		return b.calls.Retry(ctx, call, call.Manifest.Name)
	}
	return b.service.Retry(ctx, job, spec)
}

// Task describes a task, which is given as STAGE/INDEX or as the number of its command. It fails with
// ErrUnknownTask.
func (b *Batch) Task(ctx context.Context, job protocol.CID, task string) (api.CommandTask, error) {
	return b.service.Task(ctx, job, task)
}

// CancelTask stops a task, which is given as for Task, and prevents it from starting. The job fails when its
// other tasks have ended, and keeps their results. CancelTask fails as Task and Node.Cancel do.
func (b *Batch) CancelTask(ctx context.Context, job protocol.CID, task string) error {
	return b.service.CancelTask(ctx, job, task)
}

// TaskInput writes a task's encoded command, its files and its standard input to w. It fails as Task
// does.
func (b *Batch) TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error {
	return b.service.TaskInput(ctx, job, task, w)
}

// Leftovers writes encoded reports to w, with the files that the job's scripts wrote and did not return.
// Their workers keep them for a few days. It fails with ErrNotSubmitter on any node but the job's
// submitter, and with ErrUnreachable if a worker is offline.
func (b *Batch) Leftovers(ctx context.Context, job protocol.CID, w io.Writer) error {
	if b.leftovers == nil {
		return lacks("the leftovers of scripts")
	}
	return b.service.FetchLeftovers(ctx, job, b.leftovers, w)
}

// Checkpoint writes an encoded report to w, with the files of a task's newest checkpoint. The job may still be
// running. It fails as Task does, and with ErrInput if the task has no checkpoint.
func (b *Batch) Checkpoint(ctx context.Context, job protocol.CID, task string, w io.Writer) error {
	return b.service.FetchCheckpoint(ctx, job, task, w)
}

// FollowOutput calls each with the output of the job's scripts while they run, until the job ends.
// The end of a run's output may be missing; its report has all of it.
func (b *Batch) FollowOutput(ctx context.Context, job protocol.CID, each func(api.OutputChunk) error) error {
	return b.service.FollowOutput(ctx, job, each)
}

// LastCheckpoint reports whether a task has a checkpoint, without fetching it. Saved is zero unless a run in
// progress on one of JobStatus.Nodes has saved it. It fails as Task does.
func (b *Batch) LastCheckpoint(ctx context.Context, job protocol.CID, task string) (saved time.Time, exists bool, err error) {
	return b.service.LastCheckpoint(ctx, job, task)
}
