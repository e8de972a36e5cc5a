package node

import (
	"bytes"
	"context"
	"fmt"

	"github.com/meshnode/meshnode/internal/job/calls"
)

// funcProgram is a function of this program that answers calls. It implements
// calls.Program.
type funcProgram struct {
	n    *Node
	ctx  context.Context // of the functions that it calls: a Program's methods take none
	name string
	to   calls.Audience
}

// Call implements calls.Program. A function that fails has answered, too.
func (p *funcProgram) Call(call []byte) ([]byte, error) {
	b := &calls.Batch{Node: p.n.id, Call: call}
	var log bytes.Buffer
	found, err := p.n.runner.Invoke(calls.WithBatch(p.ctx, b), p.name, &log)
	if p.ctx.Err() != nil {
		return nil, p.ctx.Err()
	}
	if log.Len() > 0 {
		p.to.Logged(log.Bytes())
	}
	switch {
	case !found:
		return nil, fmt.Errorf("there is no function %q", p.name)
	case err == nil && b.Reply == nil:
		err = fmt.Errorf("the function %q is not one that MapFunc made: only those answer calls", p.name)
	case err == nil:
		return b.Reply, nil
	}
	return calls.Marshal(calls.Values[int]{Error: err.Error()})
}

// Message implements calls.Program. Functions have none.
func (p *funcProgram) Message([]byte) {}

// Ended implements calls.Program: a function does not end before its caller.
func (p *funcProgram) Ended() <-chan struct{} { return nil }

// Close implements calls.Program.
func (p *funcProgram) Close() error { return p.ctx.Err() }
