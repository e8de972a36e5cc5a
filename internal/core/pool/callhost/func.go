package callhost

import (
	"bytes"
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// funcWorker answers calls with a Go function of this program. It implements calls.Program.
type funcWorker struct {
	runner *task.Runner
	node   peer.ID
	ctx    context.Context // for the function, because the methods of a calls.Program take none
	engage *protocol.Engage
	slot   *engine.Slot
	to     calls.Observer
}

// Call implements calls.Program. An error of the function is a reply.
func (w *funcWorker) Call(call []byte) ([]byte, error) {
	header, body, err := calls.CutHeader(call)
	if err != nil {
		return nil, err
	}
	name := w.engage.Program.Func
	lender := scope.NewLender(w.lend)
	defer lender.Close()
	ctx, end := scope.With(w.ctx, scope.Scope{
		Name: name, Attempt: header.Failed + 1, Family: w.engage.Family, Held: scope.Hold(header.Held, w.node, w.engage.Reserve),
		Priority: header.Priority, Lender: lender, Tally: w.runner.Tally(name), Abandoned: w.runner.Abandoned(),
	}, header.Origin)
	defer end()

	b := &calls.Batch{Node: w.node, MayCut: header.MayCut, Call: body}
	var log bytes.Buffer
	found, err := w.runner.Invoke(calls.WithBatch(ctx, b), name, &log)
	if w.ctx.Err() != nil {
		return nil, w.ctx.Err()
	}
	if log.Len() > 0 {
		w.to.Logged(log.Bytes())
	}

	switch {
	case !found:
		return nil, fmt.Errorf("there is no function %q", name)
	case err != nil:
		return mapfunc.Refusal(err)
	case b.Reply == nil:
		return mapfunc.Refusal(fmt.Errorf("the function %q cannot answer calls, because MapFunc did not make it", name))
	case int64(len(b.Reply)) > protocol.MaxReply:
		return mapfunc.Refusal(fmt.Errorf("the values of one call have %d bytes; the limit is %d", len(b.Reply), protocol.MaxReply))
	}
	return b.Reply, nil
}

func (w *funcWorker) lend(waits bool) {
	if waits {
		w.to.Waits()
	}
	w.slot.Lend(waits)
}

// Message implements calls.Program. Functions receive no messages.
func (w *funcWorker) Message([]byte) {}

// Ended implements calls.Program. A function never exits before its session ends.
func (w *funcWorker) Ended() <-chan struct{} { return nil }

// Close implements calls.Program.
func (w *funcWorker) Close() error { return w.ctx.Err() }
