package pull

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestLockIsAwaitedWhileItsHolderProgresses(t *testing.T) {
	const pulling = 3 * stallTimeout
	for _, c := range []struct {
		name string
		then func(holder *layerLock, cancel func())
		want error
		took time.Duration
	}{
		{"it finishes", func(holder *layerLock, _ func()) { holder.release() }, nil, pulling},
		{"it is stopped", func(*layerLock, func()) {}, errStalled, pulling + stallTimeout},
		{"the waiter is interrupted", func(_ *layerLock, cancel func()) { cancel() }, context.Canceled, pulling},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "images", "a.layer")
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var holder, waiter layerLock
				if err := holder.acquire(ctx, path, func() { t.Error("it waits for a free lock") }); err != nil {
					t.Fatal(err)
				}
				defer holder.release()
				go func() {
					for range pulling / beatEvery {
						time.Sleep(beatEvery)
						holder.beat()
					}
					c.then(&holder, cancel)
				}()
				began, said := time.Now(), false
				err := waiter.acquire(ctx, path, func() { said = true })
				defer waiter.release()
				if took := time.Since(began); !errors.Is(err, c.want) || !said || (took-c.took).Abs() > beatEvery {
					t.Errorf("got %v after %v, announced: %v; want %v after %v", err, took, said, c.want, c.took)
				}
			})
		})
	}
}
