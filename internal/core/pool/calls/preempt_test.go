package calls

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestEachCallPreemptsOneScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls, ordinary = 2, 3
		m := newMesh(8, func(p *fakeProgram, call string) (string, error) {
			p.sleep(time.Minute)
			return call + "!", nil
		})
		for i, h := range m.hosts {
			<-h.slots
			h.preemptible = i >= ordinary
		}
		s, replies := open(t, m, Options{})
		callAll(t, s, calls)
		<-s.Ended()
		replies.wantAll(t, calls)

		synctest.Wait()
		stopped := 0
		for _, h := range m.hosts[ordinary:] {
			if !h.preemptible {
				stopped++
			}
		}
		if stopped != calls {
			t.Errorf("%d scripts were stopped for %d calls", stopped, calls)
		}
	})
}
