package route

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// FuzzRequestBody decodes arbitrary bytes as each kind of request.
func FuzzRequestBody(f *testing.F) {
	for _, body := range []string{
		`{"path": "/in"}`, `{"roles": ["work"], "for": 3600000000000}`, `{"path": "in"}`, `null`, `[]`, `{"now": true, "timeout_ns": 1e9}`,
		`{"name": "count", "map": {"kind": "wasm", "path": "/x.wasm"}, "reduce": null, "inputs": ["/a", "bafkreia"], "files": ["/f"], "split": 1e3}`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		decode := func(r Route, q any) error {
			return r.decode(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)), q)
		}
		var add Import
		if decode(Add.Route, &add) == nil && !filepath.IsAbs(add.Path) {
			t.Fatalf("the path %q is not absolute", add.Path)
		}
		_ = decode(Invite.Route, new(api.InviteOptions))
		_ = decode(Drain.Route, new(api.DrainOptions))
		var spec Submission
		if decode(Submit.Route, &spec) != nil {
			return
		}
		for _, p := range append([]string{spec.Map.Path}, spec.Files...) {
			if p != "" && !filepath.IsAbs(p) {
				t.Fatalf("the path %q is not absolute", p)
			}
		}
	})
}

// TestRequestsSurviveEncoding sends a request of each shape through a ServeMux.
func TestRequestsSurviveEncoding(t *testing.T) {
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	roundTrip(t, Status.Route, None{}, "/v1/status")
	roundTrip(t, Cancel.Route, job, "/v1/jobs/"+job.String()+"/cancel")
	roundTrip(t, Jobs.Route, JobQuery{}, "/v1/jobs")
	roundTrip(t, Jobs.Route, JobQuery{N: 7}, "/v1/jobs?limit=7")
	roundTrip(t, Explain.Route, Task{Job: job, Name: "a b&c/1"}, "/v1/jobs/"+job.String()+"/story?task=a+b%26c%2F1")
	roundTrip(t, GetCached.Route, CacheKey{Function: "f", Key: "a/b?"}, "/v1/cache/a%2Fb%3F?function=f")
	roundTrip(t, Get.Route, Export{CID: job, Path: "/out"}, "/v1/files/"+job.String()+"/get")
	roundTrip(t, Submit.Route, Submission{Name: "n", Early: true}, "/v1/jobs?attached=true")
}

func roundTrip[Q any](t *testing.T, r Route, sent Q, url string) {
	t.Helper()
	request, err := r.encode(&sent)
	if err != nil || request.URL != url {
		t.Fatalf("%s: got %+v, %v; want the URL %s", r.Pattern, request, err, url)
	}
	var got *Q
	mux, w := http.NewServeMux(), httptest.NewRecorder()
	Action[Q]{Route: r}.Handle(mux, func(_ context.Context, q Q) error {
		got = &q
		return nil
	})
	mux.ServeHTTP(w, httptest.NewRequest(request.Method, request.URL, request.Body))
	if !reflect.DeepEqual(got, &sent) {
		t.Errorf("%s: %+v arrives as %+v; the response is %s", r.Pattern, sent, got, w.Body)
	}
}
