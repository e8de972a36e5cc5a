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
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// coordinatorsWait bounds the query to a job's coordinators. With cluster.BroadcastWait for the query
	// to all members, a status arrives within two seconds.
	coordinatorsWait = 600 * time.Millisecond
	// maxRemoteJobs bounds the remote jobs whose region is remembered.
	maxRemoteJobs = 4096
)

// unknownJobError reports that no node that responded knows a job. It wraps api.ErrUnknownJob.
type unknownJobError struct {
	job             protocol.CID
	asked, answered int
	offline         []string // the names of the members that could not be asked
	cutOff          bool     // some of the nodes that should know the job are out of reach
	// missingBefore is set if offline nodes may have all copies of a job that started before it.
	missingBefore time.Time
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

// Is makes the error match cause.ErrNoMemberKnows if every member has answered, and cause.ErrCutOff in an outage.
func (e *unknownJobError) Is(target error) bool {
	if target == cause.ErrCutOff {
		return e.cutOff
	}
	return target == cause.ErrNoMemberKnows && len(e.offline) == 0 && e.answered == e.asked
}

// MayReturn reports whether err is for an unknown job that a node which is slow or offline may know.
func MayReturn(err error) bool {
	var unknown *unknownJobError
	return errors.As(err, &unknown) && (IsInconclusive(err) || len(unknown.offline) > 0)
}

// MayBeHidden reports whether err is for an unknown job of which offline nodes may have all copies.
func MayBeHidden(err error, created time.Time) bool {
	unknown, isUnknown := errors.AsType[*unknownJobError](err)
	return isUnknown && created.Before(unknown.missingBefore)
}

// IsInconclusive reports whether a job is unknown only because some nodes did not respond.
func IsInconclusive(err error) bool {
	var unknown *unknownJobError
	return errors.As(err, &unknown) && unknown.answered < unknown.asked
}

// isUnanswered reports whether a job is unknown, and other nodes were asked but only this one has responded. An outage
// looks like that until the failure detector notices it.
func isUnanswered(err error) bool {
	var unknown *unknownJobError
	return errors.As(err, &unknown) && unknown.asked > 1 && unknown.answered <= 1
}

// Status is like State, but returns the public form.
func (c *Client) Status(ctx context.Context, job protocol.CID) (api.JobStatus, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return api.JobStatus{}, err
	}
	return c.describeWhole(ctx, s), nil
}

// describeWhole is like describe, and adds what only the job's manifest and its dependencies say.
func (c *Client) describeWhole(ctx context.Context, s protocol.JobState) api.JobStatus {
	st := c.describe(c.CheckBasis(ctx, s))
	c.addFromManifest(ctx, s, &st)
	return st
}

