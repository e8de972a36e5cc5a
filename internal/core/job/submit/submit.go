// Package submit turns a job spec into a signed manifest and hands it to the job's coordinators.
//
// It stores the job's programs and inputs, divides the inputs into splits, and replicates all of it,
// so that the job no longer needs the submitter. An attached job starts before that, and
// EarlyJobs keeps its inputs meanwhile. All methods are safe for concurrent use.
package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/keystore"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxAttempts bounds the attempts to reach a job's coordinators, which may change meanwhile.
	maxAttempts = 6
	retryDelay  = 300 * time.Millisecond
	// cancelWait bounds the attempt to cancel a job whose commit has failed.
	cancelWait = 3 * time.Second
)

// FileImporter stores local files; see content.Service.
type FileImporter interface {
	Import(ctx context.Context, hold *storage.Hold, path string, progress api.Progress) (storage.Imported, error)
}

// Service submits and plans jobs. Every field is required.
type Service struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Content  *content.Service
	Secrets  *secret.Store
	Keys     *jobkey.Service
	Keyed    *keystore.Store // see SubmitKeyed
	// Glob returns the files of the shared tree that a pattern selects.
	Glob func(ctx context.Context, pattern string) ([]api.FileInfo, error)
	Stat StatFunc // finds the directories that jobs mount
	// JobState and LookUpJob are the methods State and Lookup of client.Client.
	JobState, LookUpJob func(context.Context, protocol.CID) (protocol.JobState, error)
	Cancel              func(context.Context, protocol.CID) error // as client.Client.Cancel
	// Runnable fails with api.ErrNoCapableNode if no live node can run one of a job's stages.
	Runnable  func(context.Context, *protocol.Manifest) error
	EarlyJobs *EarlyJobs
	Scratch   string // a directory for temporary files
	Logger    *slog.Logger

	// Features set these. Without them, jobs with modules or with Parquet inputs are refused.
	PrepareModule ModulePreparer
	CutParquet    ParquetCutter
}

// A ModulePreparer checks the WebAssembly module at a path, and returns that path. It compiles a Go source file to the
// path compiled instead.
type ModulePreparer func(ctx context.Context, path, compiled string) (module string, err error)

// Submit submits a job. It fails with api.ErrInput, api.ErrNoCapableNode and api.ErrOldMembers. If it fails after
// the job was sent, it also returns the ID, because the job may have started.
func (s *Service) Submit(ctx context.Context, spec api.JobSpec, progress api.Progress) (protocol.CID, error) {
	return s.submit(ctx, spec, progress, false)
}

// SubmitChild is like Submit. If a function has received ctx, canceling its job cancels the new one too.
func (s *Service) SubmitChild(ctx context.Context, spec api.JobSpec) (protocol.CID, error) {
	return s.submit(ctx, spec, nil, true)
}

func (s *Service) submit(ctx context.Context, spec api.JobSpec, progress api.Progress, isChild bool) (_ protocol.CID, err error) {
	hold := s.Store.Hold() // until other nodes have the imported files
	release := hold.Release
	b := s.newBuilder(hold, &spec, progress)
	b.isChild = isChild
	defer func() {
		release()
		s.Content.CloseAll([]*content.Upload{b.upload}, b.imported, err)
	}()
	m, doc, err := b.build(ctx)
	if err != nil {
		return "", err
	}
	if !m.Early {
		if err := hold.Snapshot(ctx); err != nil {
			return "", fmt.Errorf("storing the job's inputs: %w", err)
		}
		return s.deliverOrCancel(ctx, m, doc)
	}
	if err := s.checkRunnable(ctx, m); err != nil {
		return "", err
	}
	release = func() {}
	return protocol.JobID(doc), s.EarlyJobs.start(ctx, m, doc, b)
}

// checkRunnable makes the check that the coordinators leave out for a job that is early or waits for
// nodes.
func (s *Service) checkRunnable(ctx context.Context, m *protocol.Manifest) error {
	s.Cluster.Discover(ctx)
	if err := s.Runnable(ctx, m); err != nil {
		return s.Cluster.ExplainBuilds(err, funcsOf(m))
	}
	return nil
}

