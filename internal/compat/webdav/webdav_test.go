package webdav_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/webdav"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// serve serves a tree without a token, and returns its URL.
func serve(t *testing.T, tree treefs.Tree, o treefs.Options) string {
	t.Helper()
	files, err := treefs.New(tree, o)
	if err != nil {
		t.Fatal(err)
	}
	ln, err := webdav.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- loopback.Serve(ctx, ln, webdav.New(files, nil), nil) }()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		stop()
		if err := errors.Join(<-done, files.Close()); err != nil {
			t.Error(err)
		}
	})
	return "http://" + ln.Addr().String()
}

// ask sends a request and returns the status, header and body of the response. Header alternates
// names and values.
func ask(t *testing.T, method, url, body string, header ...string) (int, http.Header, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		if header[i] == "Host" {
			r.Host = header[i+1]
		}
		r.Header.Set(header[i], header[i+1])
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, a.Header, string(text)
}

func TestMethods(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, tree, treefs.Options{})
	for _, c := range []struct {
		method, path, body string
		header             []string
		status             int
		answer             string // a substring of the response body
	}{
		{"MKCOL", "/d", "", nil, 201, ""},
		{"MKCOL", "/d", "", nil, 405, ""},
		{"MKCOL", "/none/d", "", nil, 409, ""},
		{"PUT", "/d/x.txt", "0123456789", nil, 201, ""},
		{"PUT", "/none/x", "x", nil, 409, ""},
		{"PUT", "/d", "x", nil, 405, ""},
		{"PUT", "/d/x.txt", "x", []string{"Content-Range", "bytes 0-0/9"}, 501, ""},
		{"GET", "/d/x.txt", "", nil, 200, "0123456789"},
		{"GET", "/d/x.txt", "", []string{"Range", "bytes=3-5"}, 206, "345"},
		{"GET", "/none", "", nil, 404, ""},
		{"GET", "/d", "", nil, 405, "This is a folder"},
		{"HEAD", "/d/x.txt", "", nil, 200, ""},
		{"OPTIONS", "/d", "", nil, 200, ""},
		{"PROPFIND", "/d", "", []string{"Depth", "1"}, 207, "<D:getcontentlength>10</D:getcontentlength>"},
		{"PROPFIND", "/", "", nil, 403, "propfind-finite-depth"},
		{"COPY", "/d/x.txt", "", []string{"Destination", at + "/y"}, 201, ""},
		{"COPY", "/d/x.txt", "", []string{"Destination", at + "/y", "Overwrite", "F"}, 412, ""},
		{"COPY", "/d/x.txt", "", []string{"Destination", at + "/y"}, 204, ""},
		{"COPY", "/d", "", []string{"Destination", at + "/e"}, 201, ""},
		{"COPY", "/d", "", []string{"Destination", at + "/d/in"}, 403, "in each other"},
		{"MOVE", "/d/x.txt", "", []string{"Destination", at + "/d"}, 403, "in each other"},
		{"MOVE", "/d/x.txt", "", []string{"Destination", at + "//d/./x.txt"}, 403, "in each other"},
		{"MOVE", "/e/x.txt", "", []string{"Destination", at + "/y"}, 204, ""},
		{"MOVE", "/d", "", []string{"Destination", at + "/moved"}, 201, ""},
		{"MOVE", "/none", "", []string{"Destination", at + "/y"}, 404, ""},
		{"GET", "/moved/x.txt", "", nil, 200, "0123456789"},
		{"GET", "/y", "", nil, 200, "0123456789"},
		{"DELETE", "/moved", "", nil, 204, ""},
		{"DELETE", "/moved", "", nil, 404, ""},
		{"PUT", "/empty", "", nil, 201, ""},
		{"GET", "/empty", "", nil, 200, ""},
	} {
		status, _, text := ask(t, c.method, at+c.path, c.body, c.header...)
		if status != c.status || !strings.Contains(text, c.answer) {
			t.Errorf("%s %s %v: %d %.300q, want %d %q", c.method, c.path, c.header, status, text, c.status, c.answer)
		}
	}
	if got := tree.Content("/y"); got != "0123456789" {
		t.Errorf("the tree has %q", got)
	}
}

