package calls

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsAreSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(3, after(10*time.Millisecond))
		s, h := open(t, m, Options{})
		const calls = 300
		callAll(t, s, calls)
		<-s.Ended()
		h.wantAll(t, calls)
		if !errors.Is(s.Err(), ErrEnded) || m.busy {
			t.Errorf("it ended with %v, busy %v", s.Err(), m.busy)
		}
		for _, host := range m.hosts {
			if host.answered < calls/6 {
				t.Errorf("%s answered %d of %d calls", host.id, host.answered, calls)
			}
		}
	})
}

// TestOneCallNeedsOneProgram checks that no worker is started without work for it.
func TestOneCallNeedsOneProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(5, after(time.Millisecond))
		s, h := open(t, m, Options{})
		for i := range uint64(20) {
			if err := s.Call(i, []byte("x")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		synctest.Wait()
		if len(h.replies) != 20 || m.hosts[0].dialed != 1 || m.hosts[1].dialed > 0 {
			t.Errorf("%d replies, by %d and %d programs", len(h.replies), m.hosts[0].dialed, m.hosts[1].dialed)
		}
	})
}

// TestNodesDie kills and revives nodes during a session, and checks that each call is answered
// once.
func TestNodesDie(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			m := newMesh(4, after(time.Duration(1+rng.IntN(30))*time.Millisecond))
			s, h := open(t, m, Options{Once: rng.IntN(2) == 0})
			const calls = 400
			go func() {
				for range 6 {
					time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
					i := rng.IntN(len(m.hosts))
					m.kill(i)
					time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
					m.revive(i)
				}
			}()
			callAll(t, s, calls)
			<-s.Ended()
			h.wantAll(t, calls)
			time.Sleep(10 * time.Second) // lets the goroutine above finish
		})
	}
}

func TestCallThatKillsWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(3, func(p *fakeProgram, call string) (string, error) {
			p.sleep(time.Millisecond)
			if call == "7" {
				return "", &EndedError{Text: "killed", Log: []byte("last words")}
			}
			return call + "!", nil
		})
		s, h := open(t, m, Options{Once: true})
		callAll(t, s, 50)
		<-s.Ended()
		h.wantAll(t, 50, 7)
		if l := h.lost[7]; l.Text != "killed" || string(l.Log) != "last words" || l.Node == "" {
			t.Errorf("it was given up with %+v", l)
		}
	})
}

// TestWorkersDecline checks that a call survives more declining workers than crashing ones, and that their
// nodes get no further workers.
func TestWorkersDecline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(maxDeaths+2, func(*fakeProgram, string) (string, error) {
			return "", &EndedError{Text: "a package is missing", Status: statusUnavailable}
		})
		unfit := m.hosts[:maxDeaths+1]
		m.hosts[len(unfit)].program = after(time.Millisecond)
		s, h := open(t, m, Options{Once: true, Workers: 1})
		callAll(t, s, 10)
		<-s.Ended()
		h.wantAll(t, 10)
		for _, host := range unfit {
			if host.dialed != 1 {
				t.Errorf("%s started %d workers, want 1", host.id, host.dialed)
			}
		}
	})
}

// TestWorkersFailToStart checks that calls go to nodes where workers start, and that the session ends with
// the reasons if they start nowhere.
func TestWorkersFailToStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(2, after(time.Millisecond))
		m.hosts[0].start = func() error { return &EndedError{Text: "no python3 here"} }
		s, h := open(t, m, Options{})
		callAll(t, s, 10)
		<-s.Ended()
		h.wantAll(t, 10)

		m.hosts[1].start = func() error { return &RefusedError{"not for you"} }
		s, _ = open(t, m, Options{})
		callAll(t, s, 10)
		<-s.Ended()
		if err := s.Err(); !errors.Is(err, ErrNoNodes) || !strings.Contains(err.Error(), "no python3 here") || !strings.Contains(err.Error(), "not for you") {
			t.Errorf("it ended with %v", err)
		}
	})
}

func TestAllNodesLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, after(time.Second))
		s, _ := open(t, m, Options{})
		callAll(t, s, 10)
		time.Sleep(time.Second)
		m.kill(0)
		<-s.Ended()
		if !errors.Is(s.Err(), ErrNoNodes) {
			t.Errorf("it ended with %v", s.Err())
		}
	})
}

// TestBusyNode checks that calls do not wait for one node's slot while another node has a free one.
func TestBusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(2, after(time.Millisecond))
		<-m.hosts[0].slots // a long task occupies the slot
		s, h := open(t, m, Options{Once: true})
		callAll(t, s, 20)
		<-s.Ended()
		h.wantAll(t, 20)
		if m.hosts[1].answered != 20 {
			t.Errorf("the idle node answered %d calls", m.hosts[1].answered)
		}
		m.hosts[0].slots <- struct{}{}
	})
}

