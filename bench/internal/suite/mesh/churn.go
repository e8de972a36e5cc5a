package mesh

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/squares"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// joinTimeout is how long a new node may take to respond.
	joinTimeout = time.Minute
	// submitters is the number of concurrent jobs.
	submitters = 2
	jobTasks   = 20
	// jobTimeout limits one job on a busy machine.
	jobTimeout = 2 * time.Minute
	// jobPause is the minimum time between two jobs of a submitter. A submitter also pauses for as
	// long as its last job took, which leaves half of the machine for the churn itself.
	jobPause = 500 * time.Millisecond
	// maxJobErrors limits the failed jobs that a trial describes.
	maxJobErrors = 5
)

// churn repeatedly replaces nodes while jobs run, and measures how long live nodes are missing from
// the views of others.
func churn(t *trial) {
	t.start(cluster.Config{})
	ctx, nodes, changes := t.Context(), &roster{}, 0
	for _, m := range t.mesh.Members {
		nodes.add(m)
	}
	w := &watch{roster: nodes, gone: map[pair]bool{}, since: map[pair]time.Time{}}
	j := &jobs{roster: nodes}
	var joining, background sync.WaitGroup
	over := make(chan struct{}) // the watcher and the submitters exit when it is closed
	defer func() {
		joining.Wait()
		close(over)
		background.Wait()
		t.Count("nodes killed, and as many started", changes)
		w.report(t)
		j.report(t)
	}()
	background.Go(func() { t.Error(w.run(ctx, over)) })
	for i := range submitters {
		path := filepath.Join(t.Dir, fmt.Sprint("job-", i))
		job, err := squares.New(path, squares.Input{Tasks: jobTasks}, squares.Command)
		t.Must(err)
		background.Go(func() { j.run(ctx, over, job) })
	}
	for end := time.Now().Add(t.churn); time.Now().Before(end); changes++ {
		next := time.Now().Add(t.every)
		nodes.kill(nodes.random())
		m, err := t.mesh.Add(ctx, nodes.inviter())
		t.Must(err)
		joining.Go(func() {
			late := fmt.Errorf("node %d did not join within %s", m.Index, joinTimeout)
			ctx, cancel := context.WithTimeoutCause(ctx, joinTimeout, late)
			defer cancel()
			err := m.Connect(ctx)
			t.Error(err)
			if err == nil {
				nodes.add(m)
			}
		})
		t.Sleep(time.Until(next))
	}
}

// roster records which nodes are alive during churn. It is safe for concurrent use.
type roster struct {
	mu   sync.Mutex
	list []rosterEntry
}

// rosterEntry is a node that has joined.
type rosterEntry struct {
	*cluster.Member
	ready  time.Time // when it first responded
	killed time.Time // zero while it is alive
}

func (r *roster) add(m *cluster.Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, rosterEntry{Member: m, ready: time.Now()})
}

// kill kills a node. It updates the roster first, so that other goroutines do not report the node's
// silence as a failure.
func (r *roster) kill(m *cluster.Member) {
	r.mu.Lock()
	r.list[slices.IndexFunc(r.list, func(e rosterEntry) bool { return e.Member == m })].killed = time.Now()
	r.mu.Unlock()
	m.Kill()
}

// all returns all nodes, including the killed ones.
func (r *roster) all() []rosterEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.list)
}

// living returns the nodes that have not been killed.
func (r *roster) living() []rosterEntry {
	return slices.DeleteFunc(r.all(), func(e rosterEntry) bool { return !e.killed.IsZero() })
}

// lives reports whether m has not been killed.
func (r *roster) lives(m *cluster.Member) bool {
	return slices.ContainsFunc(r.living(), func(e rosterEntry) bool { return e.Member == m })
}

// random returns a random live node.
func (r *roster) random() *cluster.Member {
	list := r.living()
	return list[rand.IntN(len(list))].Member
}

// inviter returns the live node that is closest to the founder. Invitation chains have a maximum
// length, which random inviters would reach.
func (r *roster) inviter() *cluster.Member {
	return slices.MinFunc(r.living(), func(a, b rosterEntry) int { return a.Depth - b.Depth }).Member
}

// jobs submits jobs at random live nodes and fetches their results from others.
type jobs struct {
	roster *roster

	mu        sync.Mutex
	took      samples // of the jobs that ended right
	wrong     []error
	refused   []error // rejected by a live node
	abandoned int     // the node was killed before it committed the job
}

// run submits one job after another until over is closed, and finishes the last one.
func (j *jobs) run(ctx context.Context, over <-chan struct{}, job *squares.Job) {
	name, rest := job.Spec.Name, jobPause
	for k := 0; ; k++ {
		if lifetime.Within(rest, over) {
			return
		}
		began := time.Now()
		job.Spec.Name = fmt.Sprint(name, "-", k)
		j.runOne(ctx, job)
		rest = max(jobPause, time.Since(began))
	}
}

// runOne runs one job and counts its outcome. If the node at which it waits is killed, it waits at another.
func (j *jobs) runOne(ctx context.Context, job *squares.Job) {
	ctx, cancel := context.WithTimeoutCause(ctx, jobTimeout, fmt.Errorf("the job was not done within %s", jobTimeout))
	defer cancel()
	began, at := time.Now(), j.roster.random()
	id, err := at.Client.Submit(ctx, job.Spec, nil)
	submitted := err == nil
	for retry := submitted; retry; retry = err != nil && ctx.Err() == nil && !j.roster.lives(at) {
		at = j.roster.random()
		if _, err = cluster.AwaitFinal(ctx, at.Client, id, nil); err == nil {
			err = job.Verify(ctx, at.Client, id)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case err == nil:
		j.took.add(time.Since(began))
	case submitted:
		j.wrong = append(j.wrong, fmt.Errorf("%s at node %d: %w", job.Spec.Name, at.Index, err))
	case j.roster.lives(at):
		j.refused = append(j.refused, fmt.Errorf("node %d refused %s: %w", at.Index, job.Spec.Name, err))
	default:
		j.abandoned++
	}
}

func (j *jobs) report(t *trial) {
	t.Count("jobs that ended right", len(j.took))
	t.Count("jobs that did not", len(j.wrong)).AtMost(0)
	t.Count("jobs refused by a live node", len(j.refused)).AtMost(0)
	t.Count("jobs whose node was killed before it took them", j.abandoned)
	t.Add("a job, p50", "s", j.took.percentile(50))
	t.Add("a job, longest", "s", j.took.percentile(100))
	failed := slices.Concat(j.wrong, j.refused)
	t.Error(errors.Join(failed[:min(len(failed), maxJobErrors)]...))
	if len(j.took) == 0 {
		t.Error(errors.New("no job succeeded"))
	}
}
