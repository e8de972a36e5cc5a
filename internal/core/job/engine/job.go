package engine

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/backlog"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/preparing"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxJobs bounds the jobs in memory.
	maxJobs = 10000
	// maxEndedJobs is the number of ended jobs that stay in memory once they have been unused for
	// evictAfter. Queries mostly concern recent jobs, and loading a large one takes seconds.
	maxEndedJobs = 64
	evictAfter   = time.Second
	// resendFor is how long unacknowledged records of an ended job are resent. A coordinator with a
	// full disk would otherwise get them forever.
	resendFor = time.Minute
	// trackAfter is how long a job without inputs is open before repair hears of it. Most have ended by then.
	trackAfter = 5 * time.Second
)

// job is the loop's state of one job.
type job struct {
	plan        *scheduler.Plan
	coordinator *scheduler.Steward
	home        string    // its region
	started     time.Time // by which jobs are listed

	// unwritten holds the records that a full disk refused. Until they are written, this node
	// acknowledges nothing of the job and claims no copy by its receipts.
	unwritten []storage.Pair
	unstored  []storage.Block // the results that are inlined in those records; they are written first
	announced time.Time       // the next digest for its coordinators is due protocol.DigestEvery later
	located   time.Time       // when the holders of its inputs were last looked up, or later if they need no lookup
	viewIsOld bool            // a fact, such as its commit, may have changed its coordinators since setNodes
	settling  bool
	yielded   bool // a settlement has waited for the reader of the result
	checking  map[protocol.Key]bool
	scratch   *storage.Scratch // see scratchOf
	exitLogs  []func()         // see keepLog
	preparing preparing.Reports
	shortage  shortage

	unflushedFinals int  // see flushFinal
	isAdopting      bool // see followChoice

	// unbegun is the commit that this node has signed for a round that has not succeeded yet, or nil.
	unbegun *ledger.Fact

	awaitsCommit bool   // this node has started the job early, and its commit has not returned
	commitError  string // why the last attempt to commit it failed
	milestone    milestone

	// removalsApplied is the number of removals with which the job's receipts were compared while it was open.
	removalsApplied int
	arrivals        *ledger.Batch // the new records, while discardUntrusted reads the others; otherwise nil

	hasNoInputs  bool
	hasLogs      bool
	hasOtherData bool           // some result has several blocks, or there are too many
	results      []protocol.CID // of the receipts, unless hasOtherData
	isTracked    bool           // by repair

	place        *backlog.Place // nil unless the job is in the backlog
	need         scheduler.Need // as of its last tick
	postponed    bool
	chores       chores
	hasRow       bool // the catalog has it as an open job
	isAwaited    bool // some caller has waited for a milestone
	isHandedOver bool // it was loaded for records that a peer hands over, and has not got them yet

	opened      time.Time // when it entered the loop's open jobs
	dormant     bool      // as of its last update in the loop's open jobs
	closed      bool      // it has left the loop's open jobs
	ended       bool
	resendUntil time.Time
	used        time.Time
	archived    bool // the catalog has a current summary
}

// isHeld reports whether this node must not mention the job to others; see package heirs.
func (j *job) isHeld() bool { return !j.ended && j.coordinator.AwaitsHeirs() }

// state returns the job's status as this node sees it.
func (j *job) state(now time.Time) protocol.JobState {
	st := j.coordinator.State(now)
	addManifest(&st, j.plan, j.home)
	st.Uncommitted = st.Uncommitted || j.awaitsCommit && j.plan.InputUse() != scheduler.InputsUnused
	if st.Uncommitted {
		st.CommitError = j.commitError
	}
	if !j.ended {
		st.Preparing = j.preparing.List(now)
		st.Progress = j.preparing.Progress(now)
	}
	if !st.State.Ended() && st.Waiting == "" && j.lacksSecondCopy() {
		st.Waiting = awaitingSecondCopy
		st.Cause = protocol.CauseOther
	}
	return st
}

// addManifest adds to a job's state what the scheduler leaves out.
func addManifest(st *protocol.JobState, plan *scheduler.Plan, home string) {
	m := plan.Manifest
	st.Bytes, st.Policy, st.RunUntil = m.Bytes, m.Policy, m.RunUntil
	st.Wanted, st.Mode, st.Require, st.Region = m.Copies, m.Mode, m.Require, home

	done, total := 0, 0
	for i := range m.Stages {
		if m.Stages[i].IsSource() {
			done, total = done+plan.StageDone(i), total+m.Stages[i].Tasks
		}
	}
	st.BytesDone = int64(float64(m.Bytes) * float64(done) / float64(total))
}

