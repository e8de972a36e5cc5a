package service

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// What a fakeReplica does instead of answering with a status.
const (
	refuses = 0
	hangs   = 1
)

// fakeReplica is a supervised replica in virtual time.
type fakeReplica struct {
	*Run
	answer      atomic.Int32
	connections atomic.Int32
	sent        atomic.Int64
	begun       atomic.Int64 // answers
	verdict     chan string
	notes       chan string
}

func withReplica(t *testing.T, spec protocol.Service, f func(t *testing.T, r *fakeReplica)) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakeReplica{verdict: make(chan string, 1), notes: make(chan string, 100)}
		host := &Host{Connections: func(protocol.CID, protocol.Key) int { return int(r.connections.Load()) }}
		host.Sent = func(protocol.CID, protocol.Key) (int64, int64) { return r.sent.Load(), r.begun.Load() }
		r.Run = host.Add(protocol.JobID(nil), &protocol.Manifest{Service: spec}, protocol.Key{Index: 2})
		go func() { r.verdict <- r.Supervise(t.Context(), func(protocol.ReplicaState) {}) }()
		r.begin(script{dial: r.dial, note: func(text string) { r.notes <- text }})
		f(t, r)
	})
}

func (r *fakeReplica) dial(context.Context) (net.Conn, error) {
	answer := r.answer.Load()
	if answer == refuses {
		return nil, ErrNotListening
	}
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		in := bufio.NewReader(server)
		switch q, err := http.ReadRequest(in); {
		case err != nil || q.RequestURI != r.spec.Ready:
		case answer == hangs:
			_, _ = in.ReadByte() // until the check gives up
		default:
			fmt.Fprintf(server, "HTTP/1.0 %d Fine\r\n\r\nbody", answer)
		}
	}()
	return client, nil
}

// expect lets time pass, and checks the state that balancers then see. The empty one means that the replica is gone.
func (r *fakeReplica) expect(t *testing.T, after time.Duration, want protocol.ReplicaState) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got protocol.ReplicaState
	for _, replica := range r.host.replicasOf(r.key.job) {
		got = replica.State
	}
	if got != want {
		t.Fatalf("after %v, the replica is %q instead of %q", after, got, want)
	}
}

func (r *fakeReplica) expectVerdict(t *testing.T, want string) {
	t.Helper()
	if got := <-r.verdict; !strings.HasSuffix(got, want) || (got == "") != (want == "") {
		t.Errorf("the verdict is %q instead of %q", got, want)
	}
}

func TestSlowReplicaGetsReadyAndHangs(t *testing.T) {
	withReplica(t, protocol.Service{Ready: "/health?deep=1"}, func(t *testing.T, r *fakeReplica) {
		r.expect(t, 5*time.Minute, protocol.ReplicaStarting)
		r.answer.Store(http.StatusServiceUnavailable)
		r.expect(t, 5*time.Minute, protocol.ReplicaStarting)
		r.answer.Store(http.StatusOK)
		r.expect(t, time.Second, protocol.ReplicaReady)
		r.begun.Add(1) // its last answer
		r.answer.Store(hangs)
		r.expect(t, 2500*time.Millisecond, protocol.ReplicaLate)
		r.answer.Store(http.StatusNoContent)
		r.expect(t, 11*time.Second, protocol.ReplicaReady)
		r.answer.Store(hangs)
		r.expect(t, 29*time.Second, protocol.ReplicaLate)
		r.expect(t, 5*time.Second, "")
		r.expectVerdict(t, "it has failed its checks for 30s: no answer within 10s")
	})
}

func TestBusyReplicaIsHealthyWhileItAnswers(t *testing.T) {
	withReplica(t, protocol.Service{Ready: "/"}, func(t *testing.T, r *fakeReplica) {
		wantCoarse := func(want protocol.ReplicaState) {
			if a, _ := r.host.Serve(t.Context(), "", &ReplicasRequest{Job: r.key.job}); a.Replicas[0].State != want {
				t.Fatalf("an older balancer sees %v instead of %s", a.Replicas, want)
			}
		}
		r.answer.Store(http.StatusOK)
		r.expect(t, time.Second, protocol.ReplicaReady)
		r.answer.Store(hangs)
		r.expect(t, 5*time.Second, protocol.ReplicaLate)
		for range 20 {
			r.begun.Add(1)
			r.expect(t, 2*time.Second, protocol.ReplicaBusy)
			wantCoarse(protocol.ReplicaReady)
			r.expect(t, 25*time.Second, protocol.ReplicaLate)
			wantCoarse(protocol.ReplicaUnready)
		}
		r.expect(t, 15*time.Second, "")
		r.expectVerdict(t, "no answer within 10s")
	})
}

