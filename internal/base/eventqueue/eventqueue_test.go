package eventqueue

import (
	"context"
	"testing"
	"time"
)

func TestEachPeerHasItsOwnQuota(t *testing.T) {
	l := New()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	handled := 0
	handle := func(time.Time) { handled++ }
	for i := range MaxPeerEvents {
		if !l.PostFrom(t.Context(), "flooder", handle) {
			t.Fatalf("message %d was not queued", i)
		}
	}
	if l.PostFrom(canceled, "flooder", handle) {
		t.Fatal("a message beyond the quota was queued")
	}
	if !l.PostFrom(t.Context(), "other", handle) {
		t.Fatal("another peer's message was not queued")
	}
	for len(l.events) > 0 {
		(<-l.events)(time.Time{})
	}
	if handled != MaxPeerEvents+1 || !l.PostFrom(t.Context(), "flooder", handle) {
		t.Fatalf("handled %d messages, want %d and a free quota", handled, MaxPeerEvents+1)
	}
}
