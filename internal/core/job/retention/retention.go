// Package retention defines which data a job needs, and for how long.
//
// It derives the answer from the job's manifest and its ledger on disk, so an ended job need not be
// in memory. Repair, drain and garbage collection all use this one definition. All methods are safe
// for concurrent use.
package retention

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/tablecheck"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Engine gives access to the jobs of a node; see engine.Engine.
type Engine interface {
	EachJob(func(protocol.CID, *catalog.Row)) error
	Summary(ctx context.Context, job protocol.CID) *ledger.Summary
	SyncLedger(ctx context.Context, job protocol.CID)
	ApplyRemoval(ctx context.Context, st protocol.JobState) error
	Erase(ctx context.Context, job protocol.CID) error
}

// Policy implements repair.Jobs and repair.Retention. Every exported field is required.
type Policy struct {
	Engine
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Ledgers  *ledger.Store
	Replicas *replica.Service
	Logger   *slog.Logger
	// Lookup asks other nodes for the state of a job; see client.Client.
	Lookup func(ctx context.Context, job protocol.CID) (protocol.JobState, error)
	Memos  Memos
	// Keys has the keys of jobs. KeyOf returns the entry that may record a job; see durable.KeyOf.
	Keys  Names
	KeyOf func(*protocol.Manifest) (name protocol.EntryName, hasKey bool)

	reported droppedRuns
	rest     atomic.Pointer[openQuestions] // after the last release
}

// manifest returns a job's manifest, or nil if it is not on this node.
func (p *Policy) manifest(ctx context.Context, job protocol.CID) *protocol.Manifest {
	return p.manifestOf(ctx, job, nil)
}

// manifestOf is like manifest for a caller that has the job's summary, which is nil unless the job has ended. The
// manifest of an ended job was verified when the job was loaded, so its signature is not verified again.
func (p *Policy) manifestOf(ctx context.Context, job protocol.CID, summary *ledger.Summary) *protocol.Manifest {
	doc, err := p.Store.Get(ctx, job)
	if err != nil {
		return nil
	}
	open := protocol.ReadManifest
	if summary == nil {
		open = p.Cluster.Seen.OpenManifest
	}
	m, err := open(doc)
	if err != nil {
		return nil
	}
	return m
}

// Items implements repair.Jobs.
func (p *Policy) Items(ctx context.Context, job protocol.CID) (needed []scheduler.Item, obsolete []protocol.CID, err error) {
	records, dropped, err := p.readLedger(ctx, job)
	if err != nil {
		return nil, nil, err
	}
	summary := p.Summary(ctx, job)
	j := jobData{id: job, manifest: p.manifestOf(ctx, job, summary), records: records, summary: summary, now: p.Cluster.Clock.Now()}
	j.dropped = dropped
	_, j.untrusted = p.byResult(j.manifest, records)
	_, released := p.Ledgers.Released(job)
	j.released = released || isFreed(j.summary)
	if j.manifest != nil {
		j.tables, _ = replica.TableBlocks(ctx, p.Store, j.manifest) // a node without a table has nothing of it to keep
		j.local = p.Cluster.IsLocal(j.manifest.Region)
		j.expired = scheduler.LifeOf(j.manifest, p.Cluster.Clock.Now()) >= scheduler.Expired
	}
	needed, obsolete = j.items()
	return needed, obsolete, ctx.Err()
}

// jobData is what a node knows about a job.
type jobData struct {
	id        protocol.CID
	manifest  *protocol.Manifest // nil if only receipts have arrived, along with copies
	tables    []protocol.CID     // the blocks of its shallow split tables
	records   ledger.Batch
	dropped   ledger.Batch          // the records of a schedule's dropped runs
	summary   *ledger.Summary       // nil while the job is open
	untrusted map[protocol.CID]bool // the results that no node accepts a copy of
	local     bool                  // the job belongs to this region
	expired   bool
	released  bool // its inputs may go
	now       time.Time
}

// uncommitted reports whether the job has started early and was not committed. Its inputs then have no
// copies to repair.
func (j jobData) uncommitted() bool {
	return j.manifest.Early && !slices.ContainsFunc(j.records.Facts, func(f ledger.Fact) bool { return f.Body.Kind == protocol.Committed })
}

