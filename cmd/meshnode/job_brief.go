package main

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/brief"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/node"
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
	if overview.InProgress(st) {
		queries.Go(func() { j.Script = overview.ReadScript(ctx, x.node, st.Job, overview.Script{}) })
	}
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
	queries.Wait()
	return j
}
