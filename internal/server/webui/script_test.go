package webui

import (
	"bytes"
	"context"
	"encoding/json"
	"image"
	"image/color"
	"image/png"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

func (a *fakeNode) Commands(context.Context, protocol.CID) ([]api.CommandStatus, error) {
	return nil, nil
}

func (a *fakeNode) TaskInput(context.Context, protocol.CID, string, io.Writer) error {
	return api.ErrNotFound
}

func (a *fakeNode) Cat(context.Context, protocol.CID, io.Writer) error { return api.ErrNotFound }

var retriedJob = protocol.NewCID(protocol.CodecDagCBOR, []byte("retry"))

func (d *doer) Retry(context.Context, protocol.CID, api.RetrySpec) (api.Retried, error) {
	return api.Retried{Job: retriedJob}, nil
}

const (
	evilScript = `<script>top.document.title = 'taken'; fetch('/taken')</script>`
	evilSVG    = `<svg xmlns="http://www.w3.org/2000/svg" width="99" height="99" onload="fetch('/taken')">` + evilScript + `</svg>`
)

// scriptNode has a failed script, which has returned four plots and some other files.
type scriptNode struct {
	*doer
	report []byte
}

func newScriptNode(t *testing.T) scriptNode {
	t.Helper()
	var plot, report bytes.Buffer
	picture := image.NewGray(image.Rect(0, 0, 640, 480))
	picture.Set(1, 1, color.White)
	ok(t, png.Encode(&plot, picture))

	w := shellcmd.NewReportWriter(&report)
	ok(t, w.File(shellcmd.File{Name: "out", Folder: true}, nil))
	for _, f := range [][2]string{
		{"out/1.png", plot.String()}, {"out/2.png", plot.String()}, {"out/3.png", plot.String()}, {"out/4.PNG", plot.String()},
		{"evil.svg", evilSVG}, {"evil.html", evilScript}, {hostile[1], "a\x00b"}, {"long.txt", strings.Repeat("x", maxText+1)},
	} {
		ok(t, w.File(shellcmd.File{Name: f[0], Size: int64(len(f[1]))}, strings.NewReader(f[1])))
	}
	ok(t, w.End(&shellcmd.Outcome{Exit: 1}))
	return scriptNode{&doer{fakeNode: newFakeNode(t)}, report.Bytes()}
}

func (n scriptNode) status(id protocol.CID, name string, failed int) api.JobStatus {
	return api.JobStatus{
		Job: id, Name: name, State: protocol.StateFinal, Policy: protocol.Policy{Script: true}, Commands: true, Parts: 1,
		CommandsDone: 1, CommandsFailed: failed, Submitter: n.self, Nodes: []peer.ID{n.self}, Stewards: []peer.ID{n.self},
		Started: new(time.Now()), Finished: new(time.Now()),
		Require: protocol.Require{Cores: 2, MilliGPUs: 500, Labels: []string{"meshnode/filesets"}},
	}
}

func (n scriptNode) FindJobs(_ context.Context, q api.JobQuery) (api.JobList, error) {
	jobs := []api.JobStatus{n.status(job, "Train", 1), n.status(retriedJob, "tune", 0)}
	if len(q.States) > 0 { // failed
		jobs = jobs[:1]
	}
	return api.JobList{Jobs: jobs}, nil
}

func (n scriptNode) JobStatus(_ context.Context, id protocol.CID) (api.JobStatus, error) {
	if id == retriedJob {
		return n.status(id, "tune", 0), nil
	}
	return n.status(id, "Train", 1), nil
}

func (n scriptNode) Explain(ctx context.Context, id protocol.CID, _ string) (api.Explanation, error) {
	st, err := n.JobStatus(ctx, id)
	return api.Explanation{Job: st}, err
}

func (n scriptNode) FollowLogs(ctx context.Context, id protocol.CID, each func(api.LogPart) error) (api.JobStatus, error) {
	for _, text := range []string{"10%\r", "20%", "\r30%", "\r\x1b[1mepoch 1\x1b[0m\r\n", hostile[0] + "\n"} {
		if err := each(api.LogPart{Task: "0/0", Worker: n.self, Text: text}); err != nil {
			return api.JobStatus{}, err
		}
	}
	return n.JobStatus(ctx, id)
}

func (n scriptNode) Commands(context.Context, protocol.CID) ([]api.CommandStatus, error) {
	return []api.CommandStatus{{Task: "0/0", Report: protocol.NewCID(protocol.CodecRaw, n.report)}}, nil
}

func (n scriptNode) TaskInput(_ context.Context, _ protocol.CID, _ string, w io.Writer) error {
	origin := shellcmd.Provenance{Project: "/work/" + hostile[0], Commit: "0123456789abcdef", HasChanges: true, Environment: "/work/.venv"}
	_, err := w.Write(shellcmd.Append(nil, &shellcmd.Command{Command: "python train.py", Seq: 1, Provenance: origin}))
	return err
}

func (n scriptNode) Cat(_ context.Context, _ protocol.CID, w io.Writer) error {
	_, err := w.Write(n.report)
	return err
}

// fetchJSON serves a node's page, and returns its address and a function that decodes the answer to a request.
func fetchJSON(t *testing.T, n Node) (base string, fetch func(method, path string, v any) (status int)) {
	t.Helper()
	pass, at := open(t, n, time.Minute)
	base = "http://" + at.String()
	return base, func(method, path string, v any) int {
		t.Helper()
		r, body := request(t, method, base+path, "", "Authorization", "Bearer "+pass.token)
		if r.StatusCode == 200 {
			ok(t, json.Unmarshal([]byte(body), v))
		}
		return r.StatusCode
	}
}

func TestReturnedFilesAreNeverDocuments(t *testing.T) {
	base, fetch := fetchJSON(t, newScriptNode(t))
	var v recapView
	fetch("GET", "/api/jobs/"+job.String()+"/script", &v)
	equal(t, "command", v.Setup.Command, "python train.py")
	equal(t, "commit", v.Setup.Commit, "0123456789abcdef")
	if len(v.Files) != 8 {
		t.Fatalf("got the files %+v, want eight", v.Files)
	}
	svg, html, binary, long := v.Files[4], v.Files[5], v.Files[6], v.Files[7]
	equal(t, "the HTML file", html.Picture+html.Text, evilScript)
	equal(t, "previews of a binary and a long file", binary.Text+long.Text, "")

	r, body := request(t, "GET", base+svg.Picture, "")
	equal(t, "the picture", body, evilSVG)
	equal(t, "its policy", r.Header.Get("Content-Security-Policy"), picturePolicy)
	equal(t, "its disposition", r.Header.Get("Content-Disposition"), "attachment")
	r, _ = request(t, "GET", base+strings.Replace(svg.Picture, "code=", "code=X", 1), "")
	equal(t, "a wrong code", r.StatusCode, 401)
	r, _ = request(t, "GET", base+strings.Replace(svg.Picture, "file=4", "file=5", 1), "")
	equal(t, "the HTML file as a picture", r.StatusCode, 404)

	var link struct{ Once string }
	equal(t, "a missing file", fetch("POST", "/api/jobs/"+job.String()+"/files/link?file=8", &link), 404)
	fetch("POST", "/api/jobs/"+job.String()+"/files/link?file=5", &link)
	r, body = request(t, "GET", base+"/api/download?once="+link.Once, "")
	equal(t, "the download", body, evilScript)
	equal(t, "its type", r.Header.Get("Content-Type"), "application/octet-stream")
}

func TestReadOnlyPageHasNoReturnedFiles(t *testing.T) {
	_, fetch := fetchJSON(t, struct{ Node }{newScriptNode(t)})
	var v recapView
	fetch("GET", "/api/jobs/"+job.String()+"/script", &v)
	equal(t, "command", v.Setup.Command, "python train.py")
	equal(t, "files", len(v.Files), 0)
	for _, action := range []string{"/retry", "/files/link?file=5"} {
		equal(t, action, fetch("POST", "/api/jobs/"+job.String()+action, nil), 405)
	}
}

func TestSearch(t *testing.T) {
	_, fetch := fetchJSON(t, newScriptNode(t))
	for query, want := range map[string]string{
		"":                                 "Train tune ",
		"text=RAI":                         "Train ",
		"text=baf":                         "",
		"text=" + retriedJob.String()[50:]: "tune ",
		"state=failed":                     "Train ",
		"state=failed&text=tune":           "",
	} {
		var v searchView
		fetch("GET", "/api/jobs?"+query, &v)
		got := ""
		for _, j := range v.Jobs {
			got += j.Name + " "
		}
		equal(t, query, got, want)
	}
}
