package pulllock

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestLockIsAwaitedWhileItsHolderProgresses(t *testing.T) {
	const pulling = 3 * StallTimeout
	for _, c := range []struct {
		name string
		then func(holder *Lock, cancel func())
		want error
		took time.Duration
	}{
		{"it finishes", func(holder *Lock, _ func()) { holder.Release() }, nil, pulling},
		{"it is stopped", func(*Lock, func()) {}, ErrStalled, pulling + StallTimeout},
		{"the waiter is interrupted", func(_ *Lock, cancel func()) { cancel() }, context.Canceled, pulling},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "images", "a.layer")
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var holder, waiter Lock
				if err := holder.Acquire(ctx, path, func() { t.Error("it waits for a free lock") }); err != nil {
					t.Fatal(err)
				}
				defer holder.Release()
				go func() {
					for range pulling / beatEvery {
						time.Sleep(beatEvery)
						holder.Beat()
					}
					c.then(&holder, cancel)
				}()
				began, said := time.Now(), false
				err := waiter.Acquire(ctx, path, func() { said = true })
				defer waiter.Release()
				if took := time.Since(began); !errors.Is(err, c.want) || !said || (took-c.took).Abs() > beatEvery {
					t.Errorf("got %v after %v, announced: %v; want %v after %v", err, took, said, c.want, c.took)
				}
			})
		})
	}
}
