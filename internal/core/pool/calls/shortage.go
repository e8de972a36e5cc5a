package calls

import (
	"time"

	"github.com/meshnode/meshnode/scheduler"
)

// shortage tracks a session's requests for more nodes; see Options.Extend. Session.mu guards it.
type shortage struct {
	since       time.Time // when calls began to wait, or the last request
	isAsking    bool
	hasExtended bool // the session's places are outdated
}

// extend asks for more nodes if calls have waited for long, and would wait much longer. The caller must hold s.mu.
func (s *Session) extend(now time.Time) {
	short, waiting := &s.shortage, s.queue.calls.Len()
	if s.o.Extend == nil || short.isAsking {
		return
	}
	if waiting == 0 || short.since.IsZero() {
		short.since = now
	}
	if now.Sub(short.since) < scheduler.SpillAfter {
		return
	}

	short.since = now
	slots := scheduler.SlotsToBorrow(waiting, s.capacity(), s.avgDuration)
	if slots == 0 {
		return
	}
	short.isAsking = true
	s.wg.Go(func() {
		s.o.Extend(s.ctx, slots)
		s.mu.Lock()
		defer s.mu.Unlock()
		short.isAsking = false
		short.hasExtended = true
	})
}
