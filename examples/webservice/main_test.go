//go:build e2e

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node/lite"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func TestDeliveryOutlivesItsServer(t *testing.T) {
	s := (&webhook{answer: func(http.ResponseWriter, *http.Request, int) { time.Sleep(time.Second) }}).service()
	simulate(t, s, func(t *testing.T, mesh *testnet.Net) {
		delivery := client{t, s, mesh.Node(0)}.post("/events/16", "paid")
		mesh.PowerOff(0)
		survivor := client{t, s, mesh.Node(1)}
		waitFor(t, "the key", func() bool { // the first request after the failure may time out
			return survivor.send("POST", "/events/16", "paid").Code == http.StatusAccepted
		})
		if again := survivor.post("/events/16", "paid"); again != delivery {
			t.Errorf("one key has the deliveries %s and %s", delivery, again)
		}
		survivor.await(http.StatusOK, delivery)
	})
}

func TestDeliveryOutlastsAnOutage(t *testing.T) {
	hook := &webhook{answer: func(w http.ResponseWriter, _ *http.Request, earlier int) {
		switch earlier {
		case 0:
			w.WriteHeader(http.StatusBadGateway)
		case 1, 2: // three failures would use up the default of Tries
			w.Header().Set("Retry-After", "5")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}}
	s := hook.service()
	simulate(t, s, func(t *testing.T, mesh *testnet.Net) {
		first, second := client{t, s, mesh.Node(0)}, client{t, s, mesh.Node(1)}
		delivery := first.post("/events/17", "paid")
		second.expect(http.StatusConflict, "POST", delivery+"/retry", "")
		second.await(http.StatusOK, delivery)

		requests := hook.received()
		if len(requests) != 4 {
			t.Fatalf("the webhook received %v, want 4 requests", requests)
		}
		for i, want := range []time.Duration{time.Minute, 5 * time.Second, 5 * time.Second} {
			if delay := requests[i+1].at.Sub(requests[i].at); delay < want || delay > 2*want {
				t.Errorf("the delay after attempt %d is %v, want %v", i+1, delay, want)
			}
		}
		for _, r := range requests {
			if r.body != "paid" || r.key != path.Base(delivery) {
				t.Errorf("the webhook received %+v for %s", r, delivery)
			}
		}
	})
}

func TestFailuresAreListedAndRetried(t *testing.T) {
	hook := &webhook{answer: func(w http.ResponseWriter, _ *http.Request, earlier int) {
		if earlier == 0 {
			w.WriteHeader(http.StatusForbidden)
		}
	}}
	s := hook.service()
	simulate(t, s, func(t *testing.T, mesh *testnet.Net) {
		first, second := client{t, s, mesh.Node(0)}, client{t, s, mesh.Node(1)}
		delivery := first.post("/events/18", "refunded")
		second.await(http.StatusUnprocessableEntity, delivery)
		failed := second.failures()
		if len(failed) != 1 {
			t.Fatalf("the failures are %+v, want one", failed)
		}
		if f := failed[0]; f.Key != "18" || f.Item.Body != "refunded" || f.Attempts != 1 || !strings.Contains(f.Error, "403") {
			t.Errorf("the failure is %+v", f)
		}

		var scraped string
		for i := range mesh.Len() {
			scraped += client{t, s, mesh.Node(i)}.expect(http.StatusOK, "GET", "/metrics", "")
		}
		if want := `meshnode_call_failures_total{function="deliver@1"} 1`; !strings.Contains(scraped, want) {
			t.Errorf("no node has the metric %s:\n%s", want, scraped)
		}

		retry := "/deliveries/" + failed[0].ID + "/retry"
		retried := first.post(retry, "")
		if again := second.post(retry, ""); again != retried {
			t.Errorf("one failure has the retries %s and %s", retried, again)
		}
		second.await(http.StatusOK, retried)
		if failed := first.failures(); len(failed) > 0 {
			t.Errorf("the failures after the retry are %+v", failed)
		}

		first.expect(http.StatusNotFound, "GET", "/deliveries/"+protocol.JobID([]byte("no job")).String(), "")
		first.expect(http.StatusBadRequest, "GET", "/deliveries/nonsense", "")
		first.expect(http.StatusBadRequest, "POST", "/events/19", strings.Repeat("x", maxEvent+1))
	})
}

func TestAllNodesAgreeOnOneDigestForEachPeriod(t *testing.T) {
	const period = 8 * time.Second
	hook := &webhook{}
	s := hook.service()
	simulate(t, s, func(t *testing.T, mesh *testnet.Net) {
		ctx, cancel := context.WithCancel(t.Context())
		var schedulers sync.WaitGroup
		defer schedulers.Wait()
		defer cancel()
		start := time.Now().UTC().Truncate(period)
		for i := range mesh.Len() {
			schedulers.Go(func() { s.scheduleDigests(ctx, mesh.Node(i), period) })
		}

		waitFor(t, "three digests", func() bool { return len(hook.received()) >= 3 })
		for i, r := range hook.received() {
			due := start.Add(time.Duration(i+1) * period)
			want := fmt.Sprintf("failed deliveries at %s: 0", due.Format(time.RFC3339))
			if r.body != want || r.at.Before(due) {
				t.Errorf("digest %d is %q at %v, want %q", i, r.body, r.at, want)
			}
		}
	})
}

func TestStatusOf(t *testing.T) {
	for err, want := range map[error]int{
		api.ErrUnknownJob:  http.StatusNotFound,
		api.ErrUnreachable: http.StatusServiceUnavailable,
		api.ErrNotFound:    http.StatusInternalServerError,
		errors.Join(api.ErrUnknownJob, api.ErrUnreachable): http.StatusServiceUnavailable,
	} {
		if got := statusOf(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("statusOf(%v) = %d, want %d", err, got, want)
		}
	}
}

func startOnLoopback(t *testing.T, s *service, dir, token string) *lite.Node {
	t.Helper()
	n, err := s.start(lite.Config{Dir: dir, Join: token, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, NoCrashOutput: true})
	check(t, err)
	t.Cleanup(func() { _ = n.Close() })
	return n
}

func TestMinorityIsUnavailable(t *testing.T) {
	s := new(webhook).service()
	first := startOnLoopback(t, s, t.TempDir(), "")
	token, err := first.Invite(api.InviteOptions{})
	check(t, err)
	second := startOnLoopback(t, s, t.TempDir(), token)
	waitFor(t, "the second node", func() bool { return len(first.Peers()) == 2 })
	c := client{t, s, first}
	c.await(http.StatusOK, c.post("/events/20", "paid"))

	check(t, second.Close())
	waitFor(t, "a refusal", func() bool {
		w := c.send("POST", "/events/21", "paid")
		if w.Code == http.StatusAccepted {
			t.Fatal("one node of two has accepted an event")
		}
		return w.Code == http.StatusServiceUnavailable
	})
}

func TestSignalStopsHTTPAndThenFinishesTheCalls(t *testing.T) {
	var interrupted atomic.Bool
	release := make(chan struct{})
	hook := &webhook{answer: func(_ http.ResponseWriter, r *http.Request, _ int) {
		select {
		case <-release:
		case <-r.Context().Done():
			interrupted.Store(true)
		}
	}}
	s, dir := hook.service(), t.TempDir()
	n := startOnLoopback(t, s, dir, "")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	served := make(chan error, 1)
	go func() { served <- s.serve(n, listener) }()
	isServing := func() bool {
		response, err := http.Get("http://" + listener.Addr().String() + "/failures")
		return err == nil && response.Body.Close() == nil
	}
	attempts := func() int { // a digest may be due during the test
		return len(slices.DeleteFunc(hook.received(), func(r request) bool { return r.body != "paid" }))
	}

	waitFor(t, "the server", isServing)
	delivery := client{t, s, n}.post("/events/22", "paid")
	waitFor(t, "the attempt", func() bool { return attempts() > 0 })
	self, err := os.FindProcess(os.Getpid())
	check(t, err)
	check(t, self.Signal(syscall.SIGTERM))
	waitFor(t, "the server to stop", func() bool { return !isServing() })
	select {
	case <-n.Ended():
		t.Error("the node has stopped during a call")
	case <-time.After(200 * time.Millisecond):
	}
	close(release)
	check(t, <-served)

	restarted := startOnLoopback(t, s, dir, "")
	client{t, s, restarted}.await(http.StatusOK, delivery)
	if interrupted.Load() || attempts() != 1 {
		t.Errorf("the stop interrupted the delivery; the webhook received %v", hook.received())
	}
}
