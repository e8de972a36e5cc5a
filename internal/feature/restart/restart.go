// Package restart lets a node's scripts and replicas outlast its process. Package handover has the format and
// explains the method, and package daemon executes the new program.
//
// The old process calls [Service.Prepare] and [Service.Detach], and then closes its node. The new one passes the state
// to [New], and calls [Service.Adopt] once its node is ready. Neither takes other work meanwhile.
//
// Concurrency: the caller must not let those methods overlap.
package restart

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/feature/commands"
)

const (
	// finishWait is how long other work may take to end by itself, and scripts to become ready.
	finishWait = 5 * time.Second
	// killWait is the time to save the checkpoints and logs of scripts that were killed.
	killWait = 2 * time.Second
	// announceWait bounds the delivery of an announcement, and detachWait the rest of Detach. Together with
	// handover.ChildGrace, they stay below handover.ClaimGrace.
	announceWait = 2 * time.Second
	detachWait   = 10 * time.Second
	// reportWait is how long the coordinators have to acknowledge the last results.
	reportWait = 2 * time.Second
	poll       = 20 * time.Millisecond
)

// Service restarts one node.
type Service struct {
	inherited *handover.State // nil unless an earlier process has started this one
	node      *core.Node
	host      *commands.Host
}

// New returns the Service of a node that has not been created yet. The state may be nil.
func New(inherited *handover.State) *Service { return &Service{inherited: inherited} }

// Link connects a Service to its node through node.Config, without making its methods public.
type Link struct{ service *Service }

// Link returns the value for node.Config.Restart.
func (s *Service) Link() Link { return Link{s} }

// Boot returns the boot ID that the node must have, or 0 for any.
func Boot(l Link) uint64 {
	if l.service == nil || l.service.inherited == nil {
		return 0
	}
	return l.service.inherited.Boot
}

// NewBoot returns a boot ID for the node's next program.
func NewBoot() uint64 { return rand.Uint64() | 1 }

// Attach gives the Service of a link its node, which must not have started. It does nothing for the zero Link.
func Attach(l Link, n *core.Node, host *commands.Host) {
	s := l.service
	if s == nil {
		return
	}
	s.node, s.host = n, host
	if s.inherited == nil {
		return
	}
	s.worker().StartHeld()
	if s.inherited.Until != 0 { // after a fallback, the saved announcement names the boot ID of the program that failed
		n.Mesh.Marks().SetRestart(mark.Restart{Boot: s.inherited.Boot, Until: s.inherited.Until})
	}
}

func (s *Service) worker() engine.Restarts { return s.node.Engine.Restarts() }

// Prepare makes the node take no more work, and ends what cannot be kept if now is set. Those tasks have stopTimeout
// to exit. Prepare calls commit before that, once nothing else is in the way.
// If the result has not begun, or there is an error, the node takes work again.
func (s *Service) Prepare(ctx context.Context, now bool, stopTimeout time.Duration, commit func(context.Context) error) (r api.Restart, err error) {
	defer func() {
		if !r.Began {
			_ = s.worker().Hold(s.node.Group.Context(), false) // fails only if the node is stopping
		}
	}()
	if err := s.worker().Hold(ctx, true); err != nil {
		return r, err
	}
	s.node.Cluster.Discover(ctx) // only their labels tell the releases of the coordinators

	s.await(ctx, finishWait, func(w survey) bool { return len(w.ending) == 0 })
	found, err := s.survey(ctx)
	if err != nil {
		return r, err
	}
	r.Kept = found.describeKept()
	r.Ended = found.ending
	if len(r.Ended) > 0 && !now {
		return r, nil
	}

	if err := commit(ctx); err != nil {
		return r, err
	}
	if err := s.worker().Vacate(ctx, found.keeps); err != nil {
		return r, err
	}
	onlyKeptRun := func(w survey) bool { return len(w.tasks) == len(w.kept) }
	if !s.await(ctx, stopTimeout, onlyKeptRun) {
		s.host.Scripts.KillScripts()
		s.await(ctx, killWait, onlyKeptRun)
	}
	r.Began = ctx.Err() == nil
	return r, ctx.Err()
}

// await waits for a condition on the node's work, and reports whether it holds.
func (s *Service) await(ctx context.Context, limit time.Duration, holds func(survey) bool) bool {
	for deadline := time.Now().Add(limit); ; {
		found, err := s.survey(ctx)
		if err == nil && holds(found) {
			return true
		}
		if time.Now().After(deadline) || !lifetime.Sleep(ctx, poll) {
			return false
		}
	}
}

// Detach announces the restart, and detaches the scripts from this process. It cannot be undone. A script that it
// cannot detach in time ends with the node, and the next process reports that.
func (s *Service) Detach() *handover.State {
	ctx := s.node.Group.Context()
	state := &handover.State{Format: handover.Format, Boot: NewBoot()}
	found, _ := s.survey(ctx) // it is empty if the node is stopping
	if len(found.kept) > 0 {
		state.Until = s.node.Clock.Now().Add(handover.ClaimGrace).Unix()
		s.announce(ctx, mark.Restart{Boot: state.Boot, Until: state.Until})
	}
	for _, run := range found.kept {
		run.Handover.Ask()
	}

	// A script that has ended instead must have its result recorded, or it would run again.
	detaching, cancel := context.WithTimeout(ctx, detachWait)
	defer cancel()
	lifetime.Poll(detaching, poll, func() bool {
		tasks, _, err := s.node.Engine.Backlog(detaching)
		return err != nil || tasks == len(detached(found.kept))
	})
	reporting, cancel := context.WithTimeout(detaching, reportWait)
	defer cancel()
	lifetime.Poll(reporting, poll, func() bool {
		_, messages, err := s.node.Engine.Backlog(reporting)
		return err != nil || messages == 0
	})

	running, _ := s.survey(ctx)
	for _, run := range found.kept {
		if lifetime.IsClosed(run.Handover.Completed()) {
			state.Scripts = append(state.Scripts, scriptOf(run))
		} else if running.has(run) {
			state.Stopped = append(state.Stopped, &handover.Script{Job: run.Job, Task: run.Task, Name: run.Manifest.Name, Since: run.Since.UnixNano()})
		}
	}
	return state
}

func (s *Service) announce(ctx context.Context, r mark.Restart) {
	ctx, cancel := context.WithTimeout(ctx, announceWait)
	defer cancel()
	s.node.Mesh.AnnounceRestart(ctx, r)
}

// detached returns those of some runs that have been handed over.
func detached(runs []engine.LocalRun) []engine.LocalRun {
	return slices.DeleteFunc(slices.Clone(runs), func(r engine.LocalRun) bool { return !lifetime.IsClosed(r.Handover.Completed()) })
}

// scriptOf adds the worker's part to the description of a detached run.
func scriptOf(run engine.LocalRun) *handover.Script {
	s := &run.Handover.Next
	s.Job, s.Task, s.Name = run.Job, run.Task, run.Manifest.Name
	s.Inputs = run.Inputs
	s.Turn = run.Turn
	s.Since = run.Since.UnixNano()
	s.Memory = run.Memory
	s.GPUs = run.GPUs
	s.Yielded = run.Yielded
	return s
}
