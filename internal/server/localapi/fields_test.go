package localapi

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/python"
)

// lenientNode accepts any request, like a node of a release that ignores unknown fields.
type lenientNode struct {
	first  bool // it lacks the routes of the second release
	served int
}

func (n *lenientNode) RoundTrip(r *http.Request) (*http.Response, error) {
	mux := http.NewServeMux()
	for _, route := range []string{"POST /v1/jobs", "POST /v1/jobs/{cid}/retry", "POST /v1/calls", "POST /v1/fs/", "POST /v1/kv/"} {
		mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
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
			err := newClient("/home", n).call(t.Context(), http.MethodPost, tt.route, json.RawMessage(tt.body), &struct{}{})
			switch {
			case want == "" && (err != nil || n.served != 1):
				t.Errorf("%s %s, first release %v: %d requests were served, %v", tt.route, tt.body, first, n.served, err)
			case want != "" && (!errors.Is(err, ErrOldNode) || !strings.Contains(err.Error(), `"`+want+`"`) || n.served != 0):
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
		`{"new": true}`: ErrOldNode,
		`{"All": 1}`:    node.ErrInput,
	} {
		resp, err := c.do(t.Context(), http.MethodPost, "/v1/collect", json.RawMessage(body))
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", body, err, want)
		}
		if err == nil {
			_ = resp.Body.Close()
		}
	}
	if err := c.checkFields(t.Context(), "/v1/jobs", []byte(`{"new": 1}`)); err != nil {
		t.Errorf("the client did not leave a new field to the node: %v", err)
	}
	unasked := httptest.NewRequest(http.MethodPost, "/v1/jobs", nil)
	if err := decodeRequest(unasked, []byte(`{"new": 1}`), new(node.JobSpec)); err != nil {
		t.Errorf("without the header: %v", err)
	}
}

// The baseline lists the request fields that were released. All of them are in lenientFields, for as
// long as the baseline is that of a lenient release.
func TestReleasedFieldsAreNotRefused(t *testing.T) {
	baseline, err := os.ReadFile("../../../.ci/released/json.txt")
	if err != nil {
		t.Fatal(err)
	}
	fields := regexp.MustCompile(`(?m)^route POST (/v1/\S+) request \$\.(\S+) `).FindAllStringSubmatch(string(baseline), -1)
	if len(fields) == 0 {
		t.Fatal("the baseline has no request fields")
	}
	for _, field := range fields {
		route, names := field[1], strings.Split(strings.ReplaceAll(field[2], "[]", ""), ".")
		if route == "/v1/calls" && (names[0] == "done" || names[0] == "total") { // not in the open frame
			continue
		}
		var v any = true
		for i := len(names) - 1; i >= 0; i-- {
			v = map[string]any{names[i]: v}
		}
		if name := ignoredField(route, v, false); name != "" || fieldsOf(route) == nil {
			t.Errorf("%s: the field %s is not listed", route, field[2])
		}
	}
}

func TestPythonListsTheSameFields(t *testing.T) {
	found := false
	err := fs.WalkDir(python.Sources, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		source, err := python.Sources.ReadFile(name)
		found = found || strings.Contains(string(source), `"""`+lenientFields+`"""`)
		return err
	})
	if err != nil || !found {
		t.Errorf("the Python package has no exact copy of lenientFields (error: %v)", err)
	}
}
