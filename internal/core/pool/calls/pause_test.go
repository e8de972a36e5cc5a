package calls

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestPausesLoseNoCall interrupts a long call more often than lost nodes may, on the only node.
func TestPausesLoseNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		m := newMesh(1, func(p *fakeProgram, call string) (string, error) {
			running.Add(1)
			defer running.Add(-1)
			p.sleep(2 * time.Minute)
			return call + "!", nil
		})
		s, h := open(t, m, Options{Once: true})
		callAll(t, s, 2)
		for range maxLostNodes + 1 {
			time.Sleep(time.Minute)
			m.setPaused(0, true)
			time.Sleep(pauseGrace + time.Second)
			if running.Load() != 0 {
				t.Error("a call is still running on the paused node")
			}
			if _, err := Open(t.Context(), Options{}, m, h); !errors.Is(err, ErrNoNodes) || !strings.Contains(err.Error(), "paused") {
				t.Errorf("opening another session: %v", err)
			}
			time.Sleep(2 * noNodeTimeout)
			m.setPaused(0, false)
		}
		<-s.Ended()
		h.wantAll(t, 2)
	})
}

func TestShortCallsFinishBeforePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		m := newMesh(2, func(p *fakeProgram, call string) (string, error) {
			started.Add(1)
			p.sleep(time.Second)
			return call + "!", nil
		})
		s, h := open(t, m, Options{Once: true})
		callAll(t, s, 20)
		time.Sleep(1500 * time.Millisecond)
		m.setPaused(0, true)
		<-s.Ended()
		h.wantAll(t, 20)
		if started.Load() != 20 || m.hosts[0].answered != 2 {
			t.Errorf("%d calls started, and the paused node answered %d; want 20 and 2", started.Load(), m.hosts[0].answered)
		}
	})
}
