package rpc

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestCallsLastWhileBlocksArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		last := time.Now().Add(5 * time.Hour)
		w := New(Config{Progress: func() time.Time { return time.Now().Add(min(0, time.Until(last))) }})
		stalled := make(chan time.Time)
		defer w.onStall(func() { stalled <- time.Now() })()
		if after := (<-stalled).Sub(last); after != stallTimeout {
			t.Errorf("the call ended %s after the last block, want %s", after, stallTimeout)
		}
	})
}

// TestStuckHandlerIsRefused has a handler ignore its context, as one does that waits for a disk.
func TestStuckHandlerIsRefused(t *testing.T) {
	a, b := twoHosts(t)
	from, to := New(Config{Host: a}), New(Config{Host: b})
	defer from.Close()
	defer to.Close()
	stuck := make(chan struct{})
	defer close(stuck)
	Handle(to, protocol.HoldCall, func(context.Context, peer.ID, *protocol.Hold) (*protocol.PlainAnswer, error) {
		<-stuck
		return nil, nil
	})
	to.stall = time.Millisecond
	to.Start()
	_, err := Ask(t.Context(), from, b.ID(), protocol.HoldCall, &protocol.Hold{}, testTimeout)
	if _, refused := errors.AsType[RemoteError](err); !refused {
		t.Errorf("the call ended with %v, want a refusal", err)
	}
}

// TestAnyBytesAreHeartbeats watches a node that answers no ping.
func TestAnyBytesAreHeartbeats(t *testing.T) {
	a, b := twoHosts(t)
	w := New(Config{Host: a, HeardFrom: func(peer.ID) time.Time { return time.Now() }})
	defer w.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var alive atomic.Bool
	w.heartbeats(ctx, b.ID(), func() { alive.Store(true); cancel() })
	if pings := w.Sent()[protocol.HeldCall.Name]; !alive.Load() || pings > 0 {
		t.Errorf("alive is %v after %d pings", alive.Load(), pings)
	}
}
