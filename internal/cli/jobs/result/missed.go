package result

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/sent"
)

// missCheck finds the commands that have exited with status 0 without a local file, as a submitter that waits does.
type missCheck struct {
	task func(index int) *sent.Task
	st   api.JobStatus
	made map[string]bool // the files that the commands have returned so far, and their directories

	complaints named.Complaints // of the current command
}

// newMissCheck returns nil unless the working directory has submitted the job. The files of another say nothing about it.
func newMissCheck(ctx context.Context, job *sent.Job, st api.JobStatus) *missCheck {
	if !dirrecord.Of(".").HasSelection(st.Job) {
		return nil
	}
	task := func(index int) *sent.Task { return job.Command(ctx, index) }
	return &missCheck{task: task, st: st, made: map[string]bool{}}
}

// noteReturned records an entry of a report.
func (c *missCheck) noteReturned(f shellcmd.File) {
	name := path.Clean(f.Name)
	c.made[name] = true
	for dir := range merge.Parents(name) {
		c.made[dir] = true
	}
}

// finish makes the command at an index fail if it has missed a file, and then returns the remedy.
func (c *missCheck) finish(index int, end *shellcmd.Outcome) (hint string, err error) {
	stderr := c.complaints.String()
	c.complaints = named.Complaints{}
	if stderr == "" || end.Failed() {
		return "", nil
	}

	task := c.task(index)
	e, err := task.Command()
	if err != nil {
		return "", fmt.Errorf("reading its inputs: %w", err)
	}
	isProject, err := task.IsProject()
	finder := named.NewFinder(named.Job{
		Project: isProject, SamePaths: task.HasSamePaths(), OnWorker: path.IsAbs(e.Dir), Mounts: c.st.Require.Mounts,
	})
	missed := finder.Missed(stderr, func(name string) bool {
		had, unread := task.Had(name)
		err = cmp.Or(err, unread)
		isOutput := c.made[name] || e.Named.IsOutput(path.Join(e.WorkDir(), name))
		return had || isOutput || c.isNewer(name)
	})
	if err != nil {
		return "", fmt.Errorf("reading its inputs: %w", err)
	}

	if end.Reason = missed.Problem(); end.Reason == "" {
		return "", nil
	}
	return missed.Hint() + ", and submit the job again", nil
}

// isNewer reports whether a local file was written after the job had started, so that the job cannot have needed it.
func (c *missCheck) isNewer(name string) bool {
	info, err := os.Stat(name)
	if err != nil || info.IsDir() || c.st.Started == nil {
		return false
	}
	return info.ModTime().After(*c.st.Started)
}
