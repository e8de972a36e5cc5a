package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/exec/image"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// coordinatorsWait bounds the query to a job's coordinators. With cluster.BroadcastWait for the query
	// to all members, a status arrives within two seconds.
	coordinatorsWait = 600 * time.Millisecond
	// maxRemoteJobs bounds the remote jobs whose region is remembered.
	maxRemoteJobs = 4096

	// A waiter polls after a tenth of the time that it has waited, within these bounds.
	minPoll = 20 * time.Millisecond
	maxPoll = 500 * time.Millisecond
	// longPollTrips is the minimum length of a long poll, in round trips. The request itself takes
	// one, during which the job is not watched.
	longPollTrips = 4
	// blindFor is how long a waiter tolerates that no responding node knows a job that it has seen.
	blindFor = 15 * time.Second
)

// unknownJobError reports that no node that responded knows a job. It wraps api.ErrUnknownJob.
type unknownJobError struct {
	job             protocol.CID
	asked, answered int
	offline         []string // the names of the members that could not be asked
}

// maxNamed bounds the nodes that an error names.
const maxNamed = 5

func (e *unknownJobError) Error() string {
	text := fmt.Sprintf("%v: %s", api.ErrUnknownJob, e.job)
	if len(e.offline) > 0 {
		names := quantity.JoinUpTo(e.offline, ", ", maxNamed)
		text = fmt.Sprintf("job %s is on no live node, but offline nodes may have it (%s); start them and try again", e.job, names)
	}
	if e.answered < e.asked {
		text += fmt.Sprintf(" (%d of %d nodes did not answer in time, and may know it)", e.asked-e.answered, e.asked)
	}
	return text
}

func (e *unknownJobError) Unwrap() error { return api.ErrUnknownJob }

// Is makes the error match cause.ErrNoMemberKnows if every member has answered.
func (e *unknownJobError) Is(target error) bool {
	return target == cause.ErrNoMemberKnows && len(e.offline) == 0 && e.answered == e.asked
}

// MayReturn reports whether err is for an unknown job that a node which is slow or offline may know.
func MayReturn(err error) bool {
	var unknown *unknownJobError
	return errors.As(err, &unknown) && (inconclusive(err) || len(unknown.offline) > 0)
}

// inconclusive reports whether a job is unknown only because some nodes did not respond.
func inconclusive(err error) bool {
	var unknown *unknownJobError
	return errors.As(err, &unknown) && unknown.answered < unknown.asked
}

// Status is like State, but returns the public form.
func (c *Client) Status(ctx context.Context, job protocol.CID) (api.JobStatus, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return api.JobStatus{}, err
	}
	st := statusOf(s)
	c.addFromManifest(ctx, s, &st)
	return st, nil
}

// addFromManifest names a job's image and, after a failure or a cancellation, its omissions. A status does not
// wait long for a manifest that is out of reach.
func (c *Client) addFromManifest(ctx context.Context, s protocol.JobState, st *api.JobStatus) {
	hasImage := slices.Contains(s.Require.Labels, protocol.LabelImages)
	mayBeRetried := st.Commands && (hasFailures(st) || st.State == protocol.StateCancelled)
	if !hasImage && !mayBeRetried {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.CallWait)
	defer cancel()
	m, err := c.manifest(ctx, s)
	if err != nil {
		return
	}

	if mayBeRetried {
		st.LeftOut = m.LeftOut
	}
	if img, _ := image.Of(m); img != nil { // the job's tasks report a malformed one
		st.Image = api.ImageName{Reference: img.Reference, Digest: img.Digest}
	}
}

func hasFailures(st *api.JobStatus) bool {
	keepsCrashing := st.Service != nil && st.Service.CrashLoop
	return st.State == protocol.StateFailed || st.CommandsFailed > 0 || keepsCrashing
}

// State returns a job's state. It fails with api.ErrUnknownJob, also if the job was removed.
func (c *Client) State(ctx context.Context, job protocol.CID) (protocol.JobState, error) {
	s, err := c.Lookup(ctx, job)
	if s.Removal != nil {
		return protocol.JobState{}, removedError(job)
	}
	return s, err
}

func removedError(job protocol.CID) error {
	return fmt.Errorf("%w: %s was removed", api.ErrUnknownJob, job)
}

// Refresh updates the state of a job that the caller follows. It fails only if the job was removed.
// If no node answers, it leaves the state as it is, because a later call may succeed.
func (c *Client) Refresh(ctx context.Context, s *protocol.JobState) error {
	switch now, err := c.Lookup(ctx, s.Job); {
	case now.Removal != nil:
		return removedError(s.Job)
	case err == nil:
		*s = now
	}
	return nil
}

