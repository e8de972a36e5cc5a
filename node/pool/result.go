package pool

import (
	"context"
	"sync"

	"github.com/meshnode/meshnode/internal/job/calls"
)

// Result is a value that may yet come.
type Result[T any] struct {
	done  chan struct{}
	once  sync.Once
	value T
	err   error
}

func newResult[T any]() *Result[T] { return &Result[T]{done: make(chan struct{})} }

// end makes the result known; the first end counts.
func (r *Result[T]) end(err error) {
	r.once.Do(func() {
		r.err = err
		close(r.done)
	})
}

// Done is closed when the value is there, or the error.
func (r *Result[T]) Done() <-chan struct{} { return r.done }

// Get waits for the value until ctx ends. Called by a function that itself runs in a slot
// of a node, with that function's context, it lends the slot to others meanwhile.
func (r *Result[T]) Get(ctx context.Context) (T, error) {
	var none T
	select {
	case <-r.done:
	default:
		resume := calls.Lend(ctx)
		defer resume()
		select {
		case <-r.done:
		case <-ctx.Done():
			return none, context.Cause(ctx)
		}
	}
	if r.err != nil {
		return none, r.err
	}
	return r.value, nil
}
