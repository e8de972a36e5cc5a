package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/meshnode/meshnode/scheduler"
)

var errBusy = errors.New("too many callers are waiting for a slot of this node")

// Slot is a claim on one of the worker's slots by a program that answers calls. It implements
// calls.Slot.
type Slot struct {
	loop      *loop
	id        uint64
	caller    scheduler.Caller
	immediate bool // the slot is granted even if all are busy
	waits     int  // the program's own sessions that await replies; owned by the loop
}

// NewSlot returns a slot that has not been requested yet.
func (e *Engine) NewSlot(caller scheduler.Caller, immediate bool) *Slot {
	caller.Account = e.Cluster.People().Account(caller.Peer)
	caller.IsLocal = caller.Peer == e.id
	return &Slot{loop: e.loop, id: rand.Uint64(), caller: caller, immediate: immediate}
}

// ID returns the slot's random identifier.
func (s *Slot) ID() uint64 { return s.id }

// Ask implements calls.Slot.
func (s *Slot) Ask() (<-chan struct{}, error) {
	return s.ask(errBusy, func(w *scheduler.Worker, now time.Time) ([]scheduler.Effect, bool) {
		if s.immediate {
			return w.TakeSlot(now, s.id, s.caller)
		}
		return w.AskSlot(now, s.id, s.caller)
	})
}

// ask makes a request for the slot or its lease, and returns refused unless the worker accepts it.
func (s *Slot) ask(refused error, request func(*scheduler.Worker, time.Time) ([]scheduler.Effect, bool)) (<-chan struct{}, error) {
	l, granted, err := s.loop, make(chan struct{}), refused
	if !l.Do(l.Group.Context(), func(now time.Time) {
		effects, accepted := request(l.worker, now)
		if accepted {
			l.granted[s.id], err = granted, nil
		}
		l.perform(now, effects)
	}) {
		return nil, context.Canceled
	}
	return granted, err
}

// Wanted implements calls.Slot.
func (s *Slot) Wanted() (wanted bool) {
	s.loop.Do(s.loop.Group.Context(), func(now time.Time) { wanted = !s.immediate && s.loop.worker.SlotWanted(now, s.id) })
	return wanted
}

// Urge implements calls.Slot.
func (s *Slot) Urge(urged bool) (canPreempt bool) {
	s.loop.Do(s.loop.Group.Context(), func(time.Time) { canPreempt = s.loop.worker.Urge(s.id, urged) })
	return canPreempt
}

// Give implements calls.Slot.
func (s *Slot) Give() { s.give((*scheduler.Worker).GiveSlot) }

// give releases the slot or its lease, or withdraws the request.
func (s *Slot) give(release func(*scheduler.Worker, time.Time, uint64) []scheduler.Effect) {
	l := s.loop
	l.Post(l.Group.Context(), func(now time.Time) {
		delete(l.granted, s.id)
		l.perform(now, release(l.worker, now, s.id))
	})
}

// Lend records that the program has started or stopped waiting for calls of its own. Others may use
// the slot while it waits.
func (s *Slot) Lend(waiting bool) {
	l := s.loop
	l.Post(l.Group.Context(), func(now time.Time) {
		if waiting {
			s.waits++
		} else {
			s.waits--
		}
		l.perform(now, l.worker.LendSlot(now, s.id, s.waits > 0))
	})
}
