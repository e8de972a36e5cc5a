package kill

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	statusTimeout = 5 * time.Second  // for one status request on a busy machine
	rejoinTimeout = 30 * time.Second // for returning nodes to learn the job's outcome
)

// trial is one run of one case.
type trial struct {
	options
	scenario
	dir       string
	mesh      *faultyCluster
	work      *workload
	job       protocol.CID
	observer  *cluster.Member // a node that no fault affects
	rounds    [][]int
	faultTime time.Time // time of the first fault; zero until then
	healed    []int     // the nodes whose fault was healed
	began     time.Time // when the job was committed
	progress  progress
	statusErr error            // error of the last status request
	accepted  chan probeResult // nil until the probe jobs are submitted
	command   sync.WaitGroup   // of an attached job
	res       result
}

// progress tracks the highest number of done tasks.
type progress struct {
	peak int
	at   time.Time // when peak last rose
}

// runTrial runs one case on a new mesh.
func runTrial(ctx context.Context, o options, s scenario, dir string, run int) result {
	t := &trial{options: o, scenario: s}
	t.res = result{Case: s.name, Run: run, Next: never, Noticed: never, Accepted: never}
	if s.firstFaultAt > 0 {
		t.at = s.firstFaultAt
	}
	dir = filepath.Join(dir, fmt.Sprintf("%s-%d", s.name, run))
	if err := t.run(ctx, dir); err != nil {
		t.problem(err)
	}
	if !o.keep {
		if err := os.RemoveAll(dir); err != nil {
			t.problem(err)
		}
	}
	return t.res
}

func (t *trial) problem(err error) {
	if t.res.Problem != "" {
		t.res.Problem += "; "
	}
	t.res.Problem += err.Error()
}

func (t *trial) run(ctx context.Context, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the trial's directory: %w", err)
	}
	began := time.Now()
	var err error
	t.dir = dir
	if t.mesh, err = startCluster(ctx, t.options, dir); err != nil {
		return err
	}
	defer func() {
		if err := t.mesh.Close(); err != nil {
			t.problem(err)
		}
	}()
	t.res.Startup = seconds(time.Since(began))
	if t.work, err = newWorkload(dir, "kill", t.tasks, t.length, t.copies); err != nil {
		return err
	}
	if t.sort {
		if err := t.work.sort(t.nodes * t.slots); err != nil {
			return err
		}
	}
	defer t.command.Wait()
	ctx, cancel := context.WithTimeoutCause(ctx, t.limit+t.away, fmt.Errorf("the job was not done within %s", t.limit))
	defer cancel()
	if err := t.submit(ctx); err != nil {
		return err
	}
	err = t.watch(ctx)
	if t.faultTime.IsZero() || len(t.rounds) > 0 {
		t.res.incomplete = true
	}
	if err != nil {
		t.res.Outcome = t.outcome()
		return errors.Join(err, t.awaitProbe(), t.recordRuns())
	}
	err = t.verify(ctx, dir)
	t.res.Outcome = t.outcome()
	return err
}

// submit submits the job at the last node and chooses the observer, which is neither the submitter
// nor a steward.
func (t *trial) submit(ctx context.Context) error {
	submitter := t.mesh.Members[len(t.mesh.Members)-1]
	began := time.Now()
	var err error
	if t.attached {
		t.job, err = t.runAttached(ctx, submitter)
	} else {
		t.job, err = submitter.Client.Submit(ctx, t.work.spec, nil)
	}
	if err != nil {
		return fmt.Errorf("submitting the job: %w", err)
	}
	t.began = time.Now()
	t.progress.at = t.began
	t.res.Submit = seconds(t.began.Sub(began))
	st, err := submitter.Client.JobStatus(ctx, t.job)
	if err != nil {
		return fmt.Errorf("asking for the job's stewards: %w", err)
	}
	for _, m := range t.mesh.Members {
		if m != submitter && !slices.Contains(st.Stewards, m.ID) {
			t.observer = m
			return nil
		}
	}
	return errors.New("no node is left to be the observer; use more --nodes")
}

