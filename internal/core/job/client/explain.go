package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/timing"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// maxHistoryPages bounds the pages of history that are requested from one coordinator.
const maxHistoryPages = 2 * protocol.MaxStory / protocol.MaxStoryPage

// FindTask parses STAGE/INDEX, where the stage is a number or a unique name.
func (c *Client) FindTask(ctx context.Context, job protocol.CID, text string) (protocol.Key, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return protocol.Key{}, err
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return protocol.Key{}, err
	}
	return parseTask(m, text)
}

func parseTask(m *protocol.Manifest, text string) (protocol.Key, error) {
	stage, index, _ := strings.Cut(text, "/")
	i, err := strconv.Atoi(index)
	if err != nil {
		return protocol.Key{}, fmt.Errorf("%w: %q is not STAGE/INDEX, like 0/17", api.ErrUnknownTask, text)
	}
	var found []protocol.Key
	for number, s := range m.Stages {
		if k := (protocol.Key{Stage: number, Index: i}); (stage == strconv.Itoa(number) || stage == s.Name) && ledger.HasTask(m, k) {
			found = append(found, k)
		}
	}
	switch len(found) {
	case 0:
		return protocol.Key{}, fmt.Errorf("%w: the job has no task %q; it has %s", api.ErrUnknownTask, text, taskRanges(m))
	case 1:
		return found[0], nil
	}
	return protocol.Key{}, fmt.Errorf("%w: %q can be any of %d tasks; name the stage by its number: %s", api.ErrUnknownTask, text, len(found), taskRanges(m))
}

// taskRanges describes the tasks of a job for an error message.
func taskRanges(m *protocol.Manifest) string {
	parts := make([]string, len(m.Stages))
	for i, s := range m.Stages {
		name := jobquery.StageLabel(s.Kind, s.Name)
		if i == 0 && m.Kind().Traits().Commands { // their user has named no stage
			name = "commands"
		}
		parts[i] = fmt.Sprintf("%d/0 (%s)", i, name)
		if s.Tasks != 1 {
			parts[i] = fmt.Sprintf("%d/0 to %d/%d (%s)", i, i, s.Tasks-1, name)
		}
	}
	return strings.Join(parts, ", ")
}

// Explain returns the history and the current state of a job, or of one task if k is not nil.
func (c *Client) Explain(ctx context.Context, job protocol.CID, k *protocol.Key) (api.Explanation, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return api.Explanation{}, err
	}
	m, err := c.manifest(ctx, s)
	switch {
	case k == nil: // a job can be explained without its manifest
	case err != nil:
		return api.Explanation{}, err
	case !ledger.HasTask(m, *k):
		return api.Explanation{}, fmt.Errorf("%w: the job has no task %s; it has %s", api.ErrUnknownTask, k, taskRanges(m))
	}
	out := api.Explanation{Job: c.describe(s), Stages: []api.StageShare{}, Runs: []api.RunShare{}, Workers: []api.WorkerShare{}}
	runs := c.Runs(ctx, s)
	if m != nil {
		out.Stages, out.Workers = shares(m, runs)
	}
	if k != nil {
		out.Task = k.String()
		out.Runs = runsOf(*k, runs, s.Mode)
		out.Workers = []api.WorkerShare{}
	}
	c.addHistory(ctx, &out, s, k)
	if k == nil && m != nil {
		known := timing.Job{Manifest: m, Status: out.Job, Runs: runs, Events: out.Events, Slots: workerSlots(c.cluster.Nodes())}
		out.Timing = timing.Of(known, c.cluster.Clock.Now())
	}
	return out, nil
}

// workerSlots returns the slots of the nodes that run tasks.
func workerSlots(nodes []scheduler.Node) map[peer.ID]int {
	slots := map[peer.ID]int{}
	for _, n := range nodes {
		if n.Slots > 0 && !n.NoWork {
			slots[n.ID] = n.Slots
		}
	}
	return slots
}