// summary describes the job, which must have ended.
func (j *job) summary() *ledger.Summary {
	m := j.plan.Manifest
	return &ledger.Summary{
		State: j.state(time.Now()), End: j.plan.Ended().Kind, Outcome: j.outcome(),
		Created: m.Created, KeepUntil: m.KeepUntil, Version: j.coordinator.Ending().Version(),
	}
}

// outcome returns what the job's result consists of, or nil if that is not known here.
func (j *job) outcome() *ledger.Outcome {
	parts, joins, known := j.plan.Outcome()
	if !known {
		return nil
	}
	return &ledger.Outcome{Parts: parts, Joins: joins, Memoized: j.plan.Manifest.Policy.Memo}
}

// newJob adds a job with an empty ledger.
func (l *loop) newJob(now time.Time, id protocol.CID, m *protocol.Manifest) *job {
	j := &job{
		home: l.Cluster.Home(m), plan: scheduler.NewPlan(id, m), started: m.Created,
		checking: map[protocol.Key]bool{}, milestone: milestone{next: make(chan struct{})}, used: now,
		removalsApplied: l.Cluster.Removals(), // by merge
		hasNoInputs:     hasNoInputs(m), opened: now, chores: chores{since: now},
	}
	j.coordinator = scheduler.NewSteward(j.plan, l.id, newRand())
	l.clock.SetOwn(l.Cluster.Clock.Error()) // a job may be loaded before the first tick
	j.coordinator.SetClock(l.clock)
	j.coordinator.SetTakeovers(&l.takeovers)
	if l.Cluster.IsLocal(j.home) {
		j.coordinator.SetReach(l.members.reach)
	}
	j.coordinator.Parking().SetVouched(l.parking.LastVouched)
	l.jobs[id] = j
	l.open.add(j)
	l.manifests.Store(id, m)
	if !l.Cluster.IsLocal(j.home) && l.members.remote[j.home] == nil {
		l.members.refreshRemote()
	}
	j.coordinator.SetAwake(l.awake)
	j.coordinator.SetAwaitsHeirs(now, l.Holds(id))
	if l.Cluster.NeedsMajority() && l.Cluster.IsLocal(j.home) {
		j.coordinator.RequireMajority()
	}
	l.setNodes(now, j)
	return j
}

// setNodes gives a job's coordinator the loop's view of the nodes, and reports whether the job's coordinators
// have changed.
func (l *loop) setNodes(now time.Time, j *job) bool {
	j.viewIsOld = false
	if l.Cluster.IsLocal(j.home) {
		j.coordinator.SetMissing(l.members.missing)
	}
	j.coordinator.SetRestarts(l.members.restarts)
	before := j.coordinator.Stewards()
	l.perform(now, j.coordinator.SetNodes(now, l.Keys.Mark(j.plan, l.members.candidates(j))))
	if slices.Equal(before, j.coordinator.Stewards()) {
		return false
	}
	l.open.version++
	return true
}

// loadJob adds a job with the records from its ledger on disk. It reports false if the loop is full.
func (l *loop) loadJob(now time.Time, id protocol.CID, m *protocol.Manifest, stored ledger.Batch, why purpose) bool {
	if l.jobs[id] != nil {
		return true
	}
	if len(l.jobs) >= maxJobs && !l.evictOldest(now, 0, maxEndedJobs) {
		return false
	}
	l.refreshIfStale(now)
	j := l.newJob(now, id, m)
	j.isHandedOver = why == forHandover
	switch why {
	case forCommit: // or the jobs of a batch would send all their digests at the same moments
		j.announced = now.Add(rand.N(protocol.DigestEvery) - protocol.DigestEvery/2)
	case forHandover:
		j.announced = now
	}

	var summary *ledger.Summary
	var history []protocol.Event
	if l.parking.IsParked(id) {
		l.parking.restore(now, j, why == forTurn)
	} else if why != forCommit {
		summary = l.catalog.Summary(id)
	}
	if summary != nil {
		j.archived = true
		history = l.catalog.History(id) // the merge removes an outdated summary with its history
	}

	sortByStage(stored.Receipts)
	l.merge(now, j, stored, true)
	if summary != nil && !j.ended { // it may have ended, and have been evicted, since the caller read its ledger
		current, _ := l.Ledgers.Read(l.Group.Context(), id)
		sortByStage(current.Receipts)
		l.merge(now, j, current, true)
	}
	if j.ended && len(history) > 0 {
		j.coordinator.SetHistory(history)
	}
	if summary != nil && (!j.ended || summary.Version != j.coordinator.Ending().Version()) {
		l.writer.unarchive(j) // the record of its end was lost, or an earlier release has written the summary
	}
	if !j.ended {
		l.noteOpen(j)
	}
	if j.place == nil && l.parking.IsParked(id) { // the record of its commit was lost
		l.parking.remove(id)
	}
	return true
}

