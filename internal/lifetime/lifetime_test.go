package lifetime

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/disk"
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
