package pool

import (
	"context"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/scope"
)

// Result is the future value of an asynchronous call.
type Result[T any] struct {
	done  chan struct{}
	once  sync.Once
	value T
	err   error
}

func newResult[T any]() *Result[T] { return &Result[T]{done: make(chan struct{})} }

// end completes the result. Only the first call has an effect.
func (r *Result[T]) end(err error) {
	r.once.Do(func() {
		r.err = err
		close(r.done)
	})
}

// Done returns a channel that is closed when the value or error is available.
func (r *Result[T]) Done() <-chan struct{} { return r.done }

// Get waits for the value until ctx ends. If ctx belongs to a function that is running in a slot,
// the slot is released while Get waits.
func (r *Result[T]) Get(ctx context.Context) (T, error) {
	var none T
	select {
	case <-r.done:
	default:
		resume := scope.Lend(ctx)
		defer resume()
		if !lifetime.Await(ctx, r.done) {
			return none, context.Cause(ctx)
		}
	}
	if r.err != nil {
		return none, r.err
	}
	return r.value, nil
}