// hasAllParts reports whether every part of the job's result has been computed. The link is then better
// spent on those than on the results that they were computed from.
func (j jobData) hasAllParts() bool {
	data, done := scheduler.DataStage(j.manifest), map[protocol.Key]bool{}
	for _, r := range j.records.Receipts {
		if r.Body.Task.Stage == data {
			done[r.Body.Task] = true
		}
	}
	return len(done) == j.manifest.Stages[data].Tasks
}

// items returns the job's desired state. If a root has several uses, the first one that is added
// counts, so the most important go first.
func (j jobData) items() (needed []scheduler.Item, obsolete []protocol.CID) {
	seen := map[protocol.CID]bool{}
	add := func(item scheduler.Item, roots ...protocol.CID) {
		for _, item.Root = range roots {
			switch {
			case seen[item.Root]:
			case item.Job != "" && j.untrusted[item.Root]:
			case item.Copies == 0 || j.expired || j.summary.Removed():
				obsolete = append(obsolete, item.Root)
			default:
				needed = append(needed, item)
			}
			seen[item.Root] = true
		}
	}
	m := j.manifest
	if m == nil {
		for _, r := range j.records.Receipts {
			add(scheduler.Item{Job: j.id, Copies: protocol.IntermediateCopies}, r.Body.Result)
		}
		return needed, obsolete
	}

	hasEndedLedger := j.summary != nil && !j.summary.Erased()
	if hasEndedLedger && j.local && !j.expired {
		needed = append(needed, scheduler.Item{Root: j.id, Kind: scheduler.ItemLedger, Copies: m.Copies, Primary: true, Ranked: true})
		if o := j.summary.Outcome; o != nil {
			result := scheduler.Item{Job: j.id, Copies: m.Copies, Primary: true, Written: j.summary.State.Finished}
			add(result, o.Parts...)
			result.Kind = scheduler.ItemBlock
			add(result, o.Joins...)
		}
	}
	// The data stage produces the parts of the result. Later stages only link them, so their results
	// are held as single blocks, unless one is identical to a part.
	data := scheduler.DataStage(m)
	hasResult := j.summary == nil || j.summary.End == protocol.Final || keepsFinished(m, j.summary)
	results := func(item scheduler.Item, stages func(stage int) bool) {
		for _, r := range j.records.Receipts {
			if stages(r.Body.Task.Stage) {
				add(item, r.Body.Result)
			}
		}
	}
	if hasResult {
		results(scheduler.Item{Job: j.id, Copies: m.Copies}, func(stage int) bool { return stage == data })
		results(scheduler.Item{Job: j.id, Copies: m.Copies, Kind: scheduler.ItemBlock}, func(stage int) bool { return stage > data })
	}
	add(scheduler.Item{Copies: m.Copies, Until: m.KeepUntil, Kind: scheduler.ItemBlock}, j.id)
	add(scheduler.Item{Copies: m.Copies, Until: m.KeepUntil}, recordOf(m)...)
	if !j.released && !j.uncommitted() {
		add(scheduler.Item{Copies: m.Copies, Until: m.InputsUntil(j.now)}, m.Bundle()...)
		add(scheduler.Item{Copies: m.Copies, Until: m.InputsUntil(j.now), Kind: scheduler.ItemBlock}, j.tables...)
		for _, in := range m.Stored {
			if !in.Spread { // pieces have leases of their own
				add(scheduler.Item{Copies: in.Copies, Until: m.InputsUntil(j.now)}, in.Root)
			}
		}
	}
	intermediate := min(protocol.IntermediateCopies, m.Copies)
	logsUntil := m.KeepUntil
	if m.Traits().Retention == protocol.KeepLatest { // a lease must not outlast its run by a year
		logsUntil = m.InputsUntil(j.now)
	}
	add(scheduler.Item{Copies: intermediate, Until: logsUntil}, j.records.Logs()...)
	if j.summary != nil || j.hasAllParts() {
		intermediate = 0
	}
	results(scheduler.Item{Job: j.id, Copies: intermediate}, func(int) bool { return true })
	if j.uncommitted() { // only the commit copies the inputs, which may be local files that have changed since
		add(scheduler.Item{}, m.Closure()...)
	}
	for _, r := range j.dropped.Receipts {
		add(scheduler.Item{}, r.Body.Result)
	}
	add(scheduler.Item{}, j.dropped.Logs()...)
	setWritten(needed, m)
	return needed, obsolete
}

