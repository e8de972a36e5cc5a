package testnet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// Play executes a plan and returns when its last fault has ended. It returns an error if ctx is
// done first, or if a node fails to restart; a failed restart does not stop the other faults.
// Events reports the progress.
func (t *Net) Play(ctx context.Context, p Plan) error {
	for _, f := range p {
		if err := f.validate(len(t.members)); err != nil {
			return err
		}
	}
	began := time.Now()
	errs := make([]error, len(p)+1)
	var wg sync.WaitGroup
	for i, f := range p {
		if !lifetime.Sleep(ctx, time.Until(began.Add(f.At))) {
			errs[len(p)] = ctx.Err()
			break
		}
		wg.Go(func() { errs[i] = t.runFault(ctx, f) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// validate returns an error if f is impossible in a testnet of the given size.
func (f Fault) validate(nodes int) error {
	ok := slices.Contains(FaultKinds(), f.Kind) && len(f.Nodes) >= f.Kind.nodes()
	for _, i := range f.Nodes {
		ok = ok && i >= 0 && i < nodes
	}
	if !ok {
		return fmt.Errorf("fault %q is not valid for a testnet of %d nodes", f, nodes)
	}
	return nil
}

// runFault injects f now and reverts it after f.For.
func (t *Net) runFault(ctx context.Context, f Fault) error {
	t.inject(f)
	if !lifetime.Sleep(ctx, f.For) {
		return ctx.Err()
	}
	if err := t.revert(ctx, f); err != nil {
		t.events.add(Event{Kind: FaultFailed, Node: f.Nodes[0], Peer: Nobody, Text: err.Error()})
		return fmt.Errorf("ending fault %q: %w", f, err)
	}
	return nil
}

func (t *Net) inject(f Fault) {
	i := f.Nodes[0]
	switch f.Kind {
	case FaultKill, FaultWipe:
		t.Kill(i)
	case FaultPower:
		t.PowerOff(i)
	case FaultHang:
		t.Hang(i)
	case FaultPartition:
		t.Partition(t.others(f.Nodes), f.Nodes)
	case FaultSlowLink:
		l := t.cfg.Link
		l.Latency += f.Amount
		t.SlowLink(i, f.Nodes[1], l)
	case FaultSlowCPU:
		t.SlowCPU(i, f.Amount)
	case FaultSkew:
		t.ClockSkew(i, f.Amount)
	}
}

func (t *Net) revert(ctx context.Context, f Fault) error {
	i := f.Nodes[0]
	switch f.Kind {
	case FaultKill, FaultPower:
		return t.Restart(ctx, i, KeepDisk)
	case FaultWipe:
		return t.Restart(ctx, i, LoseDisk)
	case FaultHang:
		t.Resume(i)
	case FaultPartition:
		t.Heal()
	case FaultSlowLink:
		t.RestoreLink(i, f.Nodes[1])
	case FaultSlowCPU:
		t.SlowCPU(i, 0)
	case FaultSkew:
		t.ClockSkew(i, 0)
	}
	return nil
}

// others returns all nodes except the given ones.
func (t *Net) others(nodes []int) []int {
	var out []int
	for i := range t.members {
		if !slices.Contains(nodes, i) {
			out = append(out, i)
		}
	}
	return out
}
