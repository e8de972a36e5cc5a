package batch

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxUnrecorded bounds the tasks without a known run that are searched for a checkpoint. The run of a lost node is
// unknown. Tasks start in order, so its task is among the first of those, and a long array's others never ran.
const maxUnrecorded = 256

// reportWaiting returns reports for those of an ended job's unfinished tasks that were waiting to run again. No run
// was left to return their files, so it makes the reports from their checkpoints. Only this node has them, until its
// garbage collection finds them unused.
func (s *Service) reportWaiting(ctx context.Context, j *job, unfinished []int) map[int]protocol.CID {
	isOneOff := j.manifest.Traits().Scripts && !j.manifest.Schedule.Repeats()
	if len(unfinished) == 0 || !isOneOff || !j.state.State.Ended() {
		return nil
	}
	if first, err := j.input(ctx, unfinished[0]); err != nil || len(first.command.Returns) == 0 { // inputs outlive checkpoints
		return nil
	}

	tasks := mayHaveRun(unfinished, s.Jobs.Runs(ctx, j.state))
	made := make([]protocol.CID, len(tasks))
	fanout.Each(parallelQueries, tasks, func(i, task int) {
		report, err := s.reportCheckpoint(ctx, j, protocol.Key{Index: task})
		if err != nil { // that must not keep a client from the files of the other tasks
			s.Logger.Warn("failed to read a script's files from its checkpoint", "job", j.state.Job, "task", task, "error", err)
			return
		}
		made[i] = report
	})

	reports := map[int]protocol.CID{}
	for i, task := range tasks {
		reports[task] = made[i]
	}
	return reports
}

// mayHaveRun returns the tasks that have one of the runs, and the first of the others.
func mayHaveRun(tasks []int, runs []protocol.TaskRun) (selected []int) {
	hasRun := map[protocol.Key]bool{}
	for _, r := range runs {
		hasRun[r.Task] = true
	}
	unrecorded := 0
	for _, task := range tasks {
		if hasRun[protocol.Key{Index: task}] {
			selected = append(selected, task)
		} else if unrecorded < maxUnrecorded {
			selected = append(selected, task)
			unrecorded++
		}
	}
	return selected
}

// reportCheckpoint stores a report with the files of a task's checkpoint. It returns the zero CID if the task has
// saved none in this job.
func (s *Service) reportCheckpoint(ctx context.Context, j *job, k protocol.Key) (protocol.CID, error) {
	root, release, err := s.Checkpoints.Fetch(ctx, j.state.Job, j.manifest, k)
	if err != nil {
		return "", err
	}
	defer release()
	if !root.Defined() || root == j.manifest.FirstCheckpoint(k) {
		return "", nil
	}

	e, err := j.commandOf(ctx, k)
	if err != nil {
		return "", err
	}
	hold := s.Store.Hold()
	defer hold.Release()

	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = w.CloseWithError(s.Checkpoints.Report(ctx, root, e, w)) // always returns nil
	}()
	report, _, err := storage.Write(ctx, hold, r)
	r.Close()
	<-written
	return report, err
}
