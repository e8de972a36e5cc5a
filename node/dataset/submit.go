package dataset

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// SubmitOn submits a job that computes the pipeline for arg. Once it returns, the job depends on
// neither this program nor its node. It returns the errors of [node.Node.Submit], including
// [node.ErrNoCapableNode] if no node can run the pipeline, and [node.ErrInput] if the pipeline is
// invalid.
func (p *Pipeline[A, T]) SubmitOn(ctx context.Context, mesh *Mesh, arg A) (*Result[T], error) {
	return p.submit(ctx, mesh, arg, false)
}

func (p *Pipeline[A, T]) submit(ctx context.Context, mesh *Mesh, arg A, attached bool) (*Result[T], error) {
	spec, m, err := p.spec(arg, func(job protocol.CID) ([]protocol.CID, error) { return mesh.jobs.Parts(ctx, job) })
	if err != nil {
		return nil, err
	}
	spec.Attached = attached
	r := &Result[T]{mesh: mesh, hashed: m.last.hashed, shipped: mesh.ships(p.name)}
	if r.shipped {
		r.Job, err = mesh.ship(ctx, p.name, spec)
	} else if r.Job, err = mesh.jobs.Submit(ctx, spec, nil); errors.Is(err, node.ErrNoCapableNode) && self.Load() == nil {
		err = fmt.Errorf("%w; to ship this program to ordinary nodes instead, call dataset.Init first in main", err)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// RunOn is like [Pipeline.SubmitOn] followed by [Result.Wait], except that the tasks start before local
// inputs have been copied; see [node.JobSpec.Attached]. If ctx ends first, the job continues, and
// RunOn returns once the job no longer reads those files.
func (p *Pipeline[A, T]) RunOn(ctx context.Context, mesh *Mesh, arg A) (*Result[T], error) {
	r, err := p.submit(ctx, mesh, arg, true)
	if err != nil {
		return nil, err
	}
	if err = r.Wait(ctx); err != nil && ctx.Err() != nil {
		_ = mesh.jobs.Detach(context.WithoutCancel(ctx), r.Job) // if this fails, the job's status says why
	}
	return r, err
}

// AttachOn returns the result of a job of this pipeline that was submitted on any node.
func (p *Pipeline[A, T]) AttachOn(mesh *Mesh, job protocol.CID) *Result[T] {
	return &Result[T]{Job: job, mesh: mesh}
}

// Submit is [Pipeline.SubmitOn] for a node in this process. If the node has the pipeline in its
// Config.Funcs, or the program has not called [Init], the tasks run inside the nodes that have
// registered the pipeline. Otherwise the job ships the program's executable.
func (p *Pipeline[A, T]) Submit(ctx context.Context, n *node.Node, arg A) (*Result[T], error) {
	return p.SubmitOn(ctx, Embedded(n), arg)
}

// Run is [Pipeline.RunOn] for a node in this process.
func (p *Pipeline[A, T]) Run(ctx context.Context, n *node.Node, arg A) (*Result[T], error) {
	return p.RunOn(ctx, Embedded(n), arg)
}

// Attach is [Pipeline.AttachOn] for a node in this process.
func (p *Pipeline[A, T]) Attach(n *node.Node, job protocol.CID) *Result[T] {
	return p.AttachOn(Embedded(n), job)
}
