package task

import (
	"context"
	"errors"
	"time"
)

// DelayedError is an error of a function that says when to make the next attempt.
type DelayedError struct {
	Delay time.Duration // positive
	Err   error
}

func (e *DelayedError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *DelayedError) Unwrap() error { return e.Err }

// advice is what the error of an attempt says about the next one.
type advice struct {
	isPermanent bool
	delay       time.Duration // 0 if it names none
}

// Advise records the error with which the function that received ctx fails its attempt, which may be ErrPermanent or a
// DelayedError. It does nothing outside a task, or once the task has timed out.
func Advise(ctx context.Context, err error) {
	v := Of(ctx)
	if v == nil || v.t == nil || ctx.Err() != nil {
		return
	}
	a := &advice{isPermanent: errors.Is(err, ErrPermanent)}
	if delayed, ok := errors.AsType[*DelayedError](err); ok {
		a.delay = delayed.Delay
	}
	v.t.advice.Store(a)
}

func (t *running) advised() advice {
	if a := t.advice.Load(); a != nil {
		return *a
	}
	return advice{}
}