// Lookup is like State, but also returns the state of a removed job.
func (c *Client) Lookup(ctx context.Context, job protocol.CID) (protocol.JobState, error) {
	if err := replica.CheckCID(job); err != nil {
		return protocol.JobState{}, err
	}
	if err := c.local.AwaitResumed(ctx); err != nil {
		return protocol.JobState{}, err
	}
	region := c.finder.regionOf(job)
	if s := c.finder.askCoordinators(ctx, region, job); s != nil {
		c.rememberIfFinal(*s)
		return *s, nil
	}
	remote := make(chan *protocol.JobState, 1)
	c.group.Go(func() { remote <- c.finder.askRegions(ctx, job) })
	asked := slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.cluster.Witnesses(region, job), c.cluster.Alive()))))
	s, answered := c.finder.ask(ctx, asked, job, cluster.BroadcastWait)
	if s == nil || !c.cluster.IsLocal(s.Region) { // a borrowed worker knows little about the job
		s = cmp.Or(<-remote, s)
	}
	if s == nil {
		return protocol.JobState{}, cmp.Or[error](ctx.Err(), &unknownJobError{job, len(asked), answered, c.offline()})
	}
	return *s, nil
}

// offline returns the sorted names of the region's members that are not alive. It includes suspects,
// which are not asked either.
func (c *Client) offline() (names []string) {
	for _, m := range c.cluster.NotAlive() {
		names = append(names, cmp.Or(m.Name, m.ID.String()))
	}
	slices.Sort(names)
	return names
}

// merge combines two views of a job, of which the first may be nil. The more advanced view wins,
// except that only the acting coordinator knows its place and why nothing is running, and that either may know of a
// removal.
func merge(a, b *protocol.JobState) *protocol.JobState {
	if a == nil {
		return b
	}
	if current := currentView(a, b); current != nil {
		return current
	}
	if cmp.Or(compareEpochs(b, a), compareProgress(b, a)) > 0 {
		a, b = b, a
	}
	if a.Removal == nil && b.Removal != nil {
		out := *a
		out.Removal = b.Removal
		return &out
	}
	if a.Place == 0 && b.Place > 0 && !a.State.Ended() {
		out := *a
		out.Place, a = b.Place, &out
	}
	if len(a.Silent) == 0 && len(b.Silent) > 0 && !a.State.Ended() {
		out := *a
		out.Silent, a = b.Silent, &out
	}
	if len(a.Preparing) == 0 && len(b.Preparing) > 0 && !a.State.Ended() { // earlier releases report none
		out := *a
		out.Preparing, a = b.Preparing, &out
	}
	if a.Rivals < b.Rivals {
		out := *a
		out.Rivals, a = b.Rivals, &out
	}
	if a.Waiting != "" || b.Waiting == "" || a.State.Ended() {
		return a
	}
	out := *a
	out.Waiting, out.Running, out.Queued = b.Waiting, b.Running, b.Queued
	out.Cause = b.Cause
	if a.Done == 0 { // only claims distinguish pending from running
		out.State = b.State
	}
	return &out
}

// compareEpochs orders two views of a job that may come from the sides of a partition which have just met. A
// success or a cancellation is permanent. Any other end yields to a later epoch, and to a run that is still
// going, whose node is about to reopen the job.
func compareEpochs(a, b *protocol.JobState) int {
	return cmp.Or(
		cmp.Compare(count(isPermanent(a)), count(isPermanent(b))),
		cmp.Compare(a.Epoch, b.Epoch),
		cmp.Compare(count(outlives(a, b)), count(outlives(b, a))),
	)
}

// isPermanent reports whether a view shows an end that nothing voids. A node of an earlier release does not say.
func isPermanent(s *protocol.JobState) bool {
	succeeded := s.State == protocol.StateFinal && !s.Voidable && s.Unwell == 0 && s.Done == s.Total
	return succeeded || s.State == protocol.StateCancelled
}

// outlives reports whether one view has a live run, and the other an end that such a run voids. A run that has just
// begun counts as queued until its first heartbeat.
func outlives(open, ended *protocol.JobState) bool {
	hasLiveRun := !open.State.Ended() && open.Running+open.Queued > 0 && open.Cause != protocol.CauseSilent
	return mayBeVoid(ended) && !mayBeVoid(open) && hasLiveRun
}

