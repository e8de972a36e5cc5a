package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/fleet"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// What is asked of the mesh after a fault, beside the job itself.

// probed is what came of submitting new work.
type probed struct {
	took float64 // seconds until all of it was committed, or never
	err  error
}

// probe submits a job of one task at every node that stays, at once, and sees
// them through.
func (t *trial) probe(ctx context.Context, nodes []*fleet.Member) {
	results := make([]probed, len(nodes))
	var wg sync.WaitGroup
	for i, m := range nodes {
		wg.Go(func() { results[i].took, results[i].err = t.newWork(ctx, m) })
	}
	wg.Wait()
	var all probed
	for _, p := range results {
		all.err = errors.Join(all.err, p.err)
		if p.took == never || all.took == never {
			all.took = never
			continue
		}
		all.took = max(all.took, p.took)
	}
	t.accepted <- all
}

// awaitProbe notes what came of the new work, if any was submitted.
func (t *trial) awaitProbe() error {
	if t.accepted == nil {
		return nil
	}
	p := <-t.accepted
	t.res.Accepted = p.took
	return p.err
}

func (t *trial) newWork(ctx context.Context, m *fleet.Member) (float64, error) {
	w, err := newWorkload(t.dir, fmt.Sprintf("probe%d", m.Index), 1, time.Millisecond, 0)
	if err != nil {
		return never, err
	}
	began := time.Now()
	job, err := m.Client.Submit(ctx, w.spec, nil)
	if err != nil {
		return never, fmt.Errorf("new work was not accepted by node %d within %s: %w", m.Index, time.Since(began).Round(time.Millisecond), err)
	}
	took := seconds(time.Since(began))
	st, err := m.Client.Wait(ctx, job, func(node.JobStatus) {})
	if err != nil {
		return took, fmt.Errorf("waiting for new work of node %d: %w", m.Index, err)
	}
	if st.State != protocol.StateFinal {
		return took, fmt.Errorf("new work of node %d ended %s: %s", m.Index, st.State, st.Error)
	}
	return took, nil
}

// notice looks whether the observer still believes a victim alive.
func (t *trial) notice(ctx context.Context) {
	peers, err := t.observer.Client.Peers(ctx)
	if err != nil {
		return
	}
	for _, p := range peers {
		if i := t.mesh.Index(p.ID); i >= 0 && t.mesh.hit[i] && p.Live() {
			return
		}
	}
	t.res.Noticed = seconds(time.Since(t.struck))
}

// relieve ends the fault, and remembers who was under it.
func (t *trial) relieve() error {
	t.relieved = t.mesh.suffering()
	return t.mesh.relieve(t.relieved, t.fault)
}

// recovered reports whether the mesh is ready for the next blow: the job has as
// many stewards as before, and the killed nodes are back where the case has
// them start again.
func (t *trial) recovered(ctx context.Context, st node.JobStatus) (bool, error) {
	if !t.replaced(st) {
		return false, nil
	}
	if !t.restart {
		return true, nil
	}
	for _, i := range t.mesh.suffering() {
		m := t.mesh.Members[i]
		select {
		case <-m.Exited():
		default:
			return false, nil
		}
		m.Disconnect()
		if err := t.mesh.Launch(m, ""); err != nil {
			return false, err
		}
		t.mesh.hit[i], t.mesh.back[i] = false, true
	}
	for _, m := range t.mesh.Members {
		if !t.mesh.back[m.Index] || m.Client != nil {
			continue
		}
		var ended *fleet.EndedError
		if err := m.Reach(ctx); errors.As(err, &ended) {
			return false, err
		} else if err != nil {
			return false, nil
		}
	}
	return t.allAlive(ctx), nil
}

// allAlive reports whether the observer believes in every node that is not
// under a fault.
func (t *trial) allAlive(ctx context.Context) bool {
	peers, err := t.observer.Client.Peers(ctx)
	if err != nil {
		return false
	}
	alive := 0
	for _, p := range peers {
		if p.Live() {
			alive++
		}
	}
	return alive >= len(t.mesh.Members)-len(t.mesh.suffering())
}

// comeBack ends the fault, where the case says that it ends, and holds that
// each node that was away learns how the job ended.
func (t *trial) comeBack(ctx context.Context) error {
	if t.heals && !t.struck.IsZero() && t.relieved == nil {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(t.away - time.Since(t.struck)):
		}
		if err := t.relieve(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, rejoinWithin, fmt.Errorf("a node that was away did not learn within %s how the job ended", rejoinWithin))
	defer cancel()
	for _, m := range t.returned() {
		err := fleet.Poll(ctx, func() error {
			st, err := m.Client.JobStatus(ctx, t.job)
			if err == nil && (st.State != t.res.End.State || st.Root != t.res.End.Root) {
				err = fmt.Errorf("node %d says %s with root %s", m.Index, st.State, st.Root)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// returned are the nodes that were away and answer again.
func (t *trial) returned() []*fleet.Member {
	var list []*fleet.Member
	for _, i := range t.relieved {
		list = append(list, t.mesh.Members[i])
	}
	for _, m := range t.mesh.Members {
		if t.mesh.back[m.Index] && m.Client != nil {
			list = append(list, m)
		}
	}
	return list
}