// watch polls the job's status at the observer and injects the faults. It returns when the job has
// ended.
func (t *trial) watch(ctx context.Context) error {
	for {
		st, err := t.status(ctx)
		now := time.Now()
		t.statusErr = err
		if err != nil {
			t.res.Unanswered++
		} else {
			t.res.End = st
			t.count(st, now)
			if err := t.advance(ctx, st, now); err != nil {
				t.res.incomplete = true
				return err
			}
			if st.State.Ended() {
				t.finish(st, now)
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(cluster.PollInterval):
		}
		if time.Since(t.began) > t.limit {
			return fmt.Errorf("the job was not done within %s; last: %v", t.limit, err)
		}
	}
}

func (t *trial) status(ctx context.Context) (node.JobStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	began := time.Now()
	st, err := t.observer.Client.JobStatus(ctx, t.job)
	t.res.Slowest = max(t.res.Slowest, seconds(time.Since(began)))
	return st, err
}

// count updates the figures that depend on the number of done tasks.
func (t *trial) count(st node.JobStatus, now time.Time) {
	p := &t.progress
	t.res.Fell = max(t.res.Fell, p.peak-st.Done)
	if st.Done <= p.peak {
		return
	}
	if !t.faultTime.IsZero() {
		if t.res.Next == never {
			t.res.Next = seconds(now.Sub(t.faultTime))
		}
		t.res.Pause = max(t.res.Pause, seconds(now.Sub(p.at)))
	}
	p.peak, p.at = st.Done, now
}

// advance injects or heals a fault if that is due, and checks whether the observer has detected it.
func (t *trial) advance(ctx context.Context, st node.JobStatus, now time.Time) error {
	switch {
	case st.State.Ended():
		return nil
	case t.faultTime.IsZero():
		if st.Done*100 < t.at*st.Total {
			return nil
		}
		return t.firstFault(ctx, st)
	}
	if t.res.Noticed == never {
		t.checkDetected(ctx)
	}
	if len(t.rounds) > 0 {
		ready, err := t.recovered(ctx, st)
		if err != nil || !ready {
			return err
		}
		return t.nextRound()
	}
	if t.heals && t.healed == nil && now.Sub(t.faultTime) >= t.away {
		return t.heal()
	}
	return nil
}

// firstFault chooses the victims, fails the first round of them and starts the probe jobs.
func (t *trial) firstFault(ctx context.Context, st node.JobStatus) error {
	t.rounds = t.victims(t.roles(st))
	t.res.FaultAt = seconds(time.Since(t.began))
	t.res.DoneAt = st.Done
	t.faultTime = time.Now()
	switch {
	case len(t.rounds) > 0:
		if err := t.nextRound(); err != nil {
			return err
		}
	case t.fault != noFault:
		return errors.New("no node has the role that this case fails; use more --nodes")
	default:
		t.res.Noticed = 0
	}
	// Skip the victims of later rounds, because their clients will be disconnected.
	t.accepted = make(chan probeResult, 1)
	go t.probe(ctx, slices.DeleteFunc(t.mesh.unaffected(), func(m *cluster.Member) bool { return slices.Contains(slices.Concat(t.rounds...), m.Index) }))
	return nil
}

func (t *trial) nextRound() error {
	round := t.rounds[0]
	t.rounds = t.rounds[1:]
	if slices.Contains(round, t.observer.Index) {
		return errors.New("this case would fail the observer; use more --nodes")
	}
	for _, i := range round {
		t.res.Victims = append(t.res.Victims, t.describe(i))
	}
	return t.mesh.inject(round, t.fault)
}

// describe returns a node's name and its roles in the job.
func (t *trial) describe(i int) string {
	m := t.mesh.Members[i]
	text := fmt.Sprintf("n%d", i)
	if rank := slices.Index(t.res.End.Stewards, m.ID); rank >= 0 {
		text += fmt.Sprintf(" steward%d", rank)
	}
	if m.ID == t.res.End.Submitter {
		text += " submitter"
	}
	return text
}

// roles returns the nodes' roles. The observer is not listed as busy.
func (t *trial) roles(st node.JobStatus) roles {
	r := roles{nodes: len(t.mesh.Members), submitter: len(t.mesh.Members) - 1}
	for _, id := range st.Stewards {
		r.stewards = append(r.stewards, t.mesh.Index(id))
	}
	for _, m := range t.mesh.Members {
		if m != t.observer {
			r.busy = append(r.busy, m.Index)
		}
	}
	slices.SortStableFunc(r.busy, func(a, b int) int {
		return st.Workers[t.mesh.Members[b].ID] - st.Workers[t.mesh.Members[a].ID]
	})
	return r
}

// replaced reports whether the job has a full set of stewards again, none of them a victim.
func (t *trial) replaced(st node.JobStatus) bool {
	for _, m := range t.mesh.Members {
		if t.mesh.underFault[m.Index] && slices.Contains(st.Stewards, m.ID) {
			return false
		}
	}
	return len(st.Stewards) >= protocol.DefaultCopies && st.Done > t.res.DoneAt
}

// finish records how the job ended.
func (t *trial) finish(st node.JobStatus, now time.Time) {
	t.res.Makespan = seconds(now.Sub(t.began))
	t.res.Tail = seconds(now.Sub(t.progress.at))
	t.res.Finished = st.State == protocol.StateFinal
	switch {
	case !t.res.Finished:
		t.problem(fmt.Errorf("the job ended %s: %s", st.State, st.Error))
	case t.faultTime.IsZero() || len(t.rounds) > 0:
		t.problem(errors.New("the job ended before the last fault; give it more --tasks"))
	}
}

// verify checks the result, waits for the probe jobs and lets stopped nodes rejoin.
func (t *trial) verify(ctx context.Context, dir string) error {
	if t.res.Finished {
		var got bytes.Buffer
		if _, err := t.observer.Client.Result(ctx, t.job, &got); err != nil {
			return fmt.Errorf("collecting the result: %w", err)
		}
		t.res.Right = bytes.Equal(got.Bytes(), t.work.want)
		if !t.res.Right {
			kept := filepath.Join(os.TempDir(), filepath.Base(dir)+".wrong")
			return errors.Join(fmt.Errorf("the result of %d bytes is wrong; it was saved to %s", got.Len(), kept), os.WriteFile(kept, got.Bytes(), 0o600))
		}
	}
	return errors.Join(t.awaitProbe(), t.awaitRejoin(ctx), t.recordRuns())
}

// outcome classifies the trial. A lost job counts as explained if its status gives a reason or if
// the observer no longer knows the job.
func (t *trial) outcome() string {
	st := t.res.End
	switch {
	case t.res.Right:
		return outcomeRight
	case t.res.Finished:
		return outcomeWrong
	case st.State.Ended() && st.Error != "", !st.State.Ended() && st.Waiting != "", t.statusErr != nil && st.Job.Defined():
		return outcomeExplained
	}
	return outcomeSilent
}

// recordRuns copies the counts from the runs file into the result.
func (t *trial) recordRuns() error {
	seen, err := t.work.countRuns()
	t.res.Extra, t.res.Again, t.res.Redone = seen.starts-t.tasks, seen.again, seen.redone
	t.res.Lost = min(t.res.Fell, t.res.Redone)
	return err
}