// mayBeVoid reports whether a view shows an outcome with a failure, which a run on another node may yet void.
func mayBeVoid(s *protocol.JobState) bool {
	return s.Voidable || s.State == protocol.StateProvisional && s.Unwell > 0
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

// compareProgress orders two views of a job. Ledgers only grow, so the fuller view is the later one.
func compareProgress(a, b *protocol.JobState) int {
	return cmp.Or(cmp.Compare(count(a.State.Ended()), count(b.State.Ended())), cmp.Compare(a.Done, b.Done), cmp.Compare(a.Executions, b.Executions),
		cmp.Compare(a.Running+a.Queued, b.Running+b.Queued))
}

func statusOf(s protocol.JobState) api.JobStatus {
	optional := func(t time.Time) *time.Time {
		if t.IsZero() {
			return nil
		}
		return &t
	}
	out := api.JobStatus{
		Job: s.Job, Name: s.Name, State: s.State, Total: s.Total, Done: s.Done, Running: s.Running, Queued: s.Queued,
		Executions: s.Executions, Root: s.Root, Stewards: append([]peer.ID{}, s.Stewards...), Workers: s.Workers, Error: s.Error,
		Submitter: s.Submitter, Copies: s.Copies, InputBytes: s.Bytes, BytesDone: s.BytesDone, Parts: s.Parts, Waiting: s.Waiting,
		Policy: s.Policy.WithDefaults(), Shards: 1, Ambiguous: s.Ambiguous, Distrusted: s.Distrusted,
		CopiesWanted: s.Wanted, Mode: s.Mode, Require: s.Require, Region: s.Region,
		Commands: s.Errands, RetryOf: s.RetryOf, CommandsFailed: s.Unwell, CommandsDone: s.CommandsDone,
		Items: s.Items, ItemsDone: s.ItemsDone, Uncommitted: s.Uncommitted, CommitError: s.CommitError,
		Place: s.Place, Nodes: s.Nodes, RunTime: s.RunTime, PeakMemory: s.PeakMemory, CPUTime: s.CPUTime,
		Cause: s.Cause, ExitStatus: s.ExitStatus, Ranks: s.Ranks,
		Schedule: s.Schedule, Lapses: optional(s.Lapses), Outdated: s.Outdated,
		Silent: silentRunsOf(s), TakenOver: s.TakenOver, Rivals: s.Rivals, Reopened: s.Reopened, Preempted: s.Preempted,
		Service: serviceStatusOf(s.Service), Preparing: s.Preparing, PreemptedBy: s.PreemptedBy,
		Started: optional(s.Started), Finished: optional(s.Finished), RunUntil: optional(s.RunUntil),
	}
	if s.Errands && s.CommandsDone == 0 { // coordinators of earlier releases do not report it
		out.CommandsDone = min(s.Done, s.Parts)
	}
	if out.Workers == nil {
		out.Workers = map[peer.ID]int{}
	}
	return out
}

// Wait returns when a job has ended. It calls report, which may be nil, with each change it sees.
func (c *Client) Wait(ctx context.Context, job protocol.CID, report func(api.JobStatus)) (api.JobStatus, error) {
	if report == nil {
		report = func(api.JobStatus) {}
	}
	var last api.JobStatus
	began := time.Now()
	for seen := began; ; {
		st, err := c.Status(ctx, job)
		switch {
		case err == nil:
			seen = time.Now()
		case !last.Job.Defined() && !inconclusive(err), time.Since(seen) > blindFor, ctx.Err() != nil:
			return last, err
		default: // the coordinators are gone or very busy, and others will take over
			st = last
		}
		if !st.State.Ended() {
			if progressed(last, st) {
				report(st)
			}
			last = st
			if final := c.longPoll(ctx, job, st, min(max(minPoll, time.Since(began)/10), maxPoll)); final != nil {
				st = statusOf(*final)
			}
		}
		if st.State.Ended() {
			report(st)
			return st, nil
		}
		if ctx.Err() != nil {
			return last, ctx.Err()
		}
	}
}

// progressed reports whether a waiter receives the change from one status to another. It gets every
// status of a job that is uncommitted, is being prepared or has silent runs, so that it can warn if that lasts.
func progressed(a, b api.JobStatus) bool {
	if a.Uncommitted || b.Uncommitted || replicasChanged(a.Service, b.Service) {
		return true
	}
	if len(a.Silent)+len(b.Silent) > 0 || len(a.Preparing)+len(b.Preparing) > 0 {
		return true
	}
	countsChanged := a.Done != b.Done || a.Running != b.Running || a.Queued != b.Queued
	return countsChanged || a.State != b.State || a.Waiting != b.Waiting
}

// longPoll waits for the delay. It returns early if the first coordinator reports a result that is not
// in the last status, and with the job's state if that is final.
func (c *Client) longPoll(ctx context.Context, job protocol.CID, last api.JobStatus, delay time.Duration) *protocol.JobState {
	deadline := time.Now().Add(delay)
	if len(last.Stewards) > 0 {
		first := last.Stewards[0]
		q := &protocol.JobRef{Job: job, UntilResult: !last.Root.Defined()}
		q.Patience = min(max(delay, longPollTrips*c.cluster.RoundTrip(first)), maxPoll)
		switch a, err := rpc.Ask(ctx, c.cluster.Wire, first, protocol.StatusCall, q, q.Patience+cluster.StragglerWait); {
		case err != nil || a.Status == nil || a.Status.Job != job:
		case c.rememberIfFinal(*a.Status):
			return a.Status
		case a.Status.Voidable || a.Status.State == protocol.StateFinal: // the other coordinators must confirm it
			deadline = time.Now().Add(minPoll)
		case q.UntilResult && a.Status.Root.Defined():
			return nil
		}
	}
	lifetime.Sleep(ctx, time.Until(deadline))
	return nil
}
