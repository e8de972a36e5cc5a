package calls

import (
	"testing"
	"testing/synctest"
)

// TestPreemptedWorkersReserveMore needs more restarts than the deaths that a call may cause.
func TestPreemptedWorkersReserveMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, func(p *fakeProgram, call string) (string, error) {
			if p.memory <= maxDeaths {
				return "", &EndedError{Text: "out of memory", Status: -9, Preempted: true, Memory: p.memory + 1}
			}
			return call + "!", nil
		})
		s, h := open(t, m, Options{})
		callAll(t, s, 2)
		<-s.Ended()
		h.wantAll(t, 2)
	})
}