// deliverOrCancel is deliver for a job without a key. A commit that fails may have started the job on some nodes, and
// the user would submit a second one, so it tries to cancel the first.
func (s *Service) deliverOrCancel(ctx context.Context, m *protocol.Manifest, doc []byte) (protocol.CID, error) {
	id, err := s.deliver(ctx, m, doc)
	if !errors.As(err, new(unconfirmedError)) {
		return id, err
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelWait) // the user may have interrupted the commit
	defer cancel()
	switch refusal := s.Cancel(ctx, id); {
	case refusal == nil:
		return id, fmt.Errorf("%w; job %s was cancelled, but some of its tasks may have run", err, id)
	case errors.Is(refusal, api.ErrEnded):
		return id, fmt.Errorf("%w; job %s has started nevertheless and has ended, so check its status before you submit it again", err, id)
	}
	return id, fmt.Errorf("%w; job %s may still run, so check its status before you submit it again", err, id)
}

// unconfirmedError marks the failure of a commit that may have reached some nodes.
type unconfirmedError struct{ error }

func (e unconfirmedError) Unwrap() error { return e.error }

// fullError reports that all coordinators have refused a job for lack of room.
type fullError struct{ why string }

func (e fullError) Error() string { return "the job was not accepted: " + e.why }

const oneCopyRefusal = "only one node has room for the job, and its loss would lose the job; free some space"

// deliver checks that a new job can run, and commits it.
func (s *Service) deliver(ctx context.Context, m *protocol.Manifest, doc []byte) (protocol.CID, error) {
	if m.Policy.WaitForNode {
		if err := s.checkRunnable(ctx, m); err != nil {
			return "", err
		}
	}
	return s.handOver(ctx, m, doc)
}

// handOver stores a signed manifest and hands it to the job's coordinators.
func (s *Service) handOver(ctx context.Context, m *protocol.Manifest, doc []byte) (protocol.CID, error) {
	id := protocol.JobID(doc)
	defer s.Replicas.Writes.Mark(id)(nil) // a holder also needs every member's word that the job does not exist
	if err := s.Store.Put(ctx, id, doc); err != nil {
		return "", fmt.Errorf("storing the manifest: %w", err)
	}

	mayHaveStarted := false
	for attempt := 1; ; attempt++ {
		err := commit(ctx, s.Cluster, s.Replicas, m, doc)
		if err == nil {
			return id, nil
		}
		mayHaveStarted = mayHaveStarted || errors.As(err, new(unconfirmedError))
		switch {
		case errors.Is(err, api.ErrNoCapableNode):
			err = s.Cluster.ExplainBuilds(err, funcsOf(m))
		case errors.As(err, new(fullError)): // room does not return within a retry
		case ctx.Err() == nil && attempt < maxAttempts:
			s.Logger.Info("retrying a submission", "job", id, "error", err)
			if lifetime.Sleep(ctx, retryDelay) {
				continue
			}
			err = ctx.Err()
		}
		if mayHaveStarted { // whatever has ended the last attempt
			return id, unconfirmedError{err}
		}
		if errors.As(err, new(fullError)) {
			return "", err
		}
		return id, err
	}
}

