package webui

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// doer is a fake Doer that records its calls.
type doer struct {
	*fakeNode
	spec      api.JobSpec
	cancelled protocol.CID
	stored    map[string]string
}

func (d *doer) Submit(_ context.Context, spec api.JobSpec, _ api.Progress) (protocol.CID, error) {
	d.spec = spec
	return job, nil
}

func (d *doer) Cancel(_ context.Context, id protocol.CID) error {
	if id != job {
		return api.ErrUnknownJob
	}
	d.cancelled = id
	return nil
}

func (d *doer) Files(_ context.Context, directory string) ([]api.FileInfo, error) {
	if directory != "/" {
		return nil, errors.New("no such folder")
	}
	return []api.FileInfo{{Path: "/" + hostile[1], Kind: api.KindFile, CopiesWanted: 3}}, nil
}

func (d *doer) Store(_ context.Context, file string, r io.Reader) error {
	b, err := io.ReadAll(r)
	d.stored[file] = string(b)
	return err
}

func (d *doer) Find(_ context.Context, file string) (api.FileInfo, error) {
	text, known := d.stored[file]
	if !known {
		return api.FileInfo{}, fs.ErrNotExist
	}
	return api.FileInfo{Path: file, Kind: api.KindFile, Size: int64(len(text))}, nil
}

func (d *doer) Fetch(_ context.Context, file api.FileInfo, w io.Writer) error {
	_, err := io.WriteString(w, d.stored[file.Path])
	return err
}

// TestActions checks that actions require the token and the page's origin, and reach the node
// unchanged.
func TestActions(t *testing.T) {
	d := &doer{fakeNode: newFakeNode(t), stored: map[string]string{}}
	pass, at := open(t, d, time.Minute)
	base := "http://" + at.String()
	token := []string{"Authorization", "Bearer " + pass.token}
	const spec = `{"name": "n", "map": "exec:grep x", "reduce": "func:count", "inputs": ["mesh:/data/*.txt"]}`
	for _, c := range []struct {
		what, method, path, body string
		headers                  []string
		want                     int
	}{
		{"a job without the token", "POST", "/api/jobs", spec, nil, 401},
		{"a cancellation without the token", "POST", "/api/jobs/" + job.String() + "/cancel", "", nil, 401},
		{"a file without the token", "PUT", "/api/files?path=/x", "x", nil, 401},
		{"files without the token", "GET", "/api/files?path=/", "", nil, 401},
		{"a link to a file without the token", "POST", "/api/files/link?path=/x", "", nil, 401},
		{"a link to a missing file", "POST", "/api/files/link?path=/x", "", token, 404},
		{"a download without a link", "GET", "/api/download?once=", "", token, 401},
		{"a job from another website", "POST", "/api/jobs", spec, append([]string{"Origin", "https://example.com"}, token...), 403},
		{"no JSON", "POST", "/api/jobs", "x", token, 400},
		{"a job without an input", "POST", "/api/jobs", `{"map": "exec:cat"}`, token, 400},
		{"a local path", "POST", "/api/jobs", `{"map": "exec:cat", "inputs": ["/etc/hostname"]}`, token, 400},
		{"a local program", "POST", "/api/jobs", `{"map": "x.wasm", "inputs": ["mesh:/data"]}`, token, 400},
		{"no program", "POST", "/api/jobs", `{"map": "x", "inputs": ["mesh:/data"]}`, token, 400},
		{"an invalid job ID", "POST", "/api/jobs/x/cancel", "", token, 400},
		{"an unknown job", "POST", "/api/jobs/" + protocol.NewCID(protocol.CodecDagCBOR, nil).String() + "/cancel", "", token, 404},
		{"a relative path", "PUT", "/api/files?path=x", "x", token, 400},
		{"a folder", "PUT", "/api/files?path=/x/", "x", token, 400},
	} {
		resp, body := request(t, c.method, base+c.path, c.body, c.headers...)
		equal(t, c.what, resp.StatusCode, c.want)
		if c.want == 400 && !strings.Contains(body, `"error":"`) {
			t.Errorf("%s: %s", c.what, body)
		}
	}
	if d.spec.Map.Kind != "" || d.cancelled != "" || len(d.stored) > 0 {
		t.Errorf("a rejected request had an effect: %+v", d)
	}
	does := func(method, path, body string) string {
		resp, got := request(t, method, base+path, body, token...)
		equal(t, path, resp.StatusCode, 200)
		return got
	}
	equal(t, "the job", does("POST", "/api/jobs", spec), `{"job":"`+job.String()+`"}`+"\n")
	if d.spec.Map.Command != "grep x" || d.spec.Reduce.Func != "count" || d.spec.Name != "n" || d.spec.Inputs[0] != "mesh:/data/*.txt" {
		t.Errorf("submitted %+v", d.spec)
	}
	does("POST", "/api/jobs/"+job.String()+"/cancel", "")
	equal(t, "cancelled", d.cancelled, job)
	large := strings.Repeat("0123456789", 1<<18)
	does("PUT", "/api/files?path=/data/a%20b", large)
	equal(t, "stored", d.stored["/data/a b"] == large, true)
	if got := does("GET", "/api/file?path=/data/a%20b", ""); !strings.Contains(got, `"path":"/data/a b"`) {
		t.Errorf("existing file: %s", got)
	}
	if resp, _ := request(t, "GET", base+"/api/file?path=/none", "", token...); resp.StatusCode != 404 {
		t.Errorf("missing file: %d", resp.StatusCode)
	}
	var link struct{ Once string }
	ok(t, json.Unmarshal([]byte(does("POST", "/api/files/link?path=/data/a%20b", "")), &link))
	resp, got := request(t, "GET", base+"/api/download?once="+link.Once, "") // without the token, as a browser would
	equal(t, "downloaded content", resp.StatusCode == 200 && got == large, true)
	equal(t, "its name", resp.Header.Get("Content-Disposition"), `attachment; filename="a b"`)
	resp, _ = request(t, "GET", base+"/api/download?once="+link.Once, "")
	equal(t, "a second time", resp.StatusCode, 401)
	var list struct {
		Files []api.FileInfo `json:"files"`
	}
	ok(t, json.Unmarshal([]byte(does("GET", "/api/files?path=/", "")), &list))
	equal(t, "a name", list.Files[0].Path, "/"+hostile[1])

	pass, at = open(t, newFakeNode(t), time.Minute) // a read-only page
	resp, _ = request(t, "POST", "http://"+at.String()+"/api/jobs", spec, "Authorization", "Bearer "+pass.token)
	equal(t, "read only", resp.StatusCode, 405)
}
