package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/borrow"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/runnable"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// committer admits new jobs, and records their commits and early starts. It is safe for concurrent use.
//
// It reports success only once the manifest and the fact are on this node's disk, so a job that it has
// accepted survives a restart.
type committer struct{ *loader }

// admit checks that a new job may run, and stores its manifest.
func (cm *committer) admit(ctx context.Context, doc []byte) (protocol.CID, *protocol.Manifest, error) {
	m, err := cm.Cluster.Seen.OpenManifest(doc)
	if err != nil {
		return "", nil, err
	}
	id := protocol.JobID(doc)
	if cm.life(m) != scheduler.Running {
		err := fmt.Errorf("job %s had to finish by %s; submit the work again as a new job", id, m.RunUntil.Format(time.RFC3339))
		return "", nil, rpc.WithCause(api.RefusedExpired, err)
	}
	if err := cm.Cluster.MaySubmit(m.Submitter); err != nil {
		return "", nil, err
	}
	if err := cm.storeManifest(ctx, id, doc); err != nil {
		return "", nil, err
	}
	return id, m, nil
}

// storeManifest fails with errErased.
func (cm *committer) storeManifest(ctx context.Context, id protocol.CID, doc []byte) error {
	if cm.catalog.Summary(id).Erased() {
		return errErased
	}
	if err := cm.Store.Put(ctx, id, doc); err != nil {
		return fmt.Errorf("storing the manifest: %w", err)
	}
	return nil
}

// bytesPerJob is about what the records of a small job take on a disk once it has ended.
const bytesPerJob = 4 << 10

// fullError is the refusal of a new job for lack of room.
type fullError struct{ error }

// checkRoom fails with a fullError if this node has too many open jobs for another, or too little space. It keeps enough
// for those that it has accepted to finish.
func (e *Engine) checkRoom(ctx context.Context, doc []byte) error {
	open, limit := e.loop.openCount.Load(), int64(cmp.Or(e.MaxOpen, protocol.MaxOpenJobs))
	var refusal error
	if open >= limit {
		refusal = fmt.Errorf("node %s already has %d open jobs, which is the limit; wait until some have ended, or cancel some",
			e.Cluster.Name(), open)
	} else if open > minWindow && e.Store.AdmitsRecords(ctx, open*bytesPerJob) != nil {
		refusal = fmt.Errorf("node %s needs its free space of %s for the results of its %d open jobs; "+
			"wait until some have ended, or free some space there", e.Cluster.Name(), quantity.FormatBytes(e.Store.FreeDisk()), open)
	}
	if refusal == nil || e.State(ctx, protocol.JobID(doc)) != nil { // a submitter may repeat a commit
		return nil
	}
	return rpc.WithCause(api.RefusedFull, fullError{refusal})
}

// Runnable fails with api.ErrNoCapableNode unless some nodes can run a job; see runnable.Check.
func (e *Engine) Runnable(ctx context.Context, m *protocol.Manifest) error {
	return e.committer.runnable(ctx, m)
}

func (cm *committer) runnable(ctx context.Context, m *protocol.Manifest) error {
	return runnable.Check(ctx, cm.Cluster, m, func(needs protocol.Needs) bool {
		return len(borrow.Workers(ctx, cm.Cluster, protocol.Lend{Needs: needs, Slots: 1, Busy: true})) > 0
	})
}

// commit makes a submitted job independent of its submitter and starts it (rule R1). It replicates
// the job's bundle and manifest, and has the other coordinators record the commit. The submitter has
// verified so many copies of any stored inputs. It returns the number of copies with which the job runs.
func (cm *committer) commit(ctx context.Context, doc []byte, inputCopies int) (copies int, err error) {
	if err := cm.Cluster.CheckMajority(); err != nil {
		return 0, err
	}
	id, m, err := cm.admit(ctx, doc)
	if err != nil {
		return 0, err
	}
	// The submitter has already asked the nodes that rank before this one, without success.
	ranked := cm.Cluster.PortableCoordinators().Last(scheduler.Rank(string(id), cm.Cluster.Storing()))
	silent := slices.Clone(ranked[:max(0, slices.Index(ranked, cm.id))])
	silent = append(silent, cm.Cluster.Discover(ctx, silent...)...)
	submitterHasChecked := m.Policy.WaitForNode || m.Early // it may know other absent nodes
	if !submitterHasChecked && !cm.isCommitted(ctx, id) {
		if err := cm.runnable(ctx, m); err != nil {
			return 0, err
		}
	}

	c := &commit{deps: cm.deps, job: id, doc: doc, until: m.InputsUntil(m.Created), inputCopies: inputCopies, silent: silent}
	if inline, isSmall := cm.Replicas.Inline(ctx, append(m.Bundle(), id)); isSmall {
		c.inline = inline
		copies, err = cm.commitInRound(ctx, m, c)
	} else {
		copies, err = cm.commitInSteps(ctx, m, c)
	}
	if err != nil {
		return 0, err
	}
	cm.Logger.Info("job committed", "job", id, "submitter", m.Submitter, "copies", copies)
	return copies, nil
}

