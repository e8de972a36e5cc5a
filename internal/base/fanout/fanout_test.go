package fanout

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestEachKeepsItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int64
		proceed, items, got := make(chan struct{}), []int{1, 2, 3, 4, 5}, make([]int, 5)
		go func() {
			synctest.Wait()
			if n := started.Load(); n != 3 {
				t.Errorf("%d calls run at once, want 3", n)
			}
			close(proceed)
		}()
		Each(3, items, func(i, item int) {
			started.Add(1)
			<-proceed
			got[i] = item
		})
		if !slices.Equal(got, items) {
			t.Errorf("got %v, want %v", got, items)
		}
	})
}

func TestMapStopsAtTheFirstError(t *testing.T) {
	broken := errors.New("broken")
	_, err := Map(t.Context(), 2, []string{"waits", "fails", "skipped"}, func(ctx context.Context, item string) (int, error) {
		switch item {
		case "fails":
			return 0, broken
		case "skipped":
			t.Error("a call began after the failure")
		}
		<-ctx.Done()
		return 0, ctx.Err()
	})
	if err != broken {
		t.Errorf("got %v, want %v", err, broken)
	}
	got, err := Map(t.Context(), 2, []string{"a", "bcd", ""}, func(_ context.Context, s string) (int, error) { return len(s), nil })
	if err != nil || !slices.Equal(got, []int{1, 3, 0}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestDoFailsOnlyIfACallDoes(t *testing.T) {
	broken := errors.New("broken")
	err := Do(t.Context(), 2, []error{nil, broken}, func(ctx context.Context, err error) error {
		if err == nil {
			<-ctx.Done()
			return ctx.Err()
		}
		return err
	})
	if err != broken {
		t.Errorf("got %v, want %v", err, broken)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	var sum atomic.Int64
	err = Do(canceled, 2, []int64{1, 2, 4}, func(_ context.Context, n int64) error {
		sum.Add(n)
		return nil
	})
	if err != nil || sum.Load() != 7 {
		t.Errorf("with a canceled context: the sum is %d, %v; want 7", sum.Load(), err)
	}
}
