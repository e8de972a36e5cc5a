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
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// capableWait is how long a coordinator waits for members that have just started to report their
// capabilities, before it concludes that none can run a job.
const capableWait = time.Second

// admit checks that a new job may run, and stores its manifest.
func (e *Engine) admit(ctx context.Context, doc []byte) (protocol.CID, *protocol.Manifest, error) {
	m, err := protocol.OpenManifest(doc)
	if err != nil {
		return "", nil, err
	}
	id := protocol.JobID(doc)
	if e.life(m) != scheduler.Running {
		err := fmt.Errorf("job %s had to finish by %s; submit the work again as a new job", id, m.RunUntil.Format(time.RFC3339))
		return "", nil, rpc.WithCause(api.RefusedExpired, err)
	}
	if err := e.Cluster.MaySubmit(m.Submitter); err != nil {
		return "", nil, err
	}
	if err := e.Store.Put(ctx, id, doc); err != nil {
		return "", nil, fmt.Errorf("storing the manifest: %w", err)
	}
	return id, m, nil
}

// commit makes a submitted job independent of its submitter and starts it (rule R1). It replicates
// the job's bundle and manifest, and has the other coordinators record the commit. The submitter has
// verified so many copies of any stored inputs. It returns the number of copies with which the job runs.
func (e *Engine) commit(ctx context.Context, doc []byte, inputCopies int) (copies int, err error) {
	id, m, err := e.admit(ctx, doc)
	if err != nil {
		return 0, err
	}
	// The submitter has already asked the nodes that rank before this one, without success.
	ranked := scheduler.Rank(string(id), e.Cluster.Storing())
	silent := slices.Clone(ranked[:max(0, slices.Index(ranked, e.id))])
	silent = append(silent, e.Cluster.Discover(ctx, silent...)...)
	if !m.Policy.WaitForNode && !m.Early { // otherwise the submitter has checked, and may know other absent nodes
		if err := e.Runnable(ctx, m); err != nil {
			return 0, err
		}
	}

	c := &commit{deps: e.deps, job: id, doc: doc, until: m.InputsUntil(m.Created), inputCopies: inputCopies}
	begin := scheduler.NewCommit
	if c.inline, c.small = e.Replicas.Inline(ctx, append(m.Bundle(), id)); c.small {
		begin = scheduler.NewSmallCommit
	} else if len(doc) <= protocol.MaxSent {
		c.inline = protocol.Sent{{CID: id, Data: doc}}
	}
	machine := begin(id, m.Bundle(), m.Copies, e.id, e.Cluster.Alive(), e.Cluster.Storing())
	machine.Doubt(silent)
	if err := e.Cluster.Wire.Drive(ctx, machine, c.ask); err != nil {
		return 0, err
	}
	if why := machine.Failed(); why != "" {
		return 0, errors.New(why)
	}
	fact, err := c.fact(machine.Copies())
	if err == nil {
		err = e.begin(ctx, m, fact, machine.Holders())
	}
	if err != nil {
		return 0, err
	}
	e.Logger.Info("job committed", "job", id, "submitter", m.Submitter, "copies", machine.Copies())
	return machine.Copies(), nil
}

// commit sends the questions of a scheduler.Commit.
type commit struct {
	*deps
	job    protocol.CID
	doc    []byte
	until  time.Time
	inline protocol.Sent // the manifest, if it fits in a request
	small  bool          // inline also has all inputs

	inputCopies int

	once    sync.Once
	signed  ledger.Fact
	signErr error
}

// fact returns the fact that the job is committed. All coordinators must get the same one.
func (c *commit) fact(copies int) (ledger.Fact, error) {
	c.once.Do(func() {
		f := protocol.Fact{Job: c.job, Kind: protocol.Committed, At: c.Cluster.Clock.Local(), Copies: copies, InputCopies: c.inputCopies}
		c.signed, c.signErr = ledger.SignFact(f, c.Cluster.Key())
	})
	return c.signed, c.signErr
}

