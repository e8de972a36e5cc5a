// Package fanout calls a function for each item of a list, with a limit on the concurrent calls.
//
// Each function returns once all of its calls have. A limit of len(items) starts them all at once.
package fanout

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// Each calls do with each item and its index.
func Each[T any](limit int, items []T, do func(i int, item T)) {
	_ = run(context.Background(), limit, len(items), func(_ context.Context, i int) error {
		do(i, items[i])
		return nil
	})
}

// Do calls do with each item. The first error cancels the other calls and is returned. Unlike Map, Do
// leaves the end of ctx to the calls, so it succeeds if they all do.
func Do[T any](ctx context.Context, limit int, items []T, do func(context.Context, T) error) error {
	return run(ctx, limit, len(items), func(ctx context.Context, i int) error { return do(ctx, items[i]) })
}

// run calls do with the numbers below n. It reuses its goroutines, because growing a new stack for each
// call costs as much as a signature.
func run(ctx context.Context, limit, n int, do func(context.Context, int) error) error {
	if n == 1 {
		return do(ctx, 0)
	}
	group, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range min(limit, n) {
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := do(ctx, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// Map returns the result of do for each item. The first error, or the end of ctx, cancels the other
// calls and is returned.
func Map[T, R any](ctx context.Context, limit int, items []T, do func(context.Context, T) (R, error)) ([]R, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	results := make([]R, len(items))
	Each(limit, items, func(i int, item T) {
		if ctx.Err() != nil {
			return
		}
		var err error
		if results[i], err = do(ctx, item); err != nil {
			cancel(err) // only the first cause is kept
		}
	})
	return results, context.Cause(ctx)
}
