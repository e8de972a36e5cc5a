package engine

import (
	"context"
	"time"
)

// StartPaused sets whether the worker is paused from the beginning. It must be called before Run.
func (e *Engine) StartPaused(paused bool) {
	if paused {
		e.loop.worker.Pause() // an empty worker has no effects
	}
}

// SetPaused pauses or resumes the worker; see scheduler.Worker.Pause.
func (e *Engine) SetPaused(ctx context.Context, paused bool) error {
	return e.do(ctx, func(now time.Time) {
		e.loop.refresh(now)
		if paused {
			e.loop.perform(now, e.loop.worker.Pause())
		} else {
			e.loop.perform(now, e.loop.worker.Resume(now))
		}
	})
}