func TestLock(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, tree, treefs.Options{})
	const lock = `<?xml version="1.0"?><D:lockinfo xmlns:D="DAV:"><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockinfo>`
	status, header, text := ask(t, "LOCK", at+"/x", lock)
	token := header.Get("Lock-Token")
	if status != 201 || token == "" || !strings.Contains(text, "Second-3600") {
		t.Fatalf("lock: %d %q %s", status, token, text)
	}
	if status, _, _ := ask(t, "PUT", at+"/x", "other"); status != 423 {
		t.Errorf("PUT without the token: %d", status)
	}
	if status, _, _ := ask(t, "PUT", at+"/x", "mine", "If", "("+token+")"); status != 201 {
		t.Errorf("PUT with the token: %d", status)
	}
	if status, _, _ := ask(t, "UNLOCK", at+"/x", "", "Lock-Token", token); status != 204 {
		t.Errorf("unlock: %d", status)
	}
	if got := tree.Content("/x"); got != "mine" {
		t.Errorf("the tree has %q", got)
	}
}

// TestInterruptedUpload checks that an incomplete upload leaves the old content in place.
func TestInterruptedUpload(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, tree, treefs.Options{})
	if status, _, _ := ask(t, "PUT", at+"/x", "before"); status != 201 {
		t.Fatal(status)
	}
	conn, err := net.Dial("tcp", strings.TrimPrefix(at, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "PUT /x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\nafter")
	_ = conn.(*net.TCPConn).CloseWrite()
	_, _ = io.Copy(io.Discard, conn) // waits until the server has handled the request
	if got := tree.Content("/x"); got != "before" {
		t.Errorf("the tree has %q", got)
	}
	tree.Fail(api.ErrUnreachable)
	if status, _, text := ask(t, "PUT", at+"/x", "after"); status != 503 || !strings.Contains(text, api.ErrUnreachable.Error()) {
		t.Errorf("unreachable: %d %q", status, text)
	}
}

// TestLinks checks that symbolic links are hidden and cannot be replaced.
func TestLinks(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, tree, treefs.Options{})
	if err := tree.Symlink(t.Context(), "x", "/link"); err != nil {
		t.Fatal(err)
	}
	if _, _, text := ask(t, "PROPFIND", at+"/", "", "Depth", "1"); strings.Contains(text, "link") {
		t.Errorf("the link is listed: %s", text)
	}
	for method, want := range map[string]int{"GET": 404, "DELETE": 404, "PUT": 403} {
		if status, _, _ := ask(t, method, at+"/link", ""); status != want {
			t.Errorf("%s: %d", method, status)
		}
	}
	if _, err := tree.Stat(t.Context(), "/link"); err != nil {
		t.Error(err)
	}
}

// TestForeignOriginsAreRefused checks that the server refuses requests from other websites, and
// addresses that other machines can reach.
func TestForeignOriginsAreRefused(t *testing.T) {
	at := serve(t, treefstest.New(t), treefs.Options{})
	for _, header := range [][]string{
		{"Host", "evil.example"},
		{"Origin", "http://evil.example"},
		{"Origin", "null"},
		{"Sec-Fetch-Site", "cross-site"},
	} {
		if status, _, _ := ask(t, "PUT", at+"/x", "x", header...); status != 403 {
			t.Errorf("%v: %d", header, status)
		}
	}
	if status, _, _ := ask(t, "PUT", at+"/x", "x", "Origin", at); status != 201 {
		t.Errorf("same origin: %d", status)
	}
	for _, addr := range []string{"0.0.0.0:0", ":0", "192.0.2.1:80", "example.com:80", "127.0.0.1"} {
		if _, err := webdav.Listen(addr); !errors.Is(err, webdav.ErrAddress) {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

func TestReadOnly(t *testing.T) {
	tree := treefstest.New(t)
	if _, err := tree.Write(t.Context(), api.FileInfo{Path: "/x"}, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	at := serve(t, tree, treefs.Options{ReadOnly: true})
	for _, method := range []string{"PUT", "DELETE", "LOCK", "PROPPATCH"} {
		if status, _, _ := ask(t, method, at+"/x", ""); status != 403 {
			t.Errorf("%s: %d", method, status)
		}
	}
	if _, _, text := ask(t, "GET", at+"/x", ""); text != "x" {
		t.Errorf("GET returned %q", text)
	}
}

func TestCurl(t *testing.T) {
	curl, err := exec.LookPath("curl")
	if err != nil {
		needs.NotRun(t, "curl is not installed")
	}
	at := serve(t, treefstest.New(t), treefs.Options{})
	run := func(want string, args ...string) {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), curl, append([]string{"-sS", "--noproxy", "*"}, args...)...).CombinedOutput()
		if err != nil || string(out) != want {
			t.Errorf("curl %v: %v, %q, want %q", args, err, out, want)
		}
	}
	run("Created", "-X", "MKCOL", at+"/d")
	run("Created", "-T", "webdav_test.go", at+"/d/x")
	run("package", "-r", "0-6", at+"/d/x")
	run("Created", "-X", "MOVE", "-H", "Destination: "+at+"/y", at+"/d/x")
	run("", "-X", "DELETE", at+"/y")
}
