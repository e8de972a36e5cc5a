package calls

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// setSlots gives each node that many slots.
func (m *fakeMesh) setSlots(slots int) {
	for _, h := range m.hosts {
		h.slots = make(chan struct{}, slots)
		for range slots {
			h.slots <- struct{}{}
		}
	}
}

// crash kills the node of a worker, and restarts it a second later.
func (m *fakeMesh) crash(p *fakeProgram) {
	i := slices.Index(m.hosts, p.h)
	m.kill(i)
	time.AfterFunc(time.Second, func() { m.revive(i) })
}

// TestLostNodesAreNotCrashes ends the runs of one call in turn: with a crash of its worker (c), the
// death of its node (k), or its node's silence (s). The run after those succeeds.
func TestLostNodesAreNotCrashes(t *testing.T) {
	for _, c := range []struct {
		runs    string
		givenUp bool
	}{
		{"kkkk", false},
		{"ssss", false},
		{"ckckkk", false},
		{"ccc", true},
		{"ckckc", true},
		{"kkkkk", true},
		{"ksksk", true},
	} {
		t.Run(c.runs, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var started atomic.Int32
				var m *fakeMesh
				m = newMesh(maxLostNodes+1, func(p *fakeProgram, call string) (string, error) {
					run := int(started.Add(1)) - 1
					if run >= len(c.runs) {
						return call + "!", nil
					}
					switch node := slices.Index(m.hosts, p.h); c.runs[run] {
					case 'c':
						return "", &EndedError{Text: "killed", Status: 1}
					case 'k':
						m.kill(node)
					case 's':
						m.suspect(node, true)
					}
					<-p.ctx.Done()
					return "", p.ctx.Err()
				})
				s, h := open(t, m, Options{Once: true})
				callAll(t, s, 1)
				<-s.Ended()
				if c.givenUp {
					h.wantAll(t, 1, 0)
				} else {
					h.wantAll(t, 1)
				}
			})
		})
	}
}

// TestCallThatCrashesNodes checks that such a call is given up, and that the calls which keep sharing
// its node are not.
func TestCallThatCrashesNodes(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, slots, calls int
		takes               time.Duration
	}{
		"one node that restarts": {1, 4, 4, 4 * time.Second},
		"several nodes":          {3, 4, 12, 4 * time.Second},
		"pipelined calls":        {1, 1, 50, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var crashes atomic.Int32
				var m *fakeMesh
				m = newMesh(c.nodes, func(p *fakeProgram, call string) (string, error) {
					if call == "3" {
						p.sleep(c.takes / 2)
						if err := p.ctx.Err(); err != nil { // it was moved to another worker of the dying node
							return "", err
						}
						crashes.Add(1)
						m.crash(p)
					}
					p.sleep(c.takes)
					return call + "!", nil
				})
				m.setSlots(c.slots)
				s, h := open(t, m, Options{Once: true})
				callAll(t, s, c.calls)
				<-s.Ended()
				h.wantAll(t, c.calls, 3)
				if crashes.Load() != maxLostNodes || h.lost[3].Status != nil {
					t.Errorf("the call crashed %d nodes, and was given up with %+v", crashes.Load(), h.lost[3])
				}
			})
		})
	}
}

// TestOneOutageCountsOnce breaks the streams of a node one at a time, so that a call visits all its workers.
func TestOneOutageCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots = maxLostNodes + 1
		m := newMesh(1, taking(time.Second))
		m.setSlots(slots)
		s, h := open(t, m, Options{Once: true})
		for i := range uint64(slots) { // these calls start a worker in each slot
			if err := s.Call(slots+i, nil); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Second)

		callAll(t, s, 1)
		for range slots {
			synctest.Wait()
			s.mu.Lock()
			if c := s.calls[0]; c != nil {
				c.workers[0].stop()
			}
			s.mu.Unlock()
		}
		<-s.Ended()
		h.wantAll(t, 1)
	})
}

// TestIsolatedCallsDelayNoOthers checks that other calls pass an isolated call that waits for a node.
func TestIsolatedCallsDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, func(p *fakeProgram, call string) (string, error) {
			if call != "2" {
				p.sleep(10 * time.Second)
			}
			return call + "!", nil
		})
		m.setSlots(2)
		s, h := open(t, m, Options{Once: true})
		callAll(t, s, 3)
		for range isolateAfter {
			time.Sleep(2 * time.Second)
			m.kill(0)
			time.Sleep(time.Second)
			m.revive(0)
		}

		time.Sleep(2 * time.Second)
		synctest.Wait()
		h.mu.Lock()
		if len(h.replies[2]) != 1 {
			t.Error("the short call is still waiting")
		}
		h.mu.Unlock()
		<-s.Ended()
		h.wantAll(t, 3)
	})
}