func (c *commit) ask(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
	switch {
	case a.Question == scheduler.AskKeep, a.Question == scheduler.AskHold && c.small:
		return c.Replicas.Hold(ctx, a.To, &protocol.Hold{Roots: a.Roots, Sources: []peer.ID{c.id}, Until: replica.Unix(c.until), For: c.job, Sent: c.inline})
	case a.Question == scheduler.AskCommit:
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
func (e *Engine) begin(ctx context.Context, m *protocol.Manifest, fact ledger.Fact, sources []peer.ID) error {
	var splits scheduler.Splits
	if len(m.Stored) > 0 && (!m.Early || fact.Body.Kind == protocol.Started) {
		splits = e.Replicas.FindSplits(ctx, m)
	}
	return e.record(ctx, fact.Body.Job, fact.Body.Kind, func(now time.Time, j *job) {
		j.located = now
		if len(m.Stored) == 0 || !m.Early || splits != nil { // the bundle's holders have no input that is read in place
			j.coordinator.SetSources(sources)
		}
		if splits != nil {
			j.coordinator.SetSplits(splits)
		}
		// Another coordinator may have sent this very fact back already.
		known := cmp.Or(j.plan.Ledger.Fact(protocol.Started), j.plan.Ledger.Fact(protocol.Committed))
		first := known == nil || known.Kind == fact.Body.Kind && known.By == e.id && known.At.Unix() == fact.Body.At.Unix()
		e.loop.add(now, j, ledger.Batch{Facts: []ledger.Fact{fact}})
		if first {
			e.loop.perform(now, j.coordinator.Begin(now))
		}
	})
}

// acceptCommit stores the manifest and the commit of a job that another coordinator is starting.
func (e *Engine) acceptCommit(ctx context.Context, q *protocol.Commit) error {
	id := protocol.JobID(q.Manifest)
	if _, err := protocol.OpenManifest(q.Manifest); err != nil {
		return err
	}
	if len(q.Facts) > protocol.MaxReceiptBatch {
		return errors.New("the request has too many facts")
	}
	if err := e.Store.Put(ctx, id, q.Manifest); err != nil {
		return fmt.Errorf("storing the manifest: %w", err)
	}
	if err := e.ensureJob(ctx, id, e.id); err != nil {
		return err
	}
	b, err := e.verify.open(ctx, &protocol.Done{Job: id, Facts: q.Facts})
	if err != nil {
		return err
	}
	return e.record(ctx, id, protocol.Committed, func(now time.Time, j *job) { e.loop.add(now, j, b) })
}

// record calls add in the loop, and fails unless a fact of the given kind is then on disk. Otherwise
// the job would not survive a restart.
func (e *Engine) record(ctx context.Context, id protocol.CID, kind protocol.FactKind, add func(time.Time, *job)) error {
	if err := e.ensureJob(ctx, id, e.id); err != nil {
		return err
	}
	err := fmt.Errorf("job %s was not accepted: it has expired, or this node is stopping", id)
	e.withJob(ctx, id, func(now time.Time, j *job) {
		add(now, j)
		if err = nil; !e.loop.durable(j, kind) {
			err = errNotWritten("the start", id)
		}
	})
	return err
}

func errNotWritten(what string, job protocol.CID) error {
	return fmt.Errorf("%s of job %s could not be written to this node's disk; free some space there, or use another node", what, job)
}

// Runnable fails with api.ErrNoCapableNode unless a live node, in any region, can run each stage.
// If the job waits for nodes, one that is known but absent or paused suffices.
// A verified job needs its quorum of such nodes in this region.
func (e *Engine) Runnable(ctx context.Context, m *protocol.Manifest) error {
	for deadline := time.Now().Add(capableWait); ; {
		nodes := e.Cluster.Nodes()
		e.Cluster.DiscoverLater(nodes)
		if m.Policy.WaitForNode {
			nodes = append(nodes, e.Cluster.Absent()...)
		}
		var blocked []int
		for stage := range m.Stages {
			needs := scheduler.NeedsOf(m, stage)
			if len(nodes)-len(unable(m, nodes, needs)) < m.Policy.Quorum() {
				blocked = append(blocked, stage)
			}
		}
		if len(blocked) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			if m.Policy.Verifies() {
				return errNoQuorum(m, nodes, blocked[0])
			}
			return e.runnableRemotely(ctx, m, nodes, blocked)
		}
		if !lifetime.Sleep(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// unable returns the nodes that cannot run a task of a job.
func unable(m *protocol.Manifest, nodes []scheduler.Node, needs protocol.Needs) []scheduler.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n scheduler.Node) bool {
		return n.Can(needs) == "" || m.Policy.WaitForNode && n.CanLater(needs)
	})
}

// errNoQuorum reports that too few nodes can run a stage of a verified job.
func errNoQuorum(m *protocol.Manifest, nodes []scheduler.Node, stage int) error {
	needs := scheduler.NeedsOf(m, stage)
	others, why := unable(m, nodes, needs), "start more nodes"
	if len(others) > 0 {
		why = scheduler.Reasons(others, func(n *scheduler.Node) string { return n.Can(needs) })
	}
	err := fmt.Errorf("%w: stage %q needs %d different nodes to verify its results, but only %d can run it: %s",
		api.ErrNoCapableNode, m.Stages[stage].Name, m.Policy.Quorum(), len(nodes)-len(others), why)
	return protocol.WithLacks(err, scheduler.Lacks(others, m, stage)...)
}

// runnableRemotely fails unless other regions can run the stages that no local node can.
func (e *Engine) runnableRemotely(ctx context.Context, m *protocol.Manifest, local []scheduler.Node, stages []int) error {
	for _, stage := range stages {
		needs := scheduler.NeedsOf(m, stage)
		if len(m.Stages[stage].Steps) == 0 || len(e.requestLoans(ctx, protocol.Lend{Needs: needs, Slots: 1})) == 0 {
			why := scheduler.Reasons(local, func(n *scheduler.Node) string { return n.Can(needs) })
			if largest := scheduler.LargestOffer(local, needs); largest != "" {
				why += "; " + largest
			}
			err := fmt.Errorf("%w: stage %q: %s", api.ErrNoCapableNode, m.Stages[stage].Name, why)
			return protocol.WithLacks(err, scheduler.Lacks(local, m, stage)...)
		}
	}
	return nil
}
