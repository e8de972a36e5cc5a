package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// extraWitnesses is the number of nodes, beyond those with a copy, that learn of a checkpoint.
	// They are next in line to coordinate the job.
	extraWitnesses = 5
	// maxFetches bounds the checkpoints that a node fetches at once for other nodes.
	maxFetches = 8
)

var (
	keepCall = protocol.Call[keepRequest, protocol.PlainAnswer]{Number: 42, Name: "keep checkpoint"}
	findCall = protocol.Call[findRequest, findResponse]{Number: 43, Name: "find checkpoint"}
)

// keepRequest asks a node to store a record, and with Content to fetch its content first.
type keepRequest struct {
	Record  record `cbor:"1,keyasint"`
	Content bool   `cbor:"2,keyasint,omitempty"`
}

// Bounded implements protocol.Question.
func (q keepRequest) Bounded() bool { return q.Record.bounded() }

// findRequest asks a node for its records of a task.
type findRequest struct {
	Job  protocol.CID `cbor:"1,keyasint"`
	Task protocol.Key `cbor:"2,keyasint"`
}

// Bounded implements protocol.Question.
func (q findRequest) Bounded() bool { return q.Job.Defined() }

type findResponse struct {
	protocol.Answerer
	// Record is the newest whose run has not withdrawn. Workers of earlier releases see only that.
	Record *record  `cbor:"2,keyasint,omitempty"`
	Others []record `cbor:"90,keyasint,omitempty"`
	// Age is the time since a live run on the answering node last saved a checkpoint, or 0.
	Age time.Duration `cbor:"91,keyasint,omitempty"`
}

func newFindResponse(h history) *findResponse {
	standing := h.standing()
	if len(standing) == 0 {
		return &findResponse{Others: h}
	}
	return &findResponse{Record: &standing[0], Others: h.without(func(r record) bool { return r == standing[0] })}
}

func (a findResponse) records() []record {
	if a.Record == nil {
		return a.Others
	}
	return append([]record{*a.Record}, a.Others...)
}

// Bounded implements protocol.Answer.
func (a findResponse) Bounded() bool {
	return len(a.Others) <= maxRuns && !slices.ContainsFunc(a.records(), func(r record) bool { return !r.bounded() })
}

// Config holds the dependencies of a Service. Every field is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	// JobState returns the state of a job; see client.Client.
	JobState func(ctx context.Context, job protocol.CID) (protocol.JobState, error)
	// StateFromOne returns one coordinator's view of a job, or nil; see client.Client.
	StateFromOne func(ctx context.Context, job protocol.CID) *protocol.JobState
	// Runs returns the finished runs of a job's tasks; see client.Client.
	Runs    func(ctx context.Context, st protocol.JobState) []protocol.TaskRun
	Logger  *slog.Logger
	Scratch string // a directory for temporary files
}

// Service stores the checkpoints of a node. It implements task.Checkpoints.
type Service struct {
	cfg     Config
	records *records
	fetches chan struct{} // a semaphore
	saves   saveTimes
}

// New returns a Service and registers its RPC handlers. It starts nothing.
func New(cfg Config) (*Service, error) {
	records, err := loadRecords(cfg.Store)
	if err != nil {
		return nil, fmt.Errorf("reading the list of checkpoints: %w", err)
	}
	s := &Service{cfg: cfg, records: records, fetches: make(chan struct{}, maxFetches)}
	rpc.Handle(cfg.Cluster.Wire, keepCall, func(ctx context.Context, from peer.ID, q *keepRequest) (*protocol.PlainAnswer, error) {
		return &protocol.PlainAnswer{}, s.keep(ctx, from, q)
	})
	rpc.Handle(cfg.Cluster.Wire, findCall, func(_ context.Context, _ peer.ID, q *findRequest) (*findResponse, error) {
		a := newFindResponse(records.get(q.Job, q.Task))
		a.Age = s.saves.age(*q)
		return a, nil
	})
	return s, nil
}

// witnesses returns the nodes that should have the records of a job, in the rank order of holders. The
// first of them are the job's coordinators, unless only one of the two rankings puts portable nodes last.
//
// Where portable nodes rank last, those that would be witnesses otherwise follow. They may have records from
// before that began, and a worker of an earlier release asks only them.
func (s *Service) witnesses(job protocol.CID, region string, copies int) []peer.ID {
	storing := s.cfg.Cluster.StoringIn(region)
	witnesses := s.cfg.Cluster.PortableHolders(region).Stewards(job, copies+extraWitnesses, storing)
	for _, id := range scheduler.Stewards(job, copies+extraWitnesses, storing) {
		if !slices.Contains(witnesses, id) {
			witnesses = append(witnesses, id)
		}
	}
	return witnesses
}

// copiesToRestore returns the copies to make of a checkpoint whose witnesses have changed. Portable ones come
// and go all day, so they get none while a stationary one is live.
func (s *Service) copiesToRestore(region string, witnesses []peer.ID, copies int) int {
	if stationary := s.cfg.Cluster.PortableHolders(region).Stationary(witnesses); len(stationary) > 0 {
		return min(copies, len(stationary))
	}
	return copies
}

