package balance

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/protocol"
)

func TestRequestsGoToTheBestState(t *testing.T) {
	for states, served := range map[string]string{
		"late busy ready":       "2222",
		"late busy busy":        "1212",
		"late late late":        "0120",
		"unready late draining": "1111",
	} {
		withService(t, 3, numbered, func(t *testing.T, s *fakeService) {
			for i, state := range strings.Fields(states) {
				s.set(i, protocol.ReplicaState(state))
			}
			want(t, s.get("/")+s.get("/")+s.get("/")+s.get("/"), served)
		})
	}
}

func TestABlockedDialIsGivenUp(t *testing.T) {
	for _, state := range []protocol.ReplicaState{protocol.ReplicaLate, protocol.ReplicaUnready, service.Unreachable} {
		withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
			s.servers[0].unreachable = true
			answer := s.start("POST", "/", "")
			s.set(0, state)
			want(t, <-answer, "200 1")
		})
	}
}

func TestTheEarlierAnswerWins(t *testing.T) {
	const crashes = 0
	type reply struct{ seconds, status int }
	for name, c := range map[string]struct {
		replies [2]reply
		want    string
		runs    int32
	}{
		"first":          {[2]reply{{8, 200}, {9, 200}}, "200 0", 2},
		"hedge":          {[2]reply{{9, 200}, {8, 404}}, "404 1", 2},
		"first fails":    {[2]reply{{1, crashes}, {9, 200}}, "200 1", 2},
		"hedge fails":    {[2]reply{{9, 200}, {1, crashes}}, "200 0", 2},
		"hedge declined": {[2]reply{{9, 200}, {1, 503}}, "200 0", 2},
		"both fail":      {[2]reply{{1, crashes}, {2, crashes}}, "200 2", 3},
	} {
		var runs atomic.Int32
		scripted := func(replica int, w http.ResponseWriter, r *http.Request) {
			runs.Add(1)
			if replica < len(c.replies) {
				reply := c.replies[replica]
				lifetime.Sleep(r.Context(), time.Duration(reply.seconds)*time.Second)
				if reply.status == crashes {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(reply.status)
			}
			fmt.Fprint(w, replica)
		}
		t.Run(name, func(t *testing.T) {
			withService(t, 3, scripted, func(t *testing.T, s *fakeService) {
				answer := s.start("GET", "/", "")
				s.set(0, protocol.ReplicaLate)
				s.set(1, protocol.ReplicaLate)
				want(t, <-answer, c.want)
				if runs.Load() != c.runs {
					t.Errorf("it ran %d times, want %d", runs.Load(), c.runs)
				}
				s.wantNothingOpen()
			})
		})
	}
}

// wantNothingOpen checks that no lease, hedge or connection has leaked.
func (s *fakeService) wantNothingOpen() {
	s.t.Helper()
	time.Sleep(2 * maxIdleTime)
	s.wantDemand(0)
	roster := &s.pool.entries[fakeJob].roster
	for i, r := range roster.replicas {
		if _, conns := s.servers[i].count(); conns != 0 || r.open != 0 || roster.hedges != 0 {
			s.t.Errorf("replica %d has %d connections and %d leases, with %d hedges", i, conns, r.open, roster.hedges)
		}
	}
}

func TestHedgesHaveABudget(t *testing.T) {
	slow := func(replica int, w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Second)
		numbered(replica, w, r)
	}
	for requests, budget := range map[int]int{10: minHedges, 200: 10} {
		withService(t, 2, slow, func(t *testing.T, s *fakeService) {
			wantHedges := func(first, second protocol.ReplicaState, want int) {
				s.set(1, second)
				s.set(0, first)
				if made, _ := s.servers[1].count(); made != want {
					t.Errorf("%d of %d requests were hedged from a %s replica to a %s one", made, requests, first, second)
				}
			}
			s.set(1, protocol.ReplicaStarting)
			var answers []<-chan string
			for range requests {
				answers = append(answers, s.start("GET", "/stuck", ""))
			}
			wantHedges(protocol.ReplicaBusy, protocol.ReplicaReady, 0)
			wantHedges(protocol.ReplicaLate, protocol.ReplicaBusy, 0)
			wantHedges(protocol.ReplicaLate, protocol.ReplicaReady, budget)
			for _, answer := range answers { // each gets its turn
				want(t, <-answer, "200 1")
			}
			s.wantNothingOpen()
		})
	}
}

func TestBothReplicasLearnThatTheClientHasGone(t *testing.T) {
	endless := func(_ int, _ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
	withService(t, 2, endless, func(t *testing.T, s *fakeService) {
		conn := s.connect("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		s.wantDemand(1)
		s.set(0, protocol.ReplicaLate)
		_ = conn.Close()
		s.wantNothingOpen()
	})
}

func TestARequestLeavesAReplicaThatHasGone(t *testing.T) {
	withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		answer := s.start("GET", "/stuck", "")
		s.change(func(v *api.ServiceView) { v.Replicas = v.Replicas[1:] })
		want(t, <-answer, "200 1")
	})
}
