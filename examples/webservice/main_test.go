//go:build e2e

package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

func TestReportOutlivesItsServer(t *testing.T) {
	testnet.Simulate(t, testnet.Config{Nodes: 3, Funcs: call.Funcs(analyze)}, func(t *testing.T, net *testnet.Net) {
		ask := func(server int, method, path, body string, want int) string {
			t.Helper()
			w := httptest.NewRecorder()
			routes(net.Node(server)).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body)))
			if w.Code != want {
				t.Fatalf("%s %s: status %d: %s", method, path, w.Code, w.Body)
			}
			return strings.TrimSpace(w.Body.String())
		}

		path := ask(0, "POST", "/reports/17", "many machines one mesh", http.StatusAccepted)
		net.PowerOff(0)
		if again := ask(1, "POST", "/reports/17", "many machines one mesh", http.StatusAccepted); again != path {
			t.Errorf("one order has the reports %s and %s", path, again)
		}
		if got := ask(2, "GET", path, "", http.StatusOK); got != "4 words" {
			t.Errorf("the report is %q", got)
		}

		empty := ask(1, "POST", "/reports/18", "", http.StatusAccepted)
		if got := ask(2, "GET", empty, "", http.StatusUnprocessableEntity); !strings.HasSuffix(got, "the text is empty") {
			t.Errorf("the error is %q", got)
		}
		ask(2, "GET", "/reports/nonsense", "", http.StatusBadRequest)
	})
}