// sortByStage sorts the receipts from a disk, which also has those that the ledger has dropped. Earlier stages decide
// which ones count.
func sortByStage(receipts []ledger.Receipt) {
	slices.SortStableFunc(receipts, func(a, b ledger.Receipt) int { return a.Body.Task.Stage - b.Body.Task.Stage })
}

// noteOpen tells the other services of a job that has entered the loop's open jobs.
func (l *loop) noteOpen(j *job) {
	l.Cluster.DiscoverLater(l.members.nodes)
	if !j.hasNoInputs {
		l.trackOpen(j)
	}
}

// reassign updates a job's view of the nodes, and announces the job if its coordinators change.
func (l *loop) reassign(now time.Time, j *job) {
	if l.setNodes(now, j) {
		l.dispatcher.replies.forget(j.plan.Job, j.coordinator.Stewards())
		l.announce(j)
	}
}

// announce sends a digest of a job's ledger to its coordinators. Those that do not know the job
// load it.
func (l *loop) announce(j *job) {
	if j.isHeld() {
		return
	}
	coordinators := j.coordinator.Stewards()
	for _, id := range l.Cluster.Others(coordinators) {
		l.send(id, j.plan.Ledger.Announce(slices.Contains(coordinators, l.id), true))
	}
}

// coordinatorsOf returns the nodes that should get a job's records, in rank order.
func (l *loop) coordinatorsOf(id protocol.CID) []peer.ID {
	j := l.jobs[id]
	if j == nil || j.ended && time.Now().After(j.resendUntil) {
		return nil
	}
	return j.coordinator.Stewards()
}

// add merges verified records into a job's ledger, in memory and on disk, and acts on them.
func (l *loop) add(now time.Time, j *job, b ledger.Batch) { l.merge(now, j, b, false) }

func (l *loop) merge(now time.Time, j *job, b ledger.Batch, fromDisk bool) {
	var added ledger.Batch
	var effects []scheduler.Effect
	stopped, was, epoch := false, j.plan.Ended(), j.plan.Ledger.Epoch()
	wasSelfContained := j.ended && j.isSelfContained()
	for _, f := range b.Facts { // first, because they decide which receipts a full ledger keeps
		if !l.verify.AllowsFact(j.plan.Manifest, f.Body, fromDisk || f.Vouched) || !j.plan.AddFact(f.Signed, f.Body) {
			continue
		}
		added.Facts = append(added.Facts, f)
		stopped = stopped || f.Body.Kind == protocol.Stopped
		if f.Body.Run != nil {
			j.coordinator.FailedRun(j.failedAt(now, f.Body, fromDisk), f.Body.By, f.Body.Run)
		}
	}
	isOpen := j.plan.Ended() == nil
	for _, r := range b.Receipts {
		if isOpen && ledger.Compromised(l.Cluster, r.Body) {
			continue
		}
		if l.verify.HasTask(j.plan.Manifest, r.Body.Task) && j.plan.AddReceipt(r.Signed, r.Body) {
			added.Receipts = append(added.Receipts, r)
			effects = append(effects, j.coordinator.Received(now, r.Body)...)
		}
	}
	if f := cmp.Or(j.plan.Ledger.Fact(protocol.Started), j.plan.Ledger.Fact(protocol.Committed)); f != nil {
		j.started = f.At
	}
	if len(added.Facts) > 0 {
		j.viewIsOld = true
	}
	j.used = now
	if j.arrivals != nil {
		j.arrivals.Append(added)
	}
	if !j.hasLogs {
		j.hasLogs = len(added.Logs()) > 0
	}
	j.noteResults(added.Receipts)
	if fromDisk {
		j.coordinator.Resumed()
	} else {
		l.writer.write(j, added)
	}
	if !fromDisk && slices.ContainsFunc(added.Facts, isFinal) {
		l.flushFinal(j)
	}
	l.pruneDisk(j, added)
	if stopped && !j.ended {
		l.perform(now, l.worker.Unqueue(j.plan.Job))
		l.broadcast(j, protocol.Stopped)
	}
	l.perform(now, effects)
	if j.plan.Ledger.Epoch() > epoch && !fromDisk {
		l.beginEpoch(now, j)
	}
	hasGrown := len(added.Receipts)+len(added.Facts) > 0
	if hasGrown {
		l.perform(now, j.coordinator.Object(now, witness{l, j.plan.Job})) // before the end can stop a run
	}
	if !j.ended && j.plan.Ended() != nil {
		l.end(now, j)
	}
	if j.ended && j.plan.Ended() == nil {
		l.reopen(now, j)
	}
	if !j.ended {
		l.parking.add(j)
	}
	// A tick may have published these records. If the ledger kept none, another tick would publish them again.
	if !j.ended && (hasGrown || fromDisk) {
		l.tickJob(now, j)
	} else if j.ended && hasGrown {
		l.uphold(now, j)
		l.followChoice(j)
		if was != nil {
			l.amend(j, was)
		}
		isRemoved := j.plan.Ledger.Fact(protocol.Removed) != nil // its result no longer lacks copies
		hasChangedKind := was != nil && !fromDisk && wasSelfContained != j.isSelfContained()
		if isRemoved || hasChangedKind {
			l.trackEnded(j, 0, time.Time{})
		}
		l.noteVersion(j)
	}
	j.noteMilestone()
}