// commit replicates a job's inputs, or inlines them if they are small, and asks the coordinators in
// rank order to commit the job. If one is slow it also asks the next: a second commit is harmless.
// Relays are workers that have fetched the inputs.
func commit(ctx context.Context, c *cluster.Cluster, replicas *replica.Service, m *protocol.Manifest, doc []byte, relays ...peer.ID) error {
	if len(c.Storing()) == 0 {
		return errNoCoordinator(c)
	}
	if err := c.CheckMajority(); err != nil {
		return err
	}
	key := ""
	inline, small := replicas.Inline(ctx, m.Bundle())
	if !small {
		key = placementKey(m)
	}
	inputCopies, err := replicas.JobInputs.Place(ctx, protocol.JobID(doc), m, key, m.InputsUntil(m.Created), relays...)
	if err != nil {
		return fmt.Errorf("copying the job's inputs to other nodes: %w", err)
	}
	if m.Early && m.Traits().Scripts && isIsolated(c) { // the others may finish it, and would never get its files
		return errors.New("the nodes that should hold the job's files are out of reach")
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	q, candidates := &protocol.Submit{Manifest: doc, Sent: inline, InputCopies: inputCopies}, m.Copies+replica.MaxHoldFailures
	ranked := c.PortableCoordinators().Stewards(protocol.JobID(doc), candidates, c.Storing())
	h := scheduler.NewHedge(1, ranked, candidates)
	var fullCoordinators atomic.Int64  // of the first m.Copies candidates
	var full atomic.Pointer[fullError] // the refusal of a coordinator that has no room
	var mayHaveAccepted atomic.Int64   // the coordinators that were asked, and have not refused in that way
	var pause atomic.Int64             // that a coordinator which is behind has asked for
	var hasOneCopy atomic.Bool         // that says more than the refusal of a full node that is asked next
	err = c.Wire.Drive(ctx, rpc.Hedged{Hedge: h}, func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
		if !m.Early && fullCoordinators.Load() == int64(m.Copies) { // their last load reports did not show it; see sign
			return scheduler.Reply{}, rpc.RemoteError("the nodes that would coordinate it are full; try again, or free some space")
		}
		mayHaveAccepted.Add(1)
		answer, err := rpc.Ask(ctx, c.Wire, a.To, protocol.SubmitCall, q, rpc.HoldWait)
		if err != nil && rpc.ReplyOf(answer).Full && slices.Index(ranked, a.To) < m.Copies {
			fullCoordinators.Add(1)
		}
		if answer != nil && answer.AtLimit {
			full.Store(&fullError{answer.Error})
			mayHaveAccepted.Add(-1)
		}
		if refusal := noCapableNode(answer); refusal != nil { // the others would say the same
			cancel(refusal)
		}
		if least := c.MinCopies(m.Copies); err == nil && answer.Copies < least {
			return scheduler.Reply{}, rpc.RemoteError(fmt.Sprintf("it reached only %d of the %d nodes that are a majority", answer.Copies, least))
		}
		needsTwo := m.Copies > 1 && len(c.Storing()) > 1 && !m.Early // the user of an early job waits for it
		if err == nil && answer.Copies == 1 && needsTwo {
			hasOneCopy.Store(true)
			return scheduler.Reply{}, rpc.RemoteError(oneCopyRefusal)
		}
		if err == nil {
			pause.Store(int64(answer.Pause))
		}
		return rpc.ReplyOf(answer), err
	})
	switch {
	case err == nil && len(h.Did()) > 0:
		lifetime.Sleep(ctx, time.Duration(pause.Load())) // the job is committed even if this is cut short
		return nil
	case errors.Is(context.Cause(ctx), api.ErrNoCapableNode):
		return context.Cause(ctx)
	case ctx.Err() != nil:
		return unconfirmedError{context.Cause(ctx)}
	case full.Load() != nil && mayHaveAccepted.Load() == 0:
		return *full.Load()
	case hasOneCopy.Load():
		return unconfirmedError{errors.New(oneCopyRefusal)}
	}
	if h.Why() == "" { // none was left to ask
		return errNoCoordinator(c)
	}
	return unconfirmedError{fmt.Errorf("no coordinator accepted the job: %s", h.Why())}
}

// maxNamed bounds the nodes that an error names.
const maxNamed = 5

// errNoCoordinator reports that no live member can coordinate a job.
func errNoCoordinator(c *cluster.Cluster) error {
	var offline []string
	for _, m := range c.NotAlive() {
		if c.HasRole(m.ID, protocol.RoleStore) {
			offline = append(offline, cmp.Or(m.Name, m.ID.String()))
		}
	}
	if len(offline) == 0 {
		return errors.New("no online node can coordinate the job; start a node that has the role store and is not drained, and try again")
	}
	slices.Sort(offline)
	return fmt.Errorf("the nodes that can coordinate the job are offline (%s); start one or check this node's network, and try again",
		quantity.JoinUpTo(offline, ", ", maxNamed))
}

