package ranks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/commands/scriptrun"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// leader runs the attempts of a task on one set of seats. It implements scriptrun.Rank.
type leader struct {
	*Service
	work     task.Work
	request  seatRequest
	nodes    []peer.ID // by rank
	links    []*link   // to the other ranks' nodes; the first is nil
	tries    int       // the attempts that have begun
	failedOn peer.ID   // the node of the rank that has failed first in the latest attempt, or ""
}

// Lead runs a task as its first rank. It returns like task.Runner.Run.
func (s *Service) Lead(ctx context.Context, w task.Work) (task.Output, error) {
	seats, err := s.Seats.Attempt(ctx, w.Job, w.Task)
	if err != nil {
		return task.Output{}, fmt.Errorf("finding the nodes of the other ranks: %w", err)
	}
	l := &leader{
		Service: s, work: w, request: seatRequest{w.Job, w.Task, seats.ID},
		nodes: seats.Nodes, links: make([]*link, len(seats.Nodes)),
	}
	defer l.close()
	if rank, err := l.connect(ctx); err != nil {
		return task.Output{}, l.restart(ctx, w.Note, fmt.Sprintf("%s is out of reach: %v", l.describe(rank), err))
	}
	out, err := s.Run(scriptrun.WithRank(ctx, l, nil), w)
	if failed, ok := errors.AsType[*task.Failed](err); ok {
		failed.Rank = l.failedOn
	}
	return out, err
}

// connect claims the other seats. If that fails, it returns a rank that it has not reached.
func (l *leader) connect(ctx context.Context) (rank int, err error) {
	errs := make([]error, len(l.nodes))
	fanout.Each(len(l.nodes), l.nodes, func(rank int, id peer.ID) {
		if rank == 0 {
			return
		}
		stream, err := dial(ctx, l.Peers, id)
		errs[rank] = err
		if err == nil {
			l.links[rank] = newLink(stream)
			l.links[rank].send(frameSeat, protocol.Encode(l.request))
		}
	})
	for rank, err := range errs {
		if err != nil {
			return rank, err
		}
	}
	return 0, nil
}

// close frees the other seats.
func (l *leader) close() {
	for _, link := range l.links {
		if link != nil {
			_ = link.conn.Close() // a stream that has ended has freed its seat
		}
	}
}

// describe names a rank in a message.
func (l *leader) describe(rank int) string {
	return fmt.Sprintf("rank %d on node %s", rank, l.Peers.NameOf(l.nodes[rank]))
}

// restart gives the task back to its coordinator, which uses none of its retries.
func (l *leader) restart(ctx context.Context, note func(string), why string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	note(why + "; all ranks will start again")
	if err := l.Seats.ReturnAttempt(ctx, l.work.Job, l.work.Task); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%s, and the task could not be given back: %w", why, err)
	}
	<-ctx.Done()
	return ctx.Err()
}

// Run implements scriptrun.Rank.
func (l *leader) Run(ctx context.Context, p scriptrun.Prepared) (subprocess.Report, error) {
	e, run, err := readCommand(p.Run)
	if err != nil {
		return subprocess.Report{}, err
	}
	l.tries++
	l.failedOn = ""
	out := newOutput(run, e, p.Note)
	// The first rank's standard output takes no detour, so that each of its checkpoints has what came before.
	run.Out = shellcmd.StdoutCopy(out.report.Stdout())
	p.Run = withCommand(run, e)
	first, stop := l.seatFirst(ctx, p)
	defer stop()
	a := newAttempt(l, e, out, first, p.Checkpoint)
	a.leftovers = run.Program.(command.Batch).Leftovers.Path // readCommand has checked the type
	defer a.close()
	a.gatherParts(ctx, p.Saver)
	report, err := a.run(ctx)
	if m := cmp.Or(a.broken, a.culprit()); m != nil {
		l.failedOn = l.nodes[m.rank]
	}
	return report, err
}

// seatFirst returns a link to a seat that runs the first rank. Stop returns when its processes are gone.
func (l *leader) seatFirst(ctx context.Context, p scriptrun.Prepared) (_ *link, stop func()) {
	near, far := net.Pipe()
	st := &seat{Service: l.Service, request: l.request, leader: l.nodes[0], link: newLink(far), work: l.work}
	st.execute = func(ctx context.Context, r *rank) error {
		_, err := r.Run(ctx, p)
		return err
	}
	var following sync.WaitGroup
	following.Go(func() {
		_ = st.follow(context.WithoutCancel(ctx)) // the attempt says when and how to stop, and ends the link
	})
	return newLink(near), func() {
		near.Close()
		following.Wait()
	}
}