func isFinal(f ledger.Fact) bool { return f.Body.Kind == protocol.Final }

// failedAt returns the time from which the delay after a failed run counts. A job that was parked for that delay must
// not wait for it again.
func (j *job) failedAt(now time.Time, failure *protocol.Fact, fromDisk bool) time.Time {
	if fromDisk && j.hasRow && failure.At.Before(now) {
		return failure.At
	}
	return now
}

// end stops a job's local tasks, tells its workers, and hands its data over to repair.
func (l *loop) end(now time.Time, j *job) {
	id, m, fact := j.plan.Job, j.plan.Manifest, j.plan.Ended()
	l.tickJob(now, j) // frees reservations
	j.ended = true
	j.resendUntil = now.Add(resendFor)
	l.open.remove(j)
	l.parking.remove(id)
	l.parking.parentEnded(id, j.plan.IsCanceled())
	j.place = nil
	l.perform(now, l.worker.Drop(id))
	l.freeScratch(j)
	j.releaseExitLogs(0)
	if j.archived {
		return // it was only loaded again
	}
	l.Logger.Info("job ended", "job", id, "how", fact.Kind, "why", fact.Text)
	if !j.isHandedOver { // otherwise its workers have been told long ago
		l.broadcast(j, fact.Kind)
	}
	if fact.Freed && fact.By == l.id { // some nodes have only the job's inputs, and would not hear of its end
		l.Group.Run(l.Replicas.Space.ReclaimAll)
	}
	if fact.Freed {
		l.DiskFull()
	}

	// The commit and the settlement verified these copies at some time after the job was created.
	copies := fact.Copies
	if commit := j.plan.Ledger.Fact(protocol.Committed); commit != nil && (fact.Kind != protocol.Final || commit.Copies < copies) {
		copies = commit.Copies
	}
	if j.hasLogs {
		copies = min(copies, protocol.IntermediateCopies)
	}
	age := max(0, l.Cluster.Clock.Now().Sub(m.Created))
	l.trackEnded(j, copies, now.Add(-age))
}

// broadcast sends the facts of one kind to every node that works on a job, unless that node has made it final itself.
func (l *loop) broadcast(j *job, kind protocol.FactKind) {
	facts := j.plan.Ledger.Stated(kind)
	for _, to := range l.Cluster.Others(j.coordinator.Involved()) {
		if f := j.plan.Ledger.Fact(kind); kind == protocol.Final && len(facts) == 1 && f.By == to {
			continue
		}
		l.send(to, &protocol.Done{Job: j.plan.Job, Facts: facts})
	}
}

// evict drops the least recently used ended jobs from memory.
func (l *loop) evict(now time.Time) {
	if excess := len(l.jobs) - len(l.open.byID) - maxEndedJobs; excess > 0 {
		l.evictOldest(now, evictAfter, excess)
	}
}

// evictOldest evicts up to limit ended jobs that have been unused for idle, and reports whether it has evicted any.
func (l *loop) evictOldest(now time.Time, idle time.Duration, limit int) (evicted bool) {
	l.writer.archiveEnded(l.jobs)
	var unused []*job
	for _, j := range l.jobs {
		isOnDisk := j.archived && j.unflushedFinals == 0
		if j.ended && isOnDisk && now.Sub(j.used) >= idle {
			unused = append(unused, j)
		}
	}
	slices.SortFunc(unused, func(a, b *job) int { return a.used.Compare(b.used) })

	for _, j := range unused[:min(limit, len(unused))] {
		l.remove(j.plan.Job)
		evicted = true
	}
	return evicted
}

func (l *loop) remove(id protocol.CID) {
	if j := l.jobs[id]; j != nil {
		l.freeScratch(j)
		j.releaseExitLogs(0)
		l.open.remove(j)
	}
	delete(l.jobs, id)
	l.manifests.Delete(id)
}
