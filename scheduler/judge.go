package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// judge decides when a job ends without a result. It only returns effects: the job has failed once the
// caller has recorded that in the ledger.
//
// Invariants:
//   - Failed runs and votes are read from the ledger, so a takeover loses no evidence.
//   - failure finds no reason to fail the job while this node may be partitioned.
type judge struct {
	plan    *Plan
	cluster *cluster
	claims  *claimTracker
	retries *retries

	idleSince time.Time // since when a stopped job has had no claims
}

// conclude returns the effects that fail the job with a message.
func (p *Plan) conclude(text string) []Effect { return []Effect{Conclude{Job: p.Job, Text: text}} }

// concludeFirmly is like conclude for a reason that no run can void.
func (p *Plan) concludeFirmly(text string) []Effect {
	return []Effect{Conclude{Job: p.Job, Text: text, Firm: true}}
}

// missedDeadline returns the effects that fail an overdue job.
func (j *judge) missedDeadline() []Effect {
	return j.plan.concludeFirmly("the job did not end by its deadline, " + j.plan.Manifest.RunUntil.Format(time.RFC3339))
}

// failure returns the effects that fail the job, if one of its tasks cannot have a result.
func (j *judge) failure(now time.Time) []Effect {
	if j.cluster.mayBePartitioned(now) {
		return nil
	}
	if text := j.undecidable(); text != "" {
		return j.plan.conclude(text)
	}
	if text := j.noNodeAvailable(); text != "" {
		return j.plan.conclude(text)
	}
	for _, k := range j.plan.Ledger.facts.failedTasks() {
		mayStillSucceed := j.plan.failsProvisionally() && j.claims.primary.of[k].running
		mayBeFatal := func(s statement) bool { return failure.MayBeFatal(s.open.Run) }
		if j.plan.isDone(k) || mayStillSucceed || !slices.ContainsFunc(j.plan.Ledger.facts.runs[k], mayBeFatal) {
			continue
		}
		if fatal := j.verdict(k); fatal != nil {
			return []Effect{j.plan.failedBy(k, fatal)}
		}
	}
	return nil
}

// verdict returns the run with which task k fails the job, or nil.
func (j *judge) verdict(k protocol.Key) *protocol.Fact { return j.retries.rule(k).Fatal }

// failureMessage formats the message for a task that fails the job. If the task read only one file, the
// message starts with that file's name.
func (p *Plan) failureMessage(k protocol.Key, f *protocol.Fact) string {
	why := cmp.Or(f.Run.Reason, f.Run.Text)
	if f.Run.Crash != 0 {
		why = p.WhyGivenUp(k)
	}
	text := fmt.Sprintf("%s failed on node %s: %s", member.TaskSubject(p.Manifest, k), f.By, why)
	if f.Run.Input != "" {
		text = f.Run.Input + ": " + text
	}
	if len(f.Run.Tail) > 0 {
		text += "\n" + string(f.Run.Tail)
	}
	return protocol.Cut(text, protocol.MaxText)
}

// stopDelay is how long a stopped job must have no claims before it ends. An award in flight
// appears as a claim within that time.
const stopDelay = awardGrace + protocol.PingEvery

// endStopped ends a stopped job once it has had no claims for stopDelay.
func (j *judge) endStopped(now time.Time) []Effect {
	if running, queued := j.claims.held(); running+queued > 0 || j.idleSince.IsZero() {
		j.idleSince = now
	}
	if now.Sub(j.idleSince) < stopDelay {
		return nil
	}
	text := "it was stopped before all of its tasks had run"
	if why := j.plan.Ledger.Fact(protocol.Stopped).Text; why != "" {
		text += ": " + why
	}
	return j.plan.concludeFirmly(text)
}

// failedBy returns the effect that fails the job because of a failed run of task k.
func (p *Plan) failedBy(k protocol.Key, f *protocol.Fact) Conclude {
	end := Conclude{Job: p.Job, Text: p.failureMessage(k, f), Cause: f.Run.Cause}
	if end.Cause == protocol.CauseExit {
		end.ExitStatus = f.Run.Code
	}
	return end
}

// noNodeAvailable returns the reason to fail a job that no node can run, or "". A job waits instead
// if it has made progress, or if a node that has not tried it may return.
func (j *judge) noNodeAvailable() string {
	if m := j.plan.Manifest; j.plan.Done() > 0 || len(m.Content) == 0 && !m.HasBinary() {
		return ""
	}
	tried := map[peer.ID]bool{}
	var last *protocol.Fact
	for _, k := range j.plan.Ledger.facts.failedTasks() {
		for _, f := range j.plan.Ledger.Failures(k) {
			if worker.IsUnavailable(f.Run) {
				tried[f.By], last = true, f
			}
		}
	}
	if last == nil {
		return ""
	}
	needs := NeedsOf(j.plan.Manifest, last.Run.Task.Stage)
	untried := func(n Node) bool {
		n.Draining = false // a node drains before an orderly stop
		return !tried[n.ID] && n.Can(needs) == ""
	}
	if slices.ContainsFunc(j.cluster.live, untried) || slices.ContainsFunc(j.cluster.gone, untried) {
		return ""
	}
	return protocol.Cut("no node can run the job: "+j.plan.failureMessage(last.Run.Task, last), protocol.MaxText)
}
