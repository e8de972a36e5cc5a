package main

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/brief"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// briefTimeout bounds the queries for a brief status, which is valid without their answers.
	briefTimeout = 3 * time.Second
	// maxBriefReport bounds the bytes that are fetched to name a script's files.
	maxBriefReport = 8 << 20
)

// printBrief prints a job's status for a person.
func (x *invocation) printBrief(st node.JobStatus) error {
	var text strings.Builder
	if err := render.Table(&text, x.describeBriefly(st).Rows()); err != nil {
		return err
	}
	return x.printf("%s", resolve.WithJobNames(x.ctx, x.node, text.String()))
}

// describeBriefly asks for what a job's status lacks.
func (x *invocation) describeBriefly(st node.JobStatus) brief.Job {
	j := brief.Job{Status: st, Names: x.names(), Program: x.Command(), Now: time.Now()}
	ctx, cancel := context.WithTimeout(x.ctx, briefTimeout)
	defer cancel()

	var queries sync.WaitGroup
	if st.Policy.Script && st.Commands {
		queries.Go(func() { j.Setup, _ = recap.ReadSetup(ctx, x.node, st.Job) })
	}
	if st.CommandsFailed > 0 {
		queries.Go(func() {
			if failures, _ := x.node.Failures(ctx, st.Job); len(failures) > 0 {
				j.Failure = failures[0]
			}
		})
	}
	if st.Commands && brief.EndedBadly(st) {
		queries.Go(func() { j.Retry = x.latestRetry(ctx, st) })
	}
	if overview.InProgress(st) {
		queries.Go(func() { j.Script = overview.ReadScript(ctx, x.node, st.Job, overview.Script{}) })
	}
	x.askForSetbacks(ctx, &queries, &j)
	queries.Wait()
	return j
}

// setbacks returns the rows of brief.Job.Setbacks for a full status.
func (x *invocation) setbacks(st node.JobStatus, names render.Names) render.Facts {
	j := brief.Job{Status: st, Names: names, Program: x.Command()}
	ctx, cancel := context.WithTimeout(x.ctx, briefTimeout)
	defer cancel()

	var queries sync.WaitGroup
	x.askForSetbacks(ctx, &queries, &j)
	queries.Wait()
	return j.Setbacks()
}

// askForSetbacks starts the queries for a job's lost runs, its attempts and its files.
func (x *invocation) askForSetbacks(ctx context.Context, queries *sync.WaitGroup, j *brief.Job) {
	st := j.Status
	if st.Service == nil { // it counts its restarts, and stops replicas in its normal course
		queries.Go(func() {
			history, _ := x.node.Explain(ctx, st.Job, "")
			j.Lost = recap.LostRuns(history.Events)
		})
	}
	queries.Go(func() { j.Attempts = recap.ReadAttempts(ctx, x.node, st) })
	if overview.IsOneScript(st) && st.State.Ended() {
		queries.Go(func() {
			report, err := recap.FindReport(ctx, x.node, st.Job)
			if err == nil {
				j.Files, err = report.List(ctx, x.node, maxBriefReport, nil)
			}
			if err != nil {
				j.Files.IsCut = true
			}
		})
	}
}

// latestRetry returns the newest job that retries an ended one, or the zero CID.
func (x *invocation) latestRetry(ctx context.Context, st node.JobStatus) protocol.CID {
	list, _ := x.node.FindJobs(ctx, api.JobQuery{RetryOf: st.Job}) // the caller only gives a hint
	if len(list.Jobs) == 0 {
		return ""
	}
	return list.Jobs[0].Job
}
