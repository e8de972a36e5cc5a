//go:build e2e

package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

// webhook is an HTTP transport that records its requests, and needs no network.
type webhook struct {
	answer func(w http.ResponseWriter, r *http.Request, earlier int) // nil accepts everything

	mu       sync.Mutex
	requests []request
}

type request struct {
	body, key string
	at        time.Time
}

func (h *webhook) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	earlier := len(h.requests)
	h.requests = append(h.requests, request{string(body), r.Header.Get("Idempotency-Key"), time.Now()})
	h.mu.Unlock()

	w := httptest.NewRecorder()
	if h.answer != nil {
		h.answer(w, r, earlier)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (h *webhook) received() []request {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.requests)
}

func (h *webhook) service() *service {
	return newService("http://webhook.invalid/", &http.Client{Transport: h})
}

// simulate runs a test on three lite nodes, in virtual time.
func simulate(t *testing.T, s *service, test func(*testing.T, *testnet.Net)) {
	cfg := testnet.Config{Nodes: 3, Lite: map[int]bool{0: true, 1: true, 2: true}, Funcs: call.Funcs(s.deliver, s.digest)}
	testnet.Simulate(t, cfg, test)
}

// client sends requests to the routes of one node.
type client struct {
	t *testing.T
	s *service
	n call.Host
}

func (c client) send(method, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	c.s.routes(c.n).ServeHTTP(w, httptest.NewRequestWithContext(c.t.Context(), method, target, strings.NewReader(body)))
	return w
}

// expect checks the status of a response, and returns its body.
func (c client) expect(status int, method, target, body string) string {
	c.t.Helper()
	w := c.send(method, target, body)
	if w.Code != status {
		c.t.Fatalf("%s %s: status %d, want %d: %s", method, target, w.Code, status, w.Body)
	}
	return strings.TrimSpace(w.Body.String())
}

// post returns the path of the delivery that a request has made.
func (c client) post(target, body string) string {
	c.t.Helper()
	return decode[map[string]string](c.t, c.expect(http.StatusAccepted, "POST", target, body))["path"]
}

// await waits for a delivery to end, and checks its status.
func (c client) await(status int, delivery string) {
	c.t.Helper()
	waitFor(c.t, "the delivery to end", func() bool { return c.send("GET", delivery, "").Code != http.StatusAccepted })
	c.expect(status, "GET", delivery, "")
}

func (c client) failures() []call.Info[Event] {
	c.t.Helper()
	return decode[[]call.Info[Event]](c.t, c.expect(http.StatusOK, "GET", "/failures", ""))
}

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	check(t, json.Unmarshal([]byte(text), &v))
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func waitFor(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for delay := time.Millisecond; !holds(); delay = min(2*delay, time.Second) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(delay)
	}
}