// keep handles a keepRequest.
func (s *Service) keep(ctx context.Context, from peer.ID, q *keepRequest) error {
	c, r := s.cfg.Cluster, q.Record
	if !c.HasRole(from, protocol.RoleWork) && !c.HasRole(from, protocol.RoleStore) {
		return errors.New("only members with the role work or store may save checkpoints")
	}
	m, err := s.cfg.Replicas.Manifest(ctx, r.Job, c.Sources([]peer.ID{from}))
	if err != nil {
		return err
	}
	if !m.Traits().Scripts || !ledger.HasTask(m, r.Task) {
		return fmt.Errorf("task %s of job %s is not a script", r.Task, r.Job)
	}
	if kept := s.records.get(r.Job, r.Task).with(r); !slices.ContainsFunc(kept, r.sameCheckpoint) {
		return nil
	}
	d := s.newDelivery(from, r.Job, m) // before the fetch, during which witnesses may be lost
	if q.Content {
		select {
		case s.fetches <- struct{}{}:
			defer func() { <-s.fetches }()
		case <-ctx.Done():
			return ctx.Err()
		}
		defer s.cfg.Store.Guard([]protocol.CID{r.Root})()
		fetch := func() error { return s.cfg.Replicas.FetchCopy(ctx, protocol.SpaceCopy, r.Root, from) }
		if err := s.cfg.Replicas.Space.WithRoom(ctx, fetch); err != nil {
			return err
		}
	}
	return s.records.put(r, m.KeepUntil, d)
}

// replicate copies a checkpoint to the first witnesses that accept it, and then tells the remaining
// ones about it. A node that refuses keeps its older checkpoint. Replicate fails if it made fewer
// copies than it could have, or none on a stationary witness although one is live and has room.
func (s *Service) replicate(ctx context.Context, r record, witnesses []peer.ID, copies int) error {
	if len(witnesses) == 0 {
		return nil
	}
	c := s.cfg.Cluster
	portables := c.PortableHolders(c.RegionOf(witnesses[0]))
	var onStationary bool
	var err, stationaryErr error
	missing := min(copies, len(witnesses))
	for missing > 0 && len(witnesses) > 0 {
		n := min(missing, len(witnesses))
		answers, errs := s.send(ctx, witnesses[:n], &keepRequest{r, true}, rpc.HoldWait)
		for i, id := range witnesses[:n] {
			switch {
			case errs[i] == nil:
				missing--
				onStationary = onStationary || !portables[id]
			case !portables[id] && !rpc.ReplyOf(answers[i]).Full && !c.Gone(id):
				stationaryErr = errs[i]
			}
		}
		err, witnesses = errors.Join(errs...), witnesses[n:]
	}
	if missing > 0 {
		return err
	}

	s.send(ctx, witnesses, &keepRequest{r, false}, rpc.CallWait) // best effort, because the copies are made
	if onStationary {
		return nil
	}
	return stationaryErr
}

// send sends a request to some nodes at once.
func (s *Service) send(ctx context.Context, to []peer.ID, q *keepRequest, wait time.Duration) ([]*protocol.PlainAnswer, []error) {
	answers, errs := make([]*protocol.PlainAnswer, len(to)), make([]error, len(to))
	fanout.Each(len(to), to, func(i int, id peer.ID) { answers[i], errs[i] = rpc.Ask(ctx, s.cfg.Cluster.Wire, id, keepCall, q, wait) })
	return answers, errs
}

// find returns the records of a task, newest first. It waits until every live witness has
// responded, because a slow one may be the only one that knows. A dead one soon stops being a
// witness.
func (s *Service) find(ctx context.Context, m *protocol.Manifest, q *findRequest) (history, error) {
	c := s.cfg.Cluster
	found := slices.Clone(s.records.get(q.Job, q.Task))
	if root := m.FirstCheckpoint(q.Task); root.Defined() {
		found = append(found, record{Job: q.Job, Task: q.Task, Root: root})
	}
	answered := map[peer.ID]bool{c.ID(): true}
	for pause := time.Duration(0); lifetime.Sleep(ctx, pause); pause = findRetry {
		ask := slices.DeleteFunc(s.witnesses(q.Job, m.Region, m.Copies), func(id peer.ID) bool { return answered[id] })
		answers, errs := make([]*findResponse, len(ask)), make([]error, len(ask))
		fanout.Each(len(ask), ask, func(i int, id peer.ID) { answers[i], errs[i] = rpc.Ask(ctx, c.Wire, id, findCall, q, rpc.CallWait) })
		complete := true
		for i, id := range ask {
			var refused rpc.RemoteError // a node of an earlier release has no checkpoints
			answered[id] = errs[i] == nil || errors.As(errs[i], &refused)
			complete = complete && answered[id]
			if errs[i] == nil {
				found = append(found, answers[i].records()...)
			}
		}
		if complete {
			found = slices.DeleteFunc(found, func(r record) bool { return r.Job != q.Job || r.Task != q.Task })
			return newHistory(found...), nil
		}
	}
	return nil, ctx.Err()
}

// findRetry is the pause before a witness that did not respond is asked again.
const findRetry = 500 * time.Millisecond