// recordOf returns a job's record, if it has one. The envelope of its variables belongs to that, because it may have the
// key of the code in the record and in the results. The record of a job on tables has only the names of its keys.
func recordOf(m *protocol.Manifest) []protocol.CID {
	switch {
	case !m.Record.Defined():
		return nil
	case m.Secrets != nil && m.Secrets.Env && !tablecheck.Applies(m):
		return []protocol.CID{m.Record, m.Secrets.Envelope}
	}
	return []protocol.CID{m.Record}
}

// setWritten dates the items that have no time of their own. Only a job's stored inputs are older than the job.
func setWritten(items []scheduler.Item, m *protocol.Manifest) {
	stored := map[protocol.CID]bool{}
	for _, in := range m.Stored {
		stored[in.Root] = true
	}
	for i, item := range items {
		if item.Written.IsZero() && !stored[item.Root] {
			items[i].Written = m.Created
		}
	}
}

// keepsFinished reports whether a job that fails or is canceled keeps the results of its finished tasks.
// Commands and items are costly, and a retry computes only the others. A job that may reopen needs them too.
func keepsFinished(m *protocol.Manifest, s *ledger.Summary) bool {
	return m.Items > 0 || m.Traits().Retention != protocol.KeepNone || mayReopen(s)
}

// mayReopen reports whether a job has ended in a way that another node's success or live run would void.
func mayReopen(s *ledger.Summary) bool { return s != nil && s.State.Voidable && !isFreed(s) }

// Keep implements repair.Retention. Until a job is released, this node keeps its inputs and all its
// results. After that, it keeps only the job's outcome and record; but see keepsFinished. Of a removed job
// only the manifest stays, until the job is erased. Intermediate results go as soon as
// the job has ended, because they may take the space that the copies of its result need.
func (p *Policy) Keep(ctx context.Context, job protocol.CID, kept *storage.Kept) error {
	summary := p.Summary(ctx, job)
	if summary.Erased() {
		return nil
	}
	if summary.Removed() {
		kept.Alone = append(kept.Alone, job)
		return nil
	}
	records, _, err := p.readLedger(ctx, job)
	kept.Alone = append(kept.Alone, job)
	kept.Roots = append(kept.Roots, records.Logs()...)
	outcome, released := p.Ledgers.Released(job)
	released = released || isFreed(summary)
	kept.Roots = append(kept.Roots, outcome.Parts...)
	kept.Alone = append(kept.Alone, outcome.Joins...)
	m := p.manifestOf(ctx, job, summary)
	switch {
	case m != nil && !released:
		tables, _ := replica.TableBlocks(ctx, p.Store, m) // as in Items
		kept.Roots = append(kept.Roots, m.Bundle()...)    // leases keep the stored inputs
		kept.Alone = append(kept.Alone, tables...)
	case m != nil:
		kept.Roots = append(kept.Roots, recordOf(m)...)
	}
	retryable := m != nil && keepsFinished(m, summary)
	awaitsRetry := retryable && len(outcome.Parts) == 0
	keepsRuns := m != nil && m.Traits().Retention == protocol.KeepLatest
	keepsResults := outcome.Memoized || awaitsRetry || keepsRuns
	if released && !keepsResults {
		kept.Roots = append(kept.Roots, rivalResults(m, records, summary, outcome)...)
		return err
	}
	firstStage := 0
	reusesResults := m == nil || m.Policy.Memo || retryable
	if summary != nil && !reusesResults {
		firstStage = scheduler.DataStage(m)
	}
	for _, r := range records.Receipts {
		if r.Body.Task.Stage >= firstStage {
			kept.Roots = append(kept.Roots, r.Body.Result)
		}
	}
	return err
}

