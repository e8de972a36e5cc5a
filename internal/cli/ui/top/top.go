// Package top shows a mesh's jobs, pools and nodes, as an interactive screen ([Run]) or as one snapshot
// ([Measure] and [Print]).
//
// Run takes over the terminal, so only one call may be active at a time.
package top

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

const (
	// refreshInterval is the refresh interval, and the period over which rates are measured.
	refreshInterval = time.Second
	// JobsShown is the number of the newest jobs that top shows, besides all older ones that have not ended.
	JobsShown = 200
	// plainWidth is the line width when the output is not a terminal. Such lines are not cut.
	plainWidth = math.MaxInt32
)

// Run shows the interactive screen until the user quits or ctx is done. Program is how the user runs meshnode
// for this node.
func Run(ctx context.Context, c *localapi.Client, program string) error {
	fetch := func(before *Snapshot, filter string) (*Snapshot, error) {
		return takeSnapshot(ctx, c, before, JobsShown, filter)
	}
	m := &model{color: true, program: program, fetch: fetch}
	_, err := tea.NewProgram(m, tea.WithContext(ctx), tea.WithoutSignalHandler()).Run()
	if errors.Is(err, tea.ErrProgramKilled) && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// Measure returns one snapshot. It takes refreshInterval to measure the traffic rates. Limit is like JobsShown,
// and 0 selects all jobs.
func Measure(ctx context.Context, c *localapi.Client, limit int) (*Snapshot, error) {
	before, err := takeSnapshot(ctx, c, nil, JobsShown, "")
	if err != nil {
		return nil, err
	}
	if !lifetime.Sleep(ctx, refreshInterval) {
		return nil, context.Cause(ctx)
	}
	return takeSnapshot(ctx, c, before, limit, "")
}

// Print writes a snapshot as plain text. Program is as for Run.
func Print(w io.Writer, s *Snapshot, program string) error {
	m := &model{shown: s, program: program, width: plainWidth}
	_, err := fmt.Fprintln(w, strings.Join(m.tables(math.MaxInt32), "\n"))
	return err
}

// Snapshot is a node's view of the mesh at one moment.
type Snapshot struct {
	At    time.Time       `json:"at"`
	Nodes []api.Peer      `json:"nodes"`
	Jobs  []api.JobStatus `json:"jobs"` // newest first
	// Older estimates the number of ended jobs and waiting calls that Jobs lacks.
	Older int `json:"older_jobs,omitempty"`
	// Backlog estimates the waiting calls among those.
	Backlog int `json:"backlog,omitempty"`
	api.Activity
	// Failures holds the first failed commands or items of the newest jobs that have any, by job.
	Failures map[string][]api.CommandFailure `json:"failures"`
	// Scripts describes the newest single scripts that are running, by job.
	Scripts map[string]overview.Script `json:"scripts"`
	// This node's total traffic, and its rates since the previous snapshot.
	Received     int64   `json:"received_bytes"`
	Sent         int64   `json:"sent_bytes"`
	ReceivedRate float64 `json:"received_bytes_per_second"`
	SentRate     float64 `json:"sent_bytes_per_second"`

	scriptsRead time.Time // when Scripts was last refreshed
}

// takeSnapshot takes a snapshot. It computes rates if before is not nil. The filter selects the scripts to read.
func takeSnapshot(ctx context.Context, c *localapi.Client, before *Snapshot, limit int, filter string) (*Snapshot, error) {
	st, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{At: time.Now()}
	for _, t := range st.Traffic {
		s.Received, s.Sent = s.Received+t.ReceivedBytes, s.Sent+t.SentBytes
	}
	var failures map[string][]api.CommandFailure
	if before != nil {
		failures = before.Failures
		passed := s.At.Sub(before.At).Seconds()
		s.ReceivedRate = float64(counterDelta(before.Received, s.Received)) / passed
		s.SentRate = float64(counterDelta(before.Sent, s.Sent)) / passed
	}
	peers, _, err := c.AllPeers(ctx)
	if err != nil {
		return nil, err
	}
	list, err := listJobs(ctx, c.FindJobs, limit, s.At)
	if err != nil {
		return nil, err
	}
	jobs := list.Jobs
	s.Older, s.Backlog = list.Older, list.Backlog
	addAttempts(ctx, c.JobStatus, jobs)
	addLeftOut(ctx, c.JobStatus, jobs, s.At)
	s.Nodes = render.PeersForJSON(peers)
	s.Jobs = render.NonNil(jobs)
	s.Failures = fetchFailures(ctx, c.Failures, jobs, failures)
	s.addScripts(ctx, c, before, filter)
	s.Activity, err = c.Activity(ctx)
	return s, err
}

// busySlots returns the slots that a member's tasks take. If it has not told, each task counts as one.
func (s *Snapshot) busySlots(p api.Peer) int {
	for _, u := range s.Usage {
		if u.Node == p.ID && u.BusySlots > 0 {
			return u.BusySlots
		}
	}
	return p.Running
}

// counterDelta returns the growth of a counter that resets to 0 when the node restarts.
func counterDelta(before, after int64) int64 {
	if after < before {
		return after
	}
	return after - before
}