// isCommitted reports whether this node has the commit of a job that is open or has just ended.
func (cm *committer) isCommitted(ctx context.Context, id protocol.CID) (committed bool) {
	cm.loop.Do(ctx, func(time.Time) {
		j := cm.loop.jobs[id]
		committed = cm.loop.parking.IsParked(id) || j != nil && j.plan.Ledger.Fact(protocol.Committed) != nil
	})
	return committed
}

// commitInSteps drives a scheduler.Commit, which starts nothing before all copies are verified.
func (cm *committer) commitInSteps(ctx context.Context, m *protocol.Manifest, c *commit) (copies int, err error) {
	if len(c.doc) <= protocol.MaxSent {
		c.inline = protocol.Sent{{CID: c.job, Data: c.doc}}
	}
	machine := scheduler.NewCommit(c.job, m.Bundle(), m.Copies, cm.id, cm.Cluster.Alive(), cm.Cluster.Storing())
	machine.RankLast(cm.Cluster.HolderRanking())
	machine.Doubt(c.silent)
	if err := cm.Cluster.Wire.Drive(ctx, machine, c.ask); err != nil {
		return 0, err
	}
	if why := machine.Failed(); why != "" {
		return 0, errors.New(why)
	}
	fact, err := c.fact(machine.Copies())
	if err != nil {
		return 0, err
	}
	return machine.Copies(), cm.begin(ctx, m, fact, machine.Holders())
}

// commit is one attempt to commit a job. It sends the questions of a scheduler.Commit.
type commit struct {
	*deps
	job    protocol.CID
	doc    []byte
	until  time.Time
	inline protocol.Sent // the manifest, if it fits in a request, and all inputs of a small job

	inputCopies int
	silent      []peer.ID // the nodes that have just failed to respond

	once    sync.Once
	signed  ledger.Fact
	signErr error
}

// fact returns the fact that the job is committed. All coordinators must get the same one.
func (c *commit) fact(copies int) (ledger.Fact, error) {
	c.once.Do(func() {
		f := protocol.Fact{Job: c.job, Kind: protocol.Committed, At: c.Cluster.Clock.Local(), Copies: copies, InputCopies: c.inputCopies}
		c.signed, c.signErr = ledger.SignFact(&c.Cluster.Seen, f, c.Cluster.Key())
	})
	return c.signed, c.signErr
}

func (c *commit) ask(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
	switch a.Question {
	case scheduler.AskKeep:
		return c.Replicas.Hold(ctx, a.To, &protocol.Hold{Roots: a.Roots, Sources: []peer.ID{c.id}, Until: replica.Unix(c.until), For: c.job, Sent: c.inline})
	case scheduler.AskCommit:
		fact, err := c.fact(a.Copies)
		if err != nil {
			return scheduler.Reply{}, err
		}
		q := &protocol.Commit{Manifest: c.doc, Facts: []protocol.Signed{fact.Signed}}
		answer, err := rpc.Ask(ctx, c.Cluster.Wire, a.To, protocol.CommitCall, q, rpc.HoldWait) // it may queue behind other jobs' inputs
		return rpc.ReplyOf(answer), err
	}
	return c.Replicas.Asker(replica.Placement{Until: c.until, For: c.job, Class: protocol.SpaceStandby})(ctx, a)
}

// begin records a commit or an early start, and starts offering the job's tasks. Sources hold all its
// inputs, except the stored ones.
func (cm *committer) begin(ctx context.Context, m *protocol.Manifest, fact ledger.Fact, sources []peer.ID) error {
	return cm.record(ctx, fact.Body.Job, fact.Body.Kind, cm.beginning(ctx, m, fact, sources))
}

// beginning locates a job's stored inputs, and returns the step of begin that runs in the loop.
func (cm *committer) beginning(ctx context.Context, m *protocol.Manifest, fact ledger.Fact, sources []peer.ID) func(time.Time, *job) {
	var splits scheduler.Splits
	if len(m.Stored) > 0 && (!m.Early || fact.Body.Kind == protocol.Started) {
		splits = cm.Replicas.JobInputs.FindSplits(ctx, m)
	}
	return func(now time.Time, j *job) {
		j.located = now
		if len(m.Stored) == 0 || !m.Early || splits != nil { // the bundle's holders have no input that is read in place
			j.setSources(sources, now.Add(drawLocateRest()))
		}
		if splits != nil {
			j.coordinator.SetSplits(splits)
		}
		// Another coordinator may have sent this very fact back already.
		known := cmp.Or(j.plan.Ledger.Fact(protocol.Started), j.plan.Ledger.Fact(protocol.Committed))
		first := known == nil || cm.isOwnCopy(known, fact.Body)
		cm.loop.add(now, j, ledger.Batch{Facts: []ledger.Fact{fact}})
		if first {
			cm.loop.perform(now, j.coordinator.Begin(now))
		}
	}
}