func TestAStreamPostponesARestartOnlyWhileSteady(t *testing.T) {
	for gap, survives := range map[time.Duration]time.Duration{
		time.Second: 10 * time.Minute, 6 * time.Second: 10 * time.Minute, 15 * time.Second: 15 * time.Second,
	} {
		withReplica(t, protocol.Service{Ready: "/"}, func(t *testing.T, r *fakeReplica) {
			for range 2 { // a check that passes renews the allowance
				r.answer.Store(http.StatusOK)
				r.expect(t, 11*time.Second, protocol.ReplicaReady)
				r.answer.Store(hangs)
				r.expect(t, 3*time.Second, protocol.ReplicaLate)
				for range survives / gap {
					r.sent.Add(1)
					r.expect(t, gap, protocol.ReplicaLate)
				}
			}
			for range 45 * time.Second / gap {
				r.sent.Add(1)
				time.Sleep(gap)
			}
			r.expect(t, 0, "")
			r.expectVerdict(t, "no answer within 10s")
		})
	}
}

func TestTrafficExcusesNoError(t *testing.T) {
	withReplica(t, protocol.Service{Ready: "/"}, func(t *testing.T, r *fakeReplica) {
		r.answer.Store(http.StatusOK)
		r.expect(t, time.Second, protocol.ReplicaReady)
		r.answer.Store(http.StatusServiceUnavailable)
		for range 29 {
			r.begun.Add(1)
			r.expect(t, time.Second, protocol.ReplicaUnready)
		}
		r.expect(t, 3*time.Second, "")
		r.expectVerdict(t, "the status 503")
	})
}

func TestReplicaNeverGetsReady(t *testing.T) {
	withReplica(t, protocol.Service{Ready: "/", Startup: time.Minute}, func(t *testing.T, r *fakeReplica) {
		r.answer.Store(http.StatusNotFound)
		r.expect(t, 59*time.Second, protocol.ReplicaStarting)
		r.expectVerdict(t, "it was not ready within 1m0s: GET / returned the status 404")
	})
}

func TestStartingReplicaSaysWhyItIsNotReady(t *testing.T) {
	withReplica(t, protocol.Service{Ready: "/"}, func(t *testing.T, r *fakeReplica) {
		for _, step := range []struct {
			answer int32
			lasts  time.Duration
			note   string
		}{
			{refuses, noteGap - time.Second, ""},
			{refuses, 30 * time.Second, "does not listen on $PORT"},
			{http.StatusNotFound, 30 * time.Second, "GET / returned the status 404"},
			{http.StatusNotFound, noteAgain, "GET / returned the status 404"},
			{http.StatusOK, time.Minute, "is ready"},
		} {
			r.answer.Store(step.answer)
			time.Sleep(step.lasts)
			synctest.Wait()
			var got string
			if len(r.notes) > 0 {
				got = <-r.notes
			}
			matches := strings.Contains(got, step.note) && (got == "") == (step.note == "")
			if !matches || len(r.notes) > 0 {
				t.Fatalf("%+v: got the note %q and %d more", step, got, len(r.notes))
			}
		}
	})
}

func TestStopWaitsForConnections(t *testing.T) {
	for name, c := range map[string]struct{ closedAfter, stoppedAfter time.Duration }{
		"idle": {0, drainNotice}, "busy": {10 * time.Second, 10 * time.Second}, "endless": {time.Hour, drainNotice + drainTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			withReplica(t, protocol.Service{}, func(t *testing.T, r *fakeReplica) {
				r.answer.Store(hangs) // only the port counts
				r.expect(t, time.Second, protocol.ReplicaReady)
				r.connections.Store(1)
				defer time.AfterFunc(c.closedAfter, func() { r.connections.Store(0) }).Stop()
				r.Stop()
				r.expect(t, c.stoppedAfter-drainPoll, protocol.ReplicaDraining)
				r.expect(t, 2*drainPoll, "")
				r.expectVerdict(t, "")
			})
		})
	}
}

func TestServeReturnsAtAChange(t *testing.T) {
	withReplica(t, protocol.Service{}, func(t *testing.T, r *fakeReplica) {
		q := &ReplicasRequest{Job: r.key.job, Wait: true, Known: r.host.replicasOf(r.key.job)}
		began := time.Now()
		if a, _ := r.host.Serve(t.Context(), "", q); len(a.Replicas) != 1 || time.Since(began) != Patience {
			t.Errorf("without a change, it returned %v after %v", a.Replicas, time.Since(began))
		}
		time.AfterFunc(Patience/2, r.Stop)
		began = time.Now()
		if _, _ = r.host.Serve(t.Context(), "", q); time.Since(began) != Patience/2 {
			t.Errorf("it returned after %v", time.Since(began))
		}
		r.expect(t, 0, "") // a replica that was never ready has no requests
	})
}

func TestValidPath(t *testing.T) {
	for path, want := range map[string]bool{
		"/": true, "/v1/models?a=b": true, "/a%20b": true,
		"": false, "health": false, "/a b": false, "/?a b": false, "/a\r\n": false, "/%zz": false, "http://localhost/": false,
	} {
		if ValidPath(path) != want {
			t.Errorf("ValidPath(%q) is %v", path, !want)
		}
	}
}
