package checkpoint

import (
	"context"
	"errors"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/protocol"
)

var errOtherRanks = errors.New("the other ranks have not been quiet at the same time")

// Part is the task.Checkpointer of one of several ranks. It reports the state of the rank's files to a Gathering,
// and stores them on its own node when that asks. Only the first rank's part includes outputs.
type Part struct {
	*saver
	rank      int
	report    func(Report) // nil until Connect
	gathering *Gathering   // only the first rank has it
	requests  chan uint64

	announced Report
	requested uint64       // the change of the staged snapshot
	last      protocol.CID // the file set of saved; zero while that is what was restored
	// guards protect the last two file sets, because the first rank's node may still be fetching the older one.
	guards []func()
}

func newPart(v *saver, rank int) *Part {
	p := &Part{saver: v, rank: rank, requests: make(chan uint64, 1)}
	v.deliver = p.keep
	v.isPart = true
	return p
}

// Connect makes the part send its reports, the first of them at once. It must precede the start of any rank's
// script. The caller must call Release when the attempt is over.
func (p *Part) Connect(report func(Report)) {
	p.report = report
	p.announce(partBusy)
}

// Ask requests the state with the given Report.Change. It never blocks, and may be called from any goroutine.
func (p *Part) Ask(change uint64) {
	select {
	case p.requests <- change:
	default: // a Gathering waits for the answer before it asks again
	}
}

// Release lets the node collect the part's file sets. It may be called twice.
func (p *Part) Release() {
	for _, release := range p.guards {
		release()
	}
	p.guards = nil
}

// Watch implements task.Checkpointer.
func (p *Part) Watch(ctx context.Context, start workspace.ScriptStart) {
	switch {
	case p.report == nil:
		p.warnOfWrites(ctx, start)
		return
	case p.rank == 0:
		defer p.startDefending(ctx)()
	default:
		start.Returns = nil
		start.WorkDir = "" // a restart warns of all that this rank has written
	}
	p.watch(ctx, start, func(observed error) (bool, error) { return p.step(ctx, observed) })
}

// step announces what has just been observed, and works on a request.
func (p *Part) step(ctx context.Context, observed error) (committed bool, err error) {
	quiet := observed == nil && p.isQuiet()
	if quiet {
		p.announce(partQuiet)
	} else {
		p.announce(partBusy)
	}

	switch {
	case p.staged != nil:
		committed, err = p.advance(ctx)
		if p.staged == nil && !committed {
			p.refuse()
		}
	case len(p.requests) > 0:
		err = p.serve(ctx, <-p.requests)
	case quiet && p.pending != nil:
		err = errOtherRanks
	}
	if committed {
		p.report(Report{Kind: partStored, Change: p.requested, Part: p.last})
	}
	return committed, err
}

// isQuiet reports whether the observed state is stored, or could be now.
func (p *Part) isQuiet() bool {
	c := p.pending
	if c == nil {
		return true
	}
	hasSeveralWriters := p.rank > 0 || p.gathering.isShared()
	if hasSeveralWriters && time.Since(c.at) < quietFiles {
		return false
	}
	return p.mayStage(c, time.Now())
}

// serve answers a request, or stages the snapshot that will.
func (p *Part) serve(ctx context.Context, change uint64) error {
	err := p.observe(ctx, p.dir.Flush) // the agreement needs an observation that follows the request
	if err != nil || p.changes != change || !p.isQuiet() {
		p.refuse()
		return err
	}
	if p.pending == nil && p.rank > 0 {
		p.report(Report{Kind: partStored, Change: change, Part: p.last})
		return nil
	}

	if p.pending == nil { // the outputs must keep up with the other ranks' progress
		if p.pending, err = p.capture(ctx, p.dir.Flush, p.seen, false); err != nil {
			p.refuse()
			return err
		}
	}
	p.requested = change
	if err = p.stage(ctx); err != nil {
		p.refuse()
	}
	return err
}

// refuse answers a request. No other follows until the part is quiet again.
func (p *Part) refuse() {
	p.announce(partBusy)
	p.report(Report{Kind: partRefused})
}

func (p *Part) announce(kind reportKind) {
	if r := (Report{Kind: kind, Change: p.changes}); r != p.announced {
		p.announced = r
		p.report(r)
	}
}

// keep is the part's saver.deliver.
func (p *Part) keep(_ context.Context, root protocol.CID) error {
	p.last = root
	p.guards = append(p.guards, p.cfg.Store.Guard([]protocol.CID{root}))
	if len(p.guards) > 2 {
		p.guards[0]()
		p.guards = p.guards[1:]
	}
	return nil
}

// Finish implements task.Checkpointer. It also stores the part of a rank that has succeeded, because others may fail.
func (p *Part) Finish(ctx context.Context, terminated bool, exit workspace.ScriptExit) {
	if p.dir == nil {
		return
	}
	if terminated && p.staged != nil && p.commit(ctx) == nil { // its round counts even if the last state does not
		p.report(Report{Kind: partStored, Change: p.requested, Part: p.last})
	}
	if p.saveLast(ctx, terminated, exit) {
		p.report(Report{Kind: partFinal, Change: p.changes, Part: p.last})
	} else {
		p.report(Report{Kind: partLost, Change: p.changes})
	}
}

// Withdraw implements task.Checkpointer.
func (p *Part) Withdraw(ctx context.Context) {
	if p.gathering != nil {
		p.gathering.Stop()
		p.saver.Withdraw(ctx)
	}
}

// Close implements task.Checkpointer.
func (p *Part) Close() {
	if p.gathering != nil {
		p.gathering.Stop()
		p.Release()
	}
	p.saver.Close()
}