// isOwnCopy reports whether a fact in a ledger is the one that this node has just signed.
func (cm *committer) isOwnCopy(known, own *protocol.Fact) bool {
	return known.By == cm.id && known.Kind == own.Kind && known.At.Unix() == own.At.Unix()
}

// acceptCommit stores the manifest and the commit of a job that another coordinator is starting.
func (cm *committer) acceptCommit(ctx context.Context, from peer.ID, q *protocol.Commit) error {
	id := protocol.JobID(q.Manifest)
	if _, err := cm.Cluster.Seen.OpenManifest(q.Manifest); err != nil {
		return err
	}
	if len(q.Facts) > protocol.MaxReceiptBatch {
		return errors.New("the request has too many facts")
	}
	if err := cm.storeManifest(ctx, id, q.Manifest); err != nil {
		return err
	}
	if err := cm.ensureJob(ctx, id, cm.id); err != nil {
		return err
	}
	b, err := cm.verify.Open(ctx, &protocol.Done{Job: id, Facts: q.Facts})
	if err != nil {
		return err
	}
	return cm.recordCommit(ctx, id, from, b)
}

// recordCommit records the commit that a coordinator has sent.
//
// A submitter may repeat a commit on a coordinator that has never heard of the job, such as one that has just restarted.
// That one would run the job again as soon as it has this node's response, so it first gets the earlier commit.
func (cm *committer) recordCommit(ctx context.Context, id protocol.CID, from peer.ID, b ledger.Batch) error {
	var missed []protocol.Signed
	err := cm.record(ctx, id, protocol.Committed, func(now time.Time, j *job) {
		missed = j.missedStart(b)
		cm.loop.add(now, j, b)
	})
	if err != nil || len(missed) == 0 || from == cm.id {
		return err
	}

	doc, err := cm.Store.Get(ctx, id)
	if err == nil {
		_, err = rpc.Ask(ctx, cm.Cluster.Wire, from, protocol.CommitCall, &protocol.Commit{Manifest: doc, Facts: missed}, rpc.CallWait)
	}
	if err != nil { // the commit stands, and its tasks may run twice
		cm.Logger.Debug("failed to tell a coordinator that its job has already started", "job", id, "peer", from, "error", err)
	}
	return nil
}

// missedStart returns the job's first commit and its end, if the job may have run and the commits in b are all later. Each
// such reply has an earlier commit than the request, so two nodes cannot go on replying to each other.
func (j *job) missedStart(b ledger.Batch) []protocol.Signed {
	first, end := j.plan.Ledger.Fact(protocol.Committed), j.plan.Ended()
	if first == nil || end == nil && !j.coordinator.HasActed() {
		return nil
	}
	isKnown := slices.ContainsFunc(b.Facts, func(f ledger.Fact) bool {
		return f.Body.Kind == protocol.Committed && !f.Body.At.After(first.At)
	})
	if isKnown {
		return nil
	}

	missed := j.plan.Ledger.Stated(protocol.Committed)
	if end != nil {
		missed = append(missed, j.plan.Ledger.Stated(end.Kind)...)
	}
	return missed
}

// record calls add in the loop, and fails unless a fact of the given kind is then on disk. Otherwise
// the job would not survive a restart.
func (cm *committer) record(ctx context.Context, id protocol.CID, kind protocol.FactKind, add func(time.Time, *job)) error {
	if err := cm.ensureJob(ctx, id, cm.id); err != nil {
		return err
	}
	isDurable := false
	isLoaded := cm.withJob(ctx, id, func(now time.Time, j *job) {
		add(now, j)
		isDurable = cm.loop.writer.durable(j, kind)
	})
	switch {
	case !isLoaded:
		return fmt.Errorf("job %s was not accepted: it has expired, or this node is stopping", id)
	case !isDurable:
		return errNotWritten("the start", id)
	case kind == protocol.Committed: // the submitter may leave, and the power may fail
		return cm.Store.Sync()
	}
	return nil
}

func errNotWritten(what string, job protocol.CID) error {
	return fmt.Errorf("%s of job %s could not be written to this node's disk; free some space there, or use another node", what, job)
}