// addHistory adds what the job's coordinators remember.
func (c *Client) addHistory(ctx context.Context, out *api.Explanation, s protocol.JobState, k *protocol.Key) {
	if s.Early && !slices.Contains(s.Stewards, s.Submitter) && slices.Contains(c.cluster.Alive(), s.Submitter) { // it led the job until the end
		s.Stewards = append([]peer.ID{s.Submitter}, s.Stewards...)
	}
	histories := c.histories(ctx, s.Stewards, s, k)
	now, known := currentState(histories)
	if !known { // the coordinators may be new, and other nodes may remember more
		others := slices.DeleteFunc(slices.Clone(c.cluster.Witnesses(s.Region, s.Job)), func(id peer.ID) bool { return slices.Contains(s.Stewards, id) })
		histories = append(histories, c.histories(ctx, others, s, k)...)
		now, known = currentState(histories)
	}
	if !known {
		now = api.NowState{State: string(s.State), Text: s.Waiting}
	}
	out.Now, out.Told, out.Silent = now, []peer.ID{}, []peer.ID{}
	for _, h := range histories {
		if h.now != nil {
			out.Told = append(out.Told, h.by)
		} else if slices.Contains(s.Stewards, h.by) {
			out.Silent = append(out.Silent, h.by)
		}
	}
	if out.Events, out.Dropped = mergeHistories(histories); out.Events == nil {
		out.Events = []api.StoryEvent{}
	}
}

// histories reads the histories of several nodes in parallel.
func (c *Client) histories(ctx context.Context, nodes []peer.ID, s protocol.JobState, k *protocol.Key) []history {
	all := make([]history, len(nodes))
	fanout.Each(len(nodes), nodes, func(i int, id peer.ID) {
		h := &all[i]
		h.by = id
		for range maxHistoryPages {
			a, err := rpc.Ask(ctx, c.cluster.Wire, id, protocol.ExplainCall, &protocol.Explain{Job: s.Job, Task: k, From: len(h.events)}, detailWait(s))
			if err != nil {
				c.log.Debug("failed to read a job's history", "peer", id, "job", s.Job, "error", err)
				return
			}
			h.now = cmp.Or(h.now, a.Now)
			if len(a.Story) == 0 {
				return
			}
			h.events = append(h.events, a.Story[:min(len(a.Story), protocol.MaxStoryPage)]...)
		}
	})
	return all
}

// shares counts a job's runs by stage and by worker.
func shares(m *protocol.Manifest, runs []protocol.TaskRun) ([]api.StageShare, []api.WorkerShare) {
	stages := make([]api.StageShare, len(m.Stages))
	for i, s := range m.Stages {
		stages[i] = api.StageShare{Stage: i, Name: s.Name, Kind: s.Kind, Tasks: s.Tasks, From: append([]int{}, s.From...), Beside: append([]int{}, s.Beside...)}
	}
	done := map[protocol.Key]bool{}
	byWorker := map[peer.ID]api.WorkerShare{}
	for _, r := range runs {
		if !ledger.HasTask(m, r.Task) || r.Worker == "" || !validPeerID(r.Worker) {
			continue // an honest coordinator lists no such run
		}
		s, w := &stages[r.Task.Stage], byWorker[r.Worker]
		w.Peer, w.Took, s.Runs, s.Took = r.Worker, w.Took+r.Took, s.Runs+1, s.Took+r.Took
		if r.Outcome().Reused {
			s.Reused++
		} else {
			w.Read += r.Outcome().Read
		}
		if r.Failed != "" {
			s.Failed, w.Failed = s.Failed+1, w.Failed+1
		} else if r.Interrupted == "" {
			w.Runs++
			if r.Counts {
				failed := r.Outcome().FailedItems
				s.CommandsFailed, w.CommandsFailed = s.CommandsFailed+failed, w.CommandsFailed+failed
			}
			finishes := r.Counts || !m.Policy.Verifies() && !isDiscarded(r, m.Mode)
			if finishes && !done[r.Task] {
				done[r.Task], s.Done = true, s.Done+1
			}
		}
		byWorker[r.Worker] = w
	}
	workers := slices.AppendSeq([]api.WorkerShare{}, maps.Values(byWorker))
	slices.SortFunc(workers, func(a, b api.WorkerShare) int {
		return cmp.Or(cmp.Compare(b.Runs, a.Runs), cmp.Compare(a.Peer, b.Peer))
	})
	return stages, workers
}

// runsOf returns the runs of one task.
func runsOf(k protocol.Key, runs []protocol.TaskRun, mode protocol.Mode) []api.RunShare {
	out := []api.RunShare{}
	for _, r := range runs {
		if r.Task == k && validPeerID(r.Worker) {
			out = append(out, api.RunShare{
				Peer: r.Worker, Took: r.Took, Failed: r.Failed, Reused: r.Outcome().Reused, CommandsFailed: r.Outcome().FailedItems,
				Discarded: isDiscarded(r, mode),
			})
		}
	}
	return out
}
