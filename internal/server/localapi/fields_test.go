package localapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// lenientNode accepts any request, like a node of a release that ignores unknown fields.
type lenientNode struct {
	first  bool // it lacks the routes of the second release
	served int
}

func (n *lenientNode) RoundTrip(r *http.Request) (*http.Response, error) {
	mux := http.NewServeMux()
	for _, pattern := range []string{"POST /v1/jobs", "POST /v1/jobs/{cid}/retry", "POST /v1/calls", "POST /v1/fs/", "POST /v1/kv/"} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			n.served++
			_, _ = w.Write([]byte("{}"))
		})
	}
	if !n.first {
		mux.HandleFunc("POST /v1/resume", func(http.ResponseWriter, *http.Request) { n.served++ })
	}
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestLenientNodesGetOnlyFieldsThatTheyKnow(t *testing.T) {
	for _, tt := range []struct {
		route, body   string
		first, second string // the field for which each release is refused
	}{
		{"/v1/jobs", `{"name": "a", "stages": [{"record": 1, "steps": [{"kind": "exec"}]}], "policy": {"once": true}}`, "", ""},
		{"/v1/jobs", `{"after": [], "items": 0, "new": {"a": false, "b": "", "c": null}, "policy": {"spot_check": 0.0}}`, "", ""},
		{"/v1/jobs", `{"policy": {"wait_for_node": true}}`, "", ""},
		{"/v1/jobs", `{"after": ["job"]}`, "after", ""},
		{"/v1/jobs", `{"record": "file"}`, "record", ""},
		{"/v1/jobs", `{"require": {"milli_gpus": 1}}`, "require.milli_gpus", ""},
		{"/v1/jobs", `{"stages": [{}, {"steps": [{"resident": true}]}]}`, "stages.steps.resident", ""},
		{"/v1/jobs", `{"new": 1}`, "new", "new"},
		{"/v1/jobs", `{"map": {"new": [0]}}`, "map.new", "map.new"},
		{"/v1/jobs/id/retry", `{"new": true}`, "new", "new"},
		{"/v1/calls", `{"files": {"any name": "/path"}, "require": ["label"], "reserve": {}}`, "", ""},
		{"/v1/calls", `{"reserve": {"cores": 2}}`, "reserve", ""},
		{"/v1/fs/write", `{"base": {"strict": true}}`, "base", ""},
		{"/v1/fs/put", `{"put": {"new": true}}`, "put.new", "put.new"},
		{"/v1/kv/put", `{"key": "k", "new": 1}`, "new", "new"},
	} {
		for first, want := range map[bool]string{true: tt.first, false: tt.second} {
			n := &lenientNode{first: first}
			err := post(t, newClient("/home", n), tt.route, tt.body)
			switch {
			case want == "" && (err != nil || n.served != 1):
				t.Errorf("%s %s, first release %v: %d requests were served, %v", tt.route, tt.body, first, n.served, err)
			case want != "" && (!errors.Is(err, route.ErrOldNode) || !strings.Contains(err.Error(), `"`+want+`"`) || n.served != 0):
				t.Errorf("%s %s, first release %v: %d requests were served, %v; want a refusal of %s", tt.route, tt.body, first, n.served, err, want)
			}
		}
	}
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
	if err := c.checkFields(t.Context(), &route.Request{URL: "/v1/jobs", JSON: []byte(`{"new": 1}`)}); err != nil {
		t.Errorf("the client did not leave a new field to the node: %v", err)
	}
	unasked := httptest.NewRequest(http.MethodPost, "/v1/jobs", nil)
	if err := route.DecodeJSON(unasked, []byte(`{"new": 1}`), new(api.JobSpec)); err != nil {
		t.Errorf("without the header: %v", err)
	}
}
