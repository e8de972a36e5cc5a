package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// sends reports whether a message of type M is among the effects.
func sends[M protocol.Message](effects []Effect) bool {
	return slices.ContainsFunc(effects, func(e Effect) bool {
		send, is := e.(Send)
		_, of := send.Message.(M)
		return is && of
	})
}

func TestCoordinatorSyncsAfterSuspend(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(8, 0, false))
	s.Begin(now)
	woke := now.Add(time.Minute)
	s.Woke(woke)
	asked := false
	for now = woke; ; now = now.Add(25 * time.Millisecond) {
		out := s.Tick(now)
		if sends[*protocol.Offer](out) {
			break
		}
		if now.Sub(woke) > time.Minute {
			t.Fatal("it never offers again")
		}
		asked = asked || sends[*protocol.Announce](out)
	}
	if after := now.Sub(woke); !asked || after < protocol.RankWait+s.plan.traits.Timeouts.Takeover {
		t.Errorf("it offers %s after it woke; it has asked the others before: %t", after, asked)
	}
}

func TestLoneCoordinatorContinuesAfterSuspend(t *testing.T) {
	s, now := aloneCoordinator(1, simManifest(8, 0, false))
	s.Begin(now)
	now = now.Add(time.Minute)
	s.Woke(now)
	if s.Tick(now); !s.Acting() {
		t.Error("the coordinator waits although it is the only one")
	}
}
