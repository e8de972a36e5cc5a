package calls

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestSuspicionOnlyHedges checks that a call moves only if another node can take it.
func TestSuspicionOnlyHedges(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		hosts   int
		moves   bool
	}{
		"a pool with room elsewhere": {Options{Once: true, Workers: 1}, 2, true},
		"a pool without":             {Options{Once: true}, 1, false},
		"a process":                  {Options{Once: true, Now: true}, 2, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMesh(c.hosts, taking(time.Second))
			m.hosts[0].program = taking(time.Minute)
			s, h := open(t, m, c.options)
			began := time.Now()
			callAll(t, s, 1)
			time.Sleep(time.Second)
			m.suspect(0, true)
			back := time.AfterFunc(45*time.Second, func() { m.suspect(0, false) })
			defer back.Stop()
			<-s.Ended()
			h.wantAll(t, 1)
			if took := time.Since(began); (took < 3*time.Second) != c.moves || m.hosts[0].dialed != 1 {
				t.Errorf("%s: the call took %v, and the suspected node started %d workers", name, took, m.hosts[0].dialed)
			}
		})
	}
}