// addFromManifest names a job's image and, after a failure or a cancellation, its omissions. A status does not
// wait long for a manifest that is out of reach.
func (c *Client) addFromManifest(ctx context.Context, s protocol.JobState, st *api.JobStatus) {
	hasImage := slices.Contains(s.Require.Labels, protocol.LabelImages)
	isUnfinished := hasFailures(st) || st.State == protocol.StateCancelled
	mayBeRetried := st.Commands && !st.IsWithheld() && isUnfinished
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

// Lookup is like State, but also returns the state of a removed job.
func (c *Client) Lookup(ctx context.Context, job protocol.CID) (protocol.JobState, error) {
	return c.lookup(ctx, job, nil)
}

// StateFromOne returns one coordinator's view of a job, which may be outdated. It costs at most one RPC, and none if this
// node is a coordinator. It returns nil if that coordinator does not know the job, or does not respond.
func (c *Client) StateFromOne(ctx context.Context, job protocol.CID) *protocol.JobState {
	coordinators := c.finder.coordinators(c.finder.regionOf(job), job)
	if len(coordinators) == 0 {
		return nil
	}
	if slices.Contains(coordinators, c.cluster.ID()) {
		return c.local.State(ctx, job)
	}
	s, _ := c.finder.ask(ctx, coordinators[:1], job, coordinatorsWait)
	return s
}

// coordinated returns this node's view of a job if it is one of the job's coordinators, and otherwise nil.
func (c *Client) coordinated(ctx context.Context, job protocol.CID) *protocol.JobState {
	s := c.local.State(ctx, job)
	if s == nil || s.Removal != nil || !slices.Contains(s.Stewards, c.cluster.ID()) {
		return nil
	}
	return s
}

// lookup is Lookup for a caller that may know the job's coordinators from an earlier state.
func (c *Client) lookup(ctx context.Context, job protocol.CID, coordinators []peer.ID) (protocol.JobState, error) {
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
		unknown := &unknownJobError{job: job, asked: len(asked), answered: answered, offline: c.offline()}
		unknown.cutOff = c.isCutOff(ctx, job, coordinators)
		unknown.missingBefore = c.lister.lastWipeOut(c.cluster.Alive())
		return protocol.JobState{}, cmp.Or[error](ctx.Err(), unknown)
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

// merge combines two views of a job, of which the first may be nil. Neither's success replaces the other's.
func merge(a, b *protocol.JobState) *protocol.JobState {
	if a == nil {
		return b
	}
	out := *moreAdvanced(a, b)
	out.SetContest(joinContests(a, b))
	out.Basis = slices.MaxFunc([][]protocol.Basis{a.Basis, b.Basis}, func(x, y []protocol.Basis) int { return len(x) - len(y) })
	return &out
}

// moreAdvanced returns the later of two views of a job, except that only the acting coordinator knows its place and why
// nothing is running, and that either may know of a removal.
func moreAdvanced(a, b *protocol.JobState) *protocol.JobState {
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
	if a.Progress == (protocol.Progress{}) && b.Progress != a.Progress && !a.State.Ended() {
		out := *a
		out.Progress, a = b.Progress, &out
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
// success is permanent, and so is a cancellation without one. Any other end yields to a later epoch, and to a run that is still
// going, whose node is about to reopen the job.
func compareEpochs(a, b *protocol.JobState) int {
	return cmp.Or(
		cmp.Compare(count(Succeeded(a)), count(Succeeded(b))),
		cmp.Compare(count(isPermanent(a)), count(isPermanent(b))),
		cmp.Compare(a.Epoch, b.Epoch),
		cmp.Compare(count(outlives(a, b)), count(outlives(b, a))),
	)
}

// isPermanent reports whether a view shows an end that nothing voids. A node of an earlier release does not say.
func isPermanent(s *protocol.JobState) bool {
	return Succeeded(s) || s.State == protocol.StateCancelled
}

// Succeeded reports whether a view shows that a job has ended, and has a successful result of every task.
func Succeeded(s *protocol.JobState) bool {
	return s.State == protocol.StateFinal && !s.Voidable && s.Unwell == 0 && s.Done == s.Total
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

// describe is like statusOf, and adds the job's owner as this node knows it.
func (c *Client) describe(s protocol.JobState) api.JobStatus {
	st := statusOf(s)
	st.Person = c.cluster.People().Owner(s.Submitter).Person
	return st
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
		Schedule: s.Schedule, Lapses: optional(s.Lapses),
		Silent: silentRunsOf(s), TakenOver: s.TakenOver, Rivals: s.Rivals, Reopened: s.Reopened, Preempted: s.Preempted,
		Service: serviceStatusOf(s.Service), Preparing: s.Preparing, PreemptedBy: s.PreemptedBy, Progress: s.Progress,
		Started: optional(s.Started), Finished: optional(s.Finished), RunUntil: optional(s.RunUntil),
	}
	if s.Errands && s.CommandsDone == 0 { // coordinators of earlier releases do not report it
		out.CommandsDone = min(s.Done, s.Parts)
	}
	if s.Cause == protocol.CauseConflict {
		out.Conflict = s.Contest.Successes
	}
	if out.Workers == nil {
		out.Workers = map[peer.ID]int{}
	}
	return out
}
