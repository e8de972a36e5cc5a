// Package enter is the client's way into a running script: the logic of meshnode forward, ssh and
// ssh-config, and the terminal of meshnode shell. The node finds the task and carries the bytes; this
// package speaks SSH over them. See docs/reference/access.md.
//
// A process has one terminal, so it runs at most one [Session]. A [Note] may be called from several
// goroutines at once.
package enter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// Note tells the user one line.
type Note func(text string)

// Notes returns a Note that escapes its text and writes it to stderr.
func Notes(stderr io.Writer) Note {
	end := "\n"
	if render.IsTerminal(stderr) {
		end = "\r\n" // a session may have put it into raw mode
	}
	return func(text string) { fmt.Fprint(stderr, "meshnode: "+termtext.Printable(text)+end) }
}

// Find waits until a script runs. Meanwhile it notes why its job is pending.
func Find(ctx context.Context, c *localapi.Client, ref api.TaskRef, note Note) (api.RunningTask, error) {
	var watched protocol.CID
	stop := func() {}
	task, err := c.FindTask(ctx, ref, func(st api.JobStatus) {
		if st.Job == watched {
			return
		}
		stop()
		watched = st.Job
		if st.Kind().Traits().Replicas && ref.Task != "" {
			note(fmt.Sprintf("waiting for replica %s, which is not running and may never start; "+
				"meshnode job status %s lists the replicas", ref.Task, st.Job))
		}
		stop = lifetime.Start(ctx, func(ctx context.Context) { NoteWaiting(ctx, c, st.Job, note) })
	})
	stop()
	return task, explain(ctx, withNames(ctx, c, err))
}

// endWait is how long the coordinators get to notice that a task's node has stopped. One may have to take over.
const endWait = 15 * time.Second

// WhyEnded explains a session that was cut off. It returns an api.ErrEnded if the task has ended, and nil if it
// still runs or cannot be reached.
func WhyEnded(ctx context.Context, c *localapi.Client, task api.RunningTask) error {
	finding, cancel := context.WithTimeout(ctx, endWait)
	defer cancel()
	if _, err := c.FindTask(finding, task.Ref(), nil); errors.Is(err, api.ErrEnded) {
		return withNames(ctx, c, err)
	}
	return nil
}

// withNames replaces the IDs of nodes in the reason that a job has ended.
func withNames(ctx context.Context, c *localapi.Client, err error) error {
	if !errors.Is(err, api.ErrEnded) {
		return err
	}
	return cause.Reword(err, render.FetchNames(ctx, c).Replace(err.Error()))
}

// waitingPoll is the least time between two looks at why a job is not running.
const waitingPoll = 2 * time.Second

// NoteWaiting says why a job of scripts is waiting, which of its nodes are silent, and whether its preparation takes
// long, until ctx is done.
func NoteWaiting(ctx context.Context, c *localapi.Client, job protocol.CID, note Note) {
	var preparations progress.Preparations
	Watch(ctx, c, job, note, func(st api.JobStatus) {
		if len(st.Preparing) > 0 {
			preparations.Names = render.FetchNames(ctx, c)
		}
		if text := preparations.Observe(st); text != "" {
			note(text)
		}
	})
}

// Watch is like NoteWaiting, but leaves preparations to observe, which gets every status. A reason to wait must last
// for two looks, because a script seems to be queued until its node's first heartbeat.
func Watch(ctx context.Context, c *localapi.Client, job protocol.CID, note Note, observe func(api.JobStatus)) {
	silences := progress.Silences{Runs: func() ([]api.JobRun, error) { return c.Runs(ctx, job) }}
	var seen, noted string
	var cutOff progress.Outage
	began := time.Now()
	looked := began
	for delay := progress.QuickPoll; lifetime.Sleep(ctx, delay); {
		st, err := c.JobStatus(ctx, job)
		delay = progress.NextPoll(st, time.Since(began), waitingPoll)
		if text := cutOff.Observe(st, err); text != "" {
			note(text)
		}
		if err != nil {
			continue
		}
		observe(st)
		if time.Since(looked) < waitingPoll {
			continue
		}
		looked = time.Now()

		if len(st.Silent) > 0 {
			silences.Names = render.FetchNames(ctx, c)
		}
		for _, line := range silences.Observe(time.Now(), st) {
			note(line)
		}

		if st.Waiting != "" && st.Waiting == seen && seen != noted {
			noted = seen
			notePending(st, render.FetchNames(ctx, c), note)
		}
		seen = st.Waiting
	}
}

// NoteOutages says only when the node is cut off from a job, and when that is over, until ctx is done.
func NoteOutages(ctx context.Context, c *localapi.Client, job protocol.CID, note Note) {
	var cutOff progress.Outage
	for lifetime.Sleep(ctx, waitingPoll) {
		if text := cutOff.Observe(c.JobStatus(ctx, job)); text != "" {
			note(text)
		}
	}
}

func notePending(st api.JobStatus, names render.Names, note Note) {
	reason, remedy := render.Waiting(st, names)
	if reason != "" {
		note("the job is waiting: " + reason)
	}
	if remedy != "" {
		note(remedy)
	}
}

// explain adds the next step to an error of finding or entering a task.
func explain(ctx context.Context, err error) error {
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, api.ErrUnknownJob):
		return cause.WithHint(err, "another member's job is MEMBER/NAME; list the jobs with: meshnode job ls")
	case errors.Is(err, api.ErrEnded):
		return cause.WithHint(err, "rebuild a task's directory on this machine with: meshnode job shell JOB")
	}
	return err
}
