// Package fanout calls a function for each item of a list, with a limit on the concurrent calls.
//
// Each function returns once all of its calls have. A limit of len(items) starts them all at once.
package fanout

import (
	"context"
	"sync"
	"sync/atomic"
)

// Each calls do with each item and its index.
func Each[T any](limit int, items []T, do func(i int, item T)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(limit, len(items)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(items); i = int(next.Add(1)) - 1 {
				do(i, items[i])
			}
		})
	}
	workers.Wait()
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