// TestRecallFromStuckWorker checks that calls pipelined behind a long one move to other workers.
func TestRecallFromStuckWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var long atomic.Int32
		m := newMesh(2, func(p *fakeProgram, call string) (string, error) {
			if call == "300" {
				long.Add(1)
				p.sleep(time.Hour)
			}
			p.sleep(100 * time.Microsecond)
			return call + "!", nil
		})
		s, h := open(t, m, Options{Once: true})
		began := time.Now()
		callAll(t, s, 600)
		for {
			h.mu.Lock()
			n := len(h.replies)
			h.mu.Unlock()
			if n == 599 {
				break
			}
			time.Sleep(time.Millisecond)
			if time.Since(began) > time.Minute {
				t.Fatalf("after a minute %d calls are answered", n)
			}
		}
		<-s.Ended()
		h.wantAll(t, 600)
		if long.Load() != 1 {
			t.Errorf("the long call began %d times", long.Load())
		}
	})
}

// TestCallsThatWaitForEachOther checks that calls which meet at a barrier all start, even if fast
// calls have taught the session to pipeline them to a single worker.
func TestCallsThatWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fast, parties = 5, 3
		var arrived atomic.Int32
		release := make(chan struct{})
		m := newMesh(parties, func(p *fakeProgram, call string) (string, error) {
			if call == "fast" {
				p.sleep(10 * time.Microsecond)
				return "", nil
			}
			if arrived.Add(1) == parties {
				close(release)
			}
			select {
			case <-release:
			case <-p.ctx.Done():
			}
			return "", nil
		})
		s, _ := open(t, m, Options{Once: true})
		for i := range uint64(fast + parties) {
			body := "barrier"
			if i < fast {
				body = "fast"
			}
			if err := s.Call(i, []byte(body)); err != nil {
				t.Fatal(err)
			}
			if i < fast {
				time.Sleep(time.Millisecond)
			}
		}
		s.Finish()
		select {
		case <-s.Ended():
		case <-time.After(time.Minute):
			t.Errorf("only %d of %d calls started", arrived.Load(), parties)
		}
	})
}

// TestStragglers checks that a call that is slow on one node also starts on another, unless Once is
// set.
func TestStragglers(t *testing.T) {
	for _, once := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newMesh(2, nil)
			for i, h := range m.hosts {
				h.program = func(p *fakeProgram, call string) (string, error) {
					if i == 0 {
						p.sleep(time.Minute)
					}
					p.sleep(time.Millisecond)
					return call + "!", nil
				}
			}
			began := time.Now()
			s, h := open(t, m, Options{Once: once})
			callAll(t, s, 20)
			<-s.Ended()
			h.wantAll(t, 20)
			if took := time.Since(began); took > 10*time.Second != once {
				t.Errorf("once %v: it took %v", once, took)
			}
		})
	}
}

// TestSessionsShareSlot checks that two sessions share a single slot.
func TestSessionsShareSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, after(10*time.Millisecond))
		m.hosts[0].wanted = true
		s, h := open(t, m, Options{Once: true})
		s2, h2 := open(t, m, Options{Once: true})
		callAll(t, s, 500)
		time.Sleep(100 * time.Millisecond)
		callAll(t, s2, 5)
		<-s2.Ended()
		h2.wantAll(t, 5)
		if h.mu.Lock(); len(h.replies) > 250 {
			t.Errorf("the second waited for %d calls of the first", len(h.replies))
		}
		h.mu.Unlock()
		<-s.Ended()
		h.wantAll(t, 500)
	})
}

func TestForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, after(10*time.Millisecond))
		s, h := open(t, m, Options{})
		for i := range uint64(10) {
			if err := s.Call(i, []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		for i := range uint64(9) {
			s.Forget(i + 1)
		}
		s.Finish()
		<-s.Ended()
		if len(h.replies) > 1 || len(h.replies[0]) != 1 || m.hosts[0].answered > 2 {
			t.Errorf("replies %v, %d calls begun", h.replies, m.hosts[0].answered)
		}
	})
}

// TestCloseStopsWorkers checks that closing a session stops its workers.
func TestCloseStopsWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(2, func(p *fakeProgram, _ string) (string, error) {
			<-p.ctx.Done()
			return "", p.ctx.Err()
		})
		s, h := open(t, m, Options{})
		for i := range uint64(10) {
			if err := s.Call(i, []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		s.Close()
		if err := s.Call(11, nil); !errors.Is(err, ErrEnded) {
			t.Errorf("a call of a session that is over: %v", err)
		}
		if len(h.replies)+len(h.lost) > 0 {
			t.Errorf("it still reported %v, %v", h.replies, h.lost)
		}
		synctest.Wait()
		for _, host := range m.hosts {
			if len(host.slots) != 1 {
				t.Errorf("%s has a slot taken", host.id)
			}
		}
	})
}

// TestBackpressure checks that Call blocks while the queue is too large.
func TestBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, after(10*time.Millisecond))
		s, h := open(t, m, Options{})
		s.maxQueued = 1 << 20
		large := make([]byte, s.maxQueued/4)
		for i := range uint64(12) {
			if err := s.Call(i, large); err != nil {
				t.Fatal(err)
			}
			s.mu.Lock()
			if s.queue.bytes > 2*s.maxQueued {
				t.Errorf("%d bytes wait", s.queue.bytes)
			}
			s.mu.Unlock()
		}
		s.Finish()
		<-s.Ended()
		if len(h.replies) != 12 {
			t.Errorf("%d replies", len(h.replies))
		}
	})
}