// isIsolated reports whether this node has lost all other storing nodes, or as a portable one all stationary ones.
func isIsolated(c *cluster.Cluster) bool {
	isAlone := len(c.Others(c.Storing())) == 0 && len(c.NotAlive()) > 0
	return isAlone || c.CutOff()
}

// noCapableNode returns an api.ErrNoCapableNode if a coordinator refused a job because no node can run
// it. The answer may be nil.
func noCapableNode(a *protocol.SubmitAnswer) error {
	if a == nil || !a.NoCapableNode {
		return nil
	}
	why := strings.TrimPrefix(a.Error, api.ErrNoCapableNode.Error()+": ")
	err := fmt.Errorf("%w: %s", api.ErrNoCapableNode, why)
	if a.Unmet == nil {
		return err
	}
	return protocol.WithLacks(err, a.Unmet.Lacks...)
}

// placementKey returns the key that ranks the nodes for a job's inputs. The same input goes to the same
// nodes. A file set has a new root in every run but mostly old blocks, so it follows its submitter.
func placementKey(m *protocol.Manifest) string {
	if slices.ContainsFunc(m.Stages[0].Steps, func(p protocol.Program) bool { return p.Errands }) {
		return string(m.Submitter)
	}
	return string(m.Bundle()[0])
}

// bind names the nodes of a job that only some may run: those that can read its secrets, and those
// that may start its tasks if these run at most once.
func (s *Service) bind(ctx context.Context, hold *storage.Hold, m *protocol.Manifest, secrets secret.Contents) (err error) {
	if !secrets.IsEmpty() {
		err = s.seal(ctx, hold, m, secrets)
	}
	if err == nil && m.Policy.Once {
		err = s.chooseWorkers(ctx, m)
	}
	return err
}

// chooseWorkers names the nodes, and their current boots, that may run the tasks of a job whose
// tasks start at most once. It fails with api.ErrNoCapableNode.
func (s *Service) chooseWorkers(ctx context.Context, m *protocol.Manifest) error {
	whyNot := func(n *scheduler.Node) string {
		for stage := range m.Stages {
			if why := n.Can(scheduler.NeedsOf(m, stage)); why != "" {
				return why
			}
		}
		if n.Boot == 0 {
			return "it has not reported its capabilities yet"
		}
		return ""
	}
	s.Cluster.Probe(ctx, s.Cluster.Alive(), cluster.DiscoverWait)
	nodes, needs := s.Cluster.Nodes(), m.Require.Needs()
	if m.Access.Shell {
		nodes = s.preferFree(nodes, needs, whyNot)
	}
	anyActive := slices.ContainsFunc(nodes, func(n scheduler.Node) bool { return !n.Paused && whyNot(&n) == "" })
	for _, n := range nodes {
		if whyNot(&n) != "" || n.Paused && anyActive {
			continue
		}
		if len(m.Chosen) < protocol.MaxChosen {
			slots := min(max(1, n.Fits(needs, protocol.Usage{})), protocol.MaxCores)
			m.Chosen = append(m.Chosen, protocol.Chosen{ID: n.ID, Boot: n.Boot, Slots: slots})
		}
	}
	if len(m.Chosen) > 0 {
		return nil
	}
	err := fmt.Errorf("%w: none can run all of its programs: %s", api.ErrNoCapableNode, scheduler.Reasons(nodes, whyNot))
	err = protocol.WithLacks(err, scheduler.Lacks(nodes, m)...)
	if largest := scheduler.LargestOffer(nodes, needs); largest != "" {
		err = fmt.Errorf("%w; %s", err, largest)
	}
	return s.Cluster.ExplainBuilds(err, funcsOf(m))
}

// funcsOf returns the Go functions that a job calls.
func funcsOf(m *protocol.Manifest) (out []string) {
	for i := range m.Stages {
		for _, p := range m.Stages[i].Programs() {
			if p.Kind == protocol.Func && !slices.Contains(out, p.Func) {
				out = append(out, p.Func)
			}
		}
	}
	return out
}