// rivalResults returns the results of the runs that have lost against those in a job's outcome. Users can still
// fetch their files, and all successes of a job that has had several.
func rivalResults(m *protocol.Manifest, records ledger.Batch, s *ledger.Summary, outcome ledger.Outcome) (results []protocol.CID) {
	if m == nil || !m.Merges() && !s.IsContested() || len(outcome.Parts) == 0 {
		return nil
	}
	counts := make(map[protocol.CID]bool, len(outcome.Parts))
	for _, part := range outcome.Parts {
		counts[part] = true
	}
	for _, r := range records.Receipts {
		stage := r.Body.Task.Stage
		isWanted := stage == m.DataStage() || stage > m.DataStage() && s.IsContested()
		if isWanted && !counts[r.Body.Result] {
			results = append(results, r.Body.Result)
		}
	}
	return results
}

// isFreed reports whether a job has failed for lack of space, and keeps no inputs or results.
func isFreed(s *ledger.Summary) bool { return s != nil && s.State.Freed }

// Release implements repair.Retention (rules R3 and R4).
func (p *Policy) Release(ctx context.Context, isUrgent bool) {
	leasing, _ := p.Replicas.Leases.Jobs() // the collection that follows reports these errors
	jobs, _ := p.jobsExcept(listsNeeds)
	p.releaseAmong(ctx, jobs, leasing, isUrgent)
}

// ReleaseRest implements repair.Retention.
func (p *Policy) ReleaseRest(ctx context.Context) {
	if rest := p.rest.Load(); rest != nil {
		p.releaseAmong(ctx, rest.jobs, rest.leasing, false)
	}
}

// openQuestions has the jobs about which a later release may decide otherwise, though this node's store is unchanged.
type openQuestions struct {
	jobs    []protocol.CID
	leasing []protocol.CID // those of which this node has only leases, and that may have been removed
}

func (p *Policy) releaseAmong(ctx context.Context, jobs, leasing []protocol.CID, isUrgent bool) {
	rest := p.applyRemovals(ctx, jobs, leasing)
	rest.jobs = append(rest.jobs, p.eraseRemoved(ctx, jobs, isUrgent)...)
	for _, job := range jobs {
		if !p.release(ctx, job) {
			rest.jobs = append(rest.jobs, job)
		}
	}
	rest.jobs = slices.Compact(slices.Sorted(slices.Values(rest.jobs)))
	p.rest.Store(&rest)
}

// release releases a job's inputs if it may, and reports whether there is nothing more to decide.
func (p *Policy) release(ctx context.Context, job protocol.CID) (decided bool) {
	if _, released := p.Ledgers.Released(job); released {
		return true
	}
	s := p.Summary(ctx, job)
	m := p.manifestOf(ctx, job, s)
	if keepsNothing := s.Removed() || isFreed(s); keepsNothing {
		return true
	}
	if s == nil || m == nil || s.State.Cause == protocol.CauseConflict || awaitsReopening(m, s, p.Cluster.Clock.Now()) {
		return false
	}
	for _, outcome := range p.outcomes(ctx, s) {
		if !failedLongAgo(m, s, p.Cluster.Clock.Now()) && !p.mayRelease(ctx, m, s, outcome) {
			continue
		}
		outcome.Memoized = m.Policy.Memo
		err := p.Ledgers.Release(job, outcome)
		if err != nil && !errors.Is(err, storage.ErrFull) { // the engine logs a full disk once
			p.Logger.Warn("failed to record the release of a job's inputs", "job", job, "error", err)
		}
		return err == nil
	}
	return false
}

// awaitsReopening reports whether a final job with failed tasks keeps its inputs, for as long as a failed job would.
func awaitsReopening(m *protocol.Manifest, s *ledger.Summary, now time.Time) bool {
	if s.End != protocol.Final || !mayReopen(s) {
		return false
	}
	return scheduler.LifeOf(m, now) == scheduler.Running && now.Sub(s.State.Finished) <= protocol.KeepFor
}

