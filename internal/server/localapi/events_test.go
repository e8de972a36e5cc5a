package localapi

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
	"github.com/meshnode/meshnode/internal/server/sse"
)

// TestEvents reads server-sent events with a plain HTTP client.
func TestEvents(t *testing.T) {
	n := fake(t)
	n.Seen = []api.JobStatus{{Job: localtest.Job(), Total: 2}}
	dir := t.TempDir()
	serve(t, n, dir)
	c := dial(t, dir)
	follow := func(path string) *bufio.Scanner {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://meshnode"+path, nil)
		ok(t, err)
		r.Header.Set("Accept", sse.ContentType)
		resp, err := c.http.Do(r)
		ok(t, err)
		t.Cleanup(func() { _ = resp.Body.Close() })
		equal(t, path, resp.Header.Get("Content-Type"), sse.ContentType)
		return bufio.NewScanner(resp.Body)
	}
	next := func(lines *bufio.Scanner) string {
		if !lines.Scan() {
			t.Fatalf("the stream ended early: %v", lines.Err())
		}
		event := lines.Text()
		if !lines.Scan() || lines.Text() != "" {
			t.Errorf("an event is followed by %q, want an empty line", lines.Text())
		}
		return event
	}
	members := follow("/v1/peers")
	if event := next(members); !strings.HasPrefix(event, `data: [{"id":"`+testPeer) {
		t.Errorf("the members are %q", event)
	}
	job := follow("/v1/jobs/" + localtest.Job().String() + "/wait")
	event := next(job)
	for strings.HasPrefix(event, `data: {"report":`) {
		event = next(job)
	}
	if !strings.HasPrefix(event, `data: {"result":{`) || !strings.HasSuffix(event, `"done":true}`) {
		t.Errorf("the last event is %q", event)
	}
}
