package lifetime

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

func TestWaitIncludesGoroutinesStartedAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := NewGroup(), time.Now()
		g.Run(func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			g.Go(func() { time.Sleep(time.Second) })
		})
		g.Stop()
		g.Wait()
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("Wait returned after %v, want 2s", took)
		}
	})
}

func TestEnterFailsAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := NewGroup(), time.Now()
		leave, ok := g.Enter()
		if !ok || g.Err() != nil {
			t.Fatalf("before Stop: entered=%v, %v", ok, g.Err())
		}
		time.AfterFunc(time.Second, leave)
		g.Stop()
		if _, ok := g.Enter(); ok || !errors.Is(g.Err(), disk.ErrClosed) {
			t.Errorf("after Stop: entered=%v, %v", ok, g.Err())
		}
		g.Wait()
		if took := time.Since(began); took != time.Second {
			t.Errorf("Wait returned after %v, want 1s", took)
		}
	})
}

func TestWaitsEndWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ch := make(chan struct{}, 1)
		Signal(ch)
		Signal(ch) // must not block
		if !Sleep(ctx, time.Second) || !Await(ctx, ch) {
			t.Error("a wait failed before the deadline")
		}
		if Await(ctx, ch) || Sleep(ctx, time.Second) {
			t.Error("a wait succeeded after the deadline")
		}
	})
}

// TestPacing gives each wait a context that ends after 10.5 seconds.
func TestPacing(t *testing.T) {
	const limit = 10500 * time.Millisecond
	poll := func(calls int) func(context.Context) bool {
		return func(ctx context.Context) bool {
			return Poll(ctx, time.Second, func() bool { calls--; return calls == 0 })
		}
	}
	rest := func(d time.Duration, woken bool) func(context.Context) bool {
		return func(ctx context.Context) bool {
			wake := make(chan struct{}, 1)
			if woken {
				Signal(wake)
			}
			return Rest(ctx, d, wake)
		}
	}
	for name, c := range map[string]struct {
		wait func(context.Context) bool
		want bool
		took time.Duration
	}{
		"Poll, done at once": {poll(1), true, 0},
		"Poll, done later":   {poll(4), true, 3 * time.Second},
		"Poll, canceled":     {poll(100), false, limit},
		"Rest, elapsed":      {rest(time.Second, false), true, time.Second},
		"Rest, woken":        {rest(time.Second, true), true, 0},
		"Rest, canceled":     {rest(time.Hour, false), false, limit},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			began := time.Now()
			if got := c.wait(ctx); got != c.want || time.Since(began) != c.took {
				t.Errorf("%s: got %t after %v, want %t after %v", name, got, time.Since(began), c.want, c.took)
			}
		})
	}
}

func TestWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ch := make(chan struct{})
		time.AfterFunc(3*time.Second, func() { close(ch) })
		if Within(2*time.Second, ch) {
			t.Error("Within reported an open channel as ready")
		}
		if !Within(2*time.Second, ch) {
			t.Error("Within missed that the channel was closed")
		}
	})
}
