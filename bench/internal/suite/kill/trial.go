package kill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/squares"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/protocol"
)

const (
	statusTimeout = 5 * time.Second  // for one status request on a busy machine
	rejoinTimeout = 30 * time.Second // for returning nodes to learn the job's outcome
)

// trial is one run of one case.
type trial struct {
	*suite.Trial
	options
	scenario
	res  *result
	mesh *cluster.Cluster
	work *squares.Job
	runs string // path of the file in which tasks log their starts and ends
	job  protocol.CID

	observer *cluster.Member // a node that no fault affects
	faulted  []int           // the nodes with an active fault
	returned []int           // the nodes that were healed or restarted

	began     time.Time // when the job was committed
	faultTime time.Time // time of the first fault; zero until then
	peak      int       // the highest number of done tasks
	peakTime  time.Time // when peak last rose
	statusErr error     // error of the last status request

	probes   sync.WaitGroup
	accepted []float64 // the result of each probe
}

// runTrial runs one case on a new mesh.
func runTrial(common *suite.Trial, o options, s scenario) {
	r := &result{Case: s.name, Run: common.Run, Next: never, Noticed: never, Accepted: never, scenario: s, incomplete: true}
	t := &trial{Trial: common, options: o, scenario: s, res: r}
	t.Detail = r
	t.mesh, r.Startup = t.Start(cluster.Config{Nodes: t.nodes, Slots: t.slots, Net: t.net})
	t.prepareJob()
	t.Timeout(t.limit + t.away)
	t.submit()
	defer t.conclude()
	r.incomplete = !t.injectAll()
	if t.heals && t.watch(func() bool { return time.Since(t.faultTime) >= t.away }) {
		t.heal()
	}
	t.watch(func() bool { return false })
	if r.Finished = r.End.State == protocol.StateFinal; r.Finished {
		t.Must(t.work.Verify(t.Context(), t.observer.Client, t.job))
		r.Right = true
	} else {
		t.Error(fmt.Errorf("the job ended %s: %s", r.End.State, r.End.Error))
	}
	if r.Finished && r.incomplete {
		t.Error(errors.New("the job ended before the last fault; give it more --tasks"))
	}
	t.probes.Wait()
	if t.heals && len(t.faulted) > 0 {
		t.Sleep(t.away - time.Since(t.faultTime))
		t.heal()
	}
	t.awaitRejoin()
}

// submit submits the job at the last node and chooses the observer, which is neither the submitter
// nor a coordinator.
func (t *trial) submit() {
	submitter, began := t.mesh.Members[t.nodes-1], time.Now()
	var err error
	if t.attached {
		t.job, err = t.submitAttached(submitter)
	} else {
		t.job, err = submitter.Client.Submit(t.Context(), t.work.Spec, nil)
	}
	t.Must(err)
	t.began = time.Now()
	t.peakTime = t.began
	t.res.Submit = t.began.Sub(began).Seconds()
	st, err := submitter.Client.JobStatus(t.Context(), t.job)
	t.Must(err)
	i := slices.IndexFunc(t.mesh.Members, func(m *cluster.Member) bool { return !slices.Contains(st.Stewards, m.ID) })
	if i < 0 || i == submitter.Index {
		t.Fatalf("no node is left to be the observer; use more --nodes")
	}
	t.observer = t.mesh.Members[i]
}

// watch polls the job's status at the observer until ready returns true. It returns false if the job
// ends first.
func (t *trial) watch(ready func() bool) bool {
	for !t.res.End.State.Ended() {
		t.poll()
		if t.statusErr == nil && !t.res.End.State.Ended() && ready() {
			return true
		}
		if !t.res.End.State.Ended() {
			t.Sleep(cluster.PollInterval)
			if time.Since(t.began) > t.limit {
				t.Fatalf("the job was not done within %s; last: %v", t.limit, t.statusErr)
			}
		}
	}
	return false
}

// poll reads the job's status, and updates the figures that depend on it.
func (t *trial) poll() {
	ctx, cancel := context.WithTimeout(t.Context(), statusTimeout)
	defer cancel()
	r, asked := t.res, time.Now()
	st, err := t.observer.Client.JobStatus(ctx, t.job)
	now := time.Now()
	r.Slowest = max(r.Slowest, now.Sub(asked).Seconds())
	t.statusErr = err
	if err != nil {
		r.Unanswered++
		return
	}
	r.End = st
	r.Fell = max(r.Fell, t.peak-st.Done)
	if st.Done > t.peak {
		if !t.faultTime.IsZero() {
			if r.Next == never {
				r.Next = now.Sub(t.faultTime).Seconds()
			}
			r.Pause = max(r.Pause, now.Sub(t.peakTime).Seconds())
		}
		t.peak, t.peakTime = st.Done, now
	}
	if st.State.Ended() {
		r.Makespan = now.Sub(t.began).Seconds()
		r.Tail = now.Sub(t.peakTime).Seconds()
	} else if !t.faultTime.IsZero() && r.Noticed == never {
		if alive, err := t.alive(); err == nil && !overlap(alive, t.faulted) {
			r.Noticed = time.Since(t.faultTime).Seconds()
		}
	}
}

// awaitRejoin checks that each returning node learns how the job ended.
func (t *trial) awaitRejoin() {
	late := fmt.Errorf("a returning node did not learn within %s how the job ended", rejoinTimeout)
	ctx, cancel := context.WithTimeoutCause(t.Context(), rejoinTimeout, late)
	defer cancel()
	for _, i := range t.returned {
		t.Must(cluster.Poll(ctx, func() error {
			st, err := t.mesh.Members[i].Client.JobStatus(ctx, t.job)
			if err == nil && (st.State != t.res.End.State || st.Root != t.res.End.Root) {
				err = fmt.Errorf("node %d reports %s with root %s", i, st.State, st.Root)
			}
			return err
		}))
	}
}

// conclude completes the result, however the trial ended. A lost job counts as explained if its status
// gives a reason or if the observer no longer knows the job.
func (t *trial) conclude() {
	r, st := t.res, t.res.End
	switch {
	case r.Right:
		r.Outcome = outcomeRight
	case r.Finished:
		r.Outcome = outcomeWrong
	case st.State.Ended() && st.Error != "":
		r.Outcome = outcomeExplained
	case !st.State.Ended() && st.Waiting != "":
		r.Outcome = outcomeExplained
	case t.statusErr != nil && st.Job.Defined():
		r.Outcome = outcomeExplained
	default:
		r.Outcome = outcomeSilent
		t.Error(errors.New("the job is not final, and its status gives no reason"))
	}
	t.probes.Wait()
	if len(t.accepted) > 0 && !slices.Contains(t.accepted, never) {
		r.Accepted = slices.Max(t.accepted)
	}
	log, err := os.ReadFile(t.runs)
	t.Error(err)
	r.Extra, r.Again, r.Redone = countRuns(string(log))
	r.Extra -= t.tasks
	r.Lost = min(r.Fell, r.Redone)
	t.Note = fmt.Sprintf("%s: %s %d/%d", r.Outcome, cmp.Or(st.State, "unknown"), st.Done, st.Total)
	t.Add("makespan", "s", positive(r.Makespan))
}
