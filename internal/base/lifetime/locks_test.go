package lifetime

import (
	"context"
	"errors"
	"testing"
)

func TestLocksAdmitOneHolderOfAName(t *testing.T) {
	var l Locks[string]
	name := "a"
	release, err := l.Hold(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := l.Hold(ctx, name); !errors.Is(err, context.Canceled) {
		t.Errorf("a second one: %v", err)
	}
	other, err := l.Hold(ctx, "b")
	if err != nil {
		t.Errorf("another name: %v", err)
	} else {
		other()
	}
	got := make(chan struct{})
	go func() {
		if release, err := l.Hold(t.Context(), name); err == nil {
			release()
		}
		close(got)
	}()
	release()
	<-got
	if len(l.held) > 0 {
		t.Errorf("%d names are still held", len(l.held))
	}
}