// failedLongAgo reports whether a job that renews its inputs has been failed for protocol.KeepFor. Other failed
// jobs keep their inputs until their deadline, but that of such a job is usually a year away.
func failedLongAgo(m *protocol.Manifest, s *ledger.Summary, now time.Time) bool {
	return m.RenewsInputs() && s.End == protocol.Failed && now.Sub(s.State.Finished) > protocol.KeepFor
}

// outcomes returns what an ended job's result may consist of. A node that did not coordinate the job
// knows only the root, which is either the only part or links the parts.
func (p *Policy) outcomes(ctx context.Context, s *ledger.Summary) []ledger.Outcome {
	switch {
	case s.Outcome != nil:
		return []ledger.Outcome{*s.Outcome}
	case s.End != protocol.Final:
		return []ledger.Outcome{{}}
	}
	root := s.State.Root
	out := []ledger.Outcome{{Parts: []protocol.CID{root}}}
	data, err := p.Replicas.Reader(ctx, root).Get(ctx, root)
	if err != nil {
		return out
	}
	if links, err := storage.Links(root, data); err == nil && len(links) > 0 && len(links) < protocol.MaxRoots {
		slices.Sort(links)
		out = append(out, ledger.Outcome{Parts: slices.Compact(links), Joins: []protocol.CID{root}})
	}
	return out
}

// mayRelease verifies that enough members hold an outcome.
func (p *Policy) mayRelease(ctx context.Context, m *protocol.Manifest, s *ledger.Summary, o ledger.Outcome) bool {
	if slices.Equal(o.Parts, []protocol.CID{s.State.Root}) && p.mayReleaseAlone(ctx, m, s) {
		return true
	}
	alive := p.Cluster.Alive()
	var members []scheduler.Member
	for _, member := range p.Cluster.Members() {
		members = append(members, scheduler.Member{
			ID: member.ID, Alive: slices.Contains(alive, member.ID), Seen: member.LastSeen, Left: member.State == view.StateLeft,
			NoStore: !p.Cluster.HasRole(member.ID, protocol.RoleStore),
		})
	}
	r := scheduler.NewReleaseOf(time.Now(), p.Cluster.Clock.Now(), m, s.End, o.Parts, o.Joins, members)
	if p.Cluster.Wire.Drive(ctx, r, p.Replicas.Asker(replica.Placement{Job: s.State.Job})) != nil {
		return false
	}
	if r.Failed() != "" {
		p.Logger.Debug("keeping the inputs of an ended job", "job", s.State.Job, "why", r.Failed())
	}
	return r.Failed() == ""
}

// mayReleaseAlone applies scheduler.MayReleaseAlone to the records on this node's disk.
func (p *Policy) mayReleaseAlone(ctx context.Context, m *protocol.Manifest, s *ledger.Summary) bool {
	records, _ := p.Ledgers.Read(ctx, s.State.Job) // without them, the other nodes are asked
	for _, f := range records.Facts {
		proves := func(r ledger.Receipt) bool { return scheduler.MayReleaseAlone(m, f.Body, r.Body) }
		if f.Body.Root == s.State.Root && slices.ContainsFunc(records.Receipts, proves) {
			return true
		}
	}
	return false
}

// MarkIntermediate implements repair.Retention. It adds what the tasks of known jobs produced, and
// removes the jobs' inputs and results, which users know about. Anything that cannot be read is
// treated as a user's file.
func (p *Policy) MarkIntermediate(ctx context.Context, intermediate map[protocol.CID]bool) {
	var visible []protocol.CID
	jobs, _ := p.jobsExcept(func(*catalog.Row) bool { return false })
	for _, job := range jobs {
		records, _ := p.Ledgers.Read(ctx, job)
		for _, r := range records.Receipts {
			intermediate[r.Body.Result] = true
		}
		for _, log := range records.Logs() {
			intermediate[log] = true
		}
		for _, f := range records.Facts {
			visible = append(visible, f.Body.Root)
		}
		if m := p.manifest(ctx, job); m != nil {
			visible = append(visible, m.Closure()...)
		}
	}
	for _, c := range visible {
		delete(intermediate, c)
	}
}
