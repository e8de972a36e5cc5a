package view

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// ErrGone is the cause of a context from While that ended because the member is suspected, dead or
// has left.
var ErrGone = errors.New("the member no longer answers")

// Gone reports whether p is in the view and not alive.
func (v *View) Gone(p peer.ID) bool {
	state, _ := v.State(p)
	return state != "" && state != StateAlive
}

// While returns a child of ctx that is canceled with the cause ErrGone once gone returns true. It
// calls gone after every change of the view. The caller must call the cancel function.
func (v *View) While(ctx context.Context, gone func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // exits when ctx is done
		for {
			changed := v.Change()
			if gone() {
				cancel(ErrGone)
				return
			}
			if !lifetime.Await(ctx, changed) {
				return
			}
		}
	}()
	return ctx, func() { cancel(context.Canceled) }
}
