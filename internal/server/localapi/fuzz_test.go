package localapi

import (
	"bytes"
	"io"
	"net/http"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
)

// fixedResponse answers every request with the same bytes.
type fixedResponse []byte

func (s fixedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	trailer := http.Header{"X-Meshnode-Error": {string(s)}}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(s)), Trailer: trailer, Request: r}, nil
}

// FuzzReply feeds the client arbitrary responses, as a node of another version might send.
func FuzzReply(f *testing.F) {
	for _, reply := range []string{
		`{"id": "` + testPeer + `", "peers": 2}`, `[{"id": "` + testPeer + `", "self": true}]`,
		`{"report": {"done": 1, "total": 2}}` + "\n" + `{"result": {"cid": ""}, "done": true}`,
		`{"report": {"job": "", "workers": {"` + testPeer + `": 1}, "stewards": ["` + testPeer + `"]}}` +
			"\n" + `{"error": {"code": "unknown_job"}, "done": true}`,
		`{"report": {"task": "0/1", "worker": "x"}}`, `{"done": true}`, `eyJlcnJvciI6ICJ4In0=`, "\n\n",
	} {
		f.Add([]byte(reply))
	}
	job := localtest.Job()
	f.Fuzz(func(t *testing.T, reply []byte) {
		c := newClient("/home", fixedResponse(reply))
		ctx := t.Context()
		_, _ = c.Status(ctx)
		_, _ = c.Peers(ctx)
		_, _ = c.Jobs(ctx)
		if _, err := c.Wait(ctx, job, nil); err == nil && !bytes.Contains(reply, []byte("done")) {
			t.Fatalf("Wait accepted a truncated stream: %q", reply)
		}
		_ = c.Logs(ctx, job, func(api.LogEntry) error { return nil })
		_, _ = c.Add(ctx, "/in", nil)
		_, _ = c.Submit(ctx, api.JobSpec{}, nil)
		if _, err := c.Result(ctx, job, io.Discard); err == nil && len(reply) > 0 {
			t.Fatalf("Result ignored the error trailer %q", reply)
		}
	})
}
