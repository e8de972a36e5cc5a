package ranks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/commands/scriptrun"
	"github.com/meshnode/meshnode/protocol"
)

// seat runs one node's rank in each attempt that its leader begins, until their link ends. The first rank has
// one too, whose link is a pipe.
type seat struct {
	*Service
	request seatRequest
	leader  peer.ID
	link    *link
	work    task.Work
	execute func(context.Context, *rank) error // calls the rank's Run, and returns when its processes are gone

	mu      sync.Mutex
	current *rank // nil before the first attempt
	dropped bool
}

// serveSeat runs a rank other than the first.
func (s *Service) serveSeat(ctx context.Context, leader peer.ID, l *link, request []byte) error {
	var q seatRequest
	if err := protocol.Decode(request, &q); err != nil {
		return err
	}
	var ended error
	refused := s.Seats.RunSeat(ctx, leader, q.Job, q.Task, q.Seats, func(held context.Context, w task.Work) *protocol.Failure {
		if ended = s.checkLeader(leader, w.Manifest); ended != nil {
			return nil
		}
		w.Lasting = ctx
		st := &seat{Service: s, request: q, leader: leader, link: l, work: w}
		st.execute = st.runTask
		defer context.AfterFunc(held, func() { st.vacate(task.IsDropped(held)) })()
		ended = st.follow(ctx)
		return st.failure()
	})
	return errors.Join(refused, ended)
}

// checkLeader fails unless a job may run on the leader's node. A leader can enter the other ranks, and so gets
// whatever they have. Nodes choose their own names and labels, so only its ID and its roles count.
func (s *Service) checkLeader(leader peer.ID, m *protocol.Manifest) error {
	nodes := m.Require.Nodes
	requiresIDs := len(nodes) > 0 && !slices.ContainsFunc(nodes, isNodeName)
	switch {
	case m.Secrets.Excludes(leader):
		return errors.New("the job's secrets were not encrypted to it")
	case requiresIDs && !slices.Contains(nodes, leader.String()):
		return errors.New("it is not among the nodes that the job requires")
	case m.Require.WritesTree() && !s.Peers.HasRole(leader, protocol.RoleSubmit):
		return errors.New("it lacks the role submit, which a mount with :rw needs")
	}
	return nil
}

// isNodeName reports whether text is a name rather than an ID. A short name, such as 11, may decode as an ID,
// but holds no key.
func isNodeName(text string) bool {
	id, err := peer.Decode(text)
	if err == nil {
		_, err = id.ExtractPublicKey()
	}
	return err != nil
}

// runTask runs a rank like any script. Its output goes to the leader, so the task itself has none.
func (st *seat) runTask(ctx context.Context, r *rank) error {
	w := st.work
	ctx = scriptrun.WithRank(ctx, r, st.Borrow(r.table.Checkpoint, r.table.Rank, r.table.Outputs))
	ctx = scriptrun.WithAccess(ctx, st.Access.AttachRank(w.Job, w.Manifest, w.Task, r.table.Rank))
	w.LiveOutput = shellcmd.NewLiveParser(shellcmd.LiveSink{Note: func(line string) { st.link.send(frameNote, []byte(line)) }})
	_, err := st.Run(ctx, w)
	return err
}

// vacate ends the rank because its node wants the seat back. If the job has ended, the leader still gets its files.
func (st *seat) vacate(dropped bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.dropped = dropped
	if st.current != nil {
		st.current.stop(dropped)
	}
	if st.current == nil || !dropped {
		st.link.abort()
	}
}

// follow obeys the leader until the link ends, and returns when the rank's processes are gone.
func (st *seat) follow(ctx context.Context) error {
	defer func() { st.current.close() }()
	for {
		kind, payload, err := st.link.receive()
		if err == nil {
			err = st.obey(ctx, kind, payload)
		}
		if err != nil {
			st.link.abort() // a rank must not wait to write its report
			return err
		}
	}
}

func (st *seat) obey(ctx context.Context, kind frame.Kind, payload []byte) error {
	switch r := st.current; {
	case kind == frameBegin:
		return st.begin(ctx, payload)
	case r == nil:
		return unexpected(kind)
	case kind == frameStart:
		r.allowStart()
	case kind == frameFinish:
		r.finish()
	case kind == frameStop || kind == frameAbort:
		r.stop(kind == frameStop)
	case kind == frameAskPart:
		return r.askPart(payload)
	case kind == frameAskAge:
		st.link.send(frameAge, protocol.Encode(r.age()))
	default:
		return unexpected(kind)
	}
	return nil
}

// begin ends the last attempt, and starts to prepare the rank of the next.
func (st *seat) begin(ctx context.Context, payload []byte) error {
	var t table
	if err := protocol.Decode(payload, &t); err != nil {
		return err
	}
	if err := st.check(t); err != nil {
		return err
	}
	st.current.close()
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.dropped {
		return task.ErrDropped
	}
	st.current = st.startRank(ctx, t)
	return nil
}

// check fails unless a table fits the manifest and this seat.
func (st *seat) check(t table) error {
	m := st.work.Manifest
	distinct := len(slices.Compact(slices.Sorted(slices.Values(t.Nodes))))
	switch {
	case len(t.Nodes) != m.Ranks.Nodes || distinct != m.Ranks.Nodes:
		return fmt.Errorf("the job needs %d different nodes, but its attempt lists %d", m.Ranks.Nodes, distinct)
	case t.Nodes[0] != st.leader || t.Rank < 0 || slices.Index(t.Nodes, st.Peers.ID()) != t.Rank:
		return errors.New("the attempt does not list its leader first and this node at its rank")
	case t.Try < 1 || t.Try > max(1, m.Policy.Tries):
		return fmt.Errorf("the job allows no attempt %d", t.Try)
	case st.current != nil && t.Try <= st.current.table.Try:
		return fmt.Errorf("attempt %d has already begun", t.Try)
	}
	return nil
}

func (st *seat) isDropped() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.dropped
}

// failure returns what makes this node decline the job for a while, or nil. It is valid after follow.
func (st *seat) failure() *protocol.Failure {
	if st.current == nil || st.current.fault == nil {
		return nil
	}
	f := st.current.fault
	if f.Kind != protocol.FailHost || f.Memory > 0 {
		return nil
	}
	return &protocol.Failure{Task: st.work.Task, Kind: protocol.FailHost, Code: protocol.Unavailable, Text: f.Text}
}
