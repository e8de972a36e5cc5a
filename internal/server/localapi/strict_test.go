package localapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// recordingNode accepts every request for its routes, and records the methods of all requests.
type recordingNode struct {
	patterns []string
	methods  []string
}

func (n *recordingNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n.methods = append(n.methods, r.Method)
	mux := http.NewServeMux()
	for _, pattern := range n.patterns {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) })
	}
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestUnsupportedReleaseGetsNoRequest(t *testing.T) {
	n := &recordingNode{patterns: []string{route.Cancel.Route.Pattern, route.Restore.Route.Pattern}}
	c := newClient("/home", n)
	if err := c.Cancel(t.Context(), localtest.Job()); !errors.Is(err, route.ErrOldNode) {
		t.Errorf("got %v, want %v", err, route.ErrOldNode)
	}
	equal(t, "requests", n.methods, []string{"HEAD"})

	// After an upgrade, the client asks once more.
	n.patterns = append(n.patterns, route.PlanRestore.Route.Pattern)
	n.methods = nil
	ok(t, c.Cancel(t.Context(), localtest.Job()))
	ok(t, c.Cancel(t.Context(), localtest.Job()))
	equal(t, "requests", n.methods, []string{"HEAD", "POST", "POST"})
}

func TestNodeRefusesUnknownFieldsWhenAsked(t *testing.T) {
	dir := t.TempDir()
	serve(t, fake(t), dir)
	c := dial(t, dir)
	for body, want := range map[string]error{
		`{"All": true}`: nil,
		`{"MinAge": 9223372036854775807, "new": {"a": 0}}`: nil,
		`{"new": true}`: route.ErrOldNode,
		`{"All": 1}`:    api.ErrInput,
	} {
		if err := post(t, c, "/v1/collect", body); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", body, err, want)
		}
	}
	unasked := httptest.NewRequest(http.MethodPost, "/v1/jobs", nil)
	if err := route.DecodeJSON(unasked, []byte(`{"new": 1}`), new(api.JobSpec)); err != nil {
		t.Errorf("without the header: %v", err)
	}
}
