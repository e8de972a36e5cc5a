package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/core/data/car"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// memSource is an in-memory Source.
type memSource struct {
	mu     sync.Mutex // Import adds blocks from several goroutines
	blocks map[protocol.CID][]byte
	enter  chan struct{} // if not nil, receives a value at the start of each read
	hold   chan struct{} // each read then waits for a value on this channel
}

func newMemSource() *memSource { return &memSource{blocks: map[protocol.CID][]byte{}} }

func (s *memSource) Blocks(context.Context, protocol.CID) dag.Getter { return s }

func (s *memSource) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if s.enter != nil {
		s.enter <- struct{}{}
		select {
		case <-s.hold:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if data, found := s.blocks[c]; found {
		return data, nil
	}
	return nil, fmt.Errorf("block %s: %w", c, dag.ErrNotFound)
}

func (s *memSource) Add(_ context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c := protocol.NewCID(codec, data)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks[c] = bytes.Clone(data)
	return c, nil
}

func (s *memSource) Put(ctx context.Context, c protocol.CID, data []byte) error {
	_, err := s.Add(ctx, c.Codec(), data)
	return err
}

// files maps paths to contents.
type files map[string]string

// directory stores files and returns the CID of their root directory.
func (s *memSource) directory(t *testing.T, f files) protocol.CID {
	t.Helper()
	dir := t.TempDir()
	for name, text := range f {
		path := filepath.Join(dir, name)
		ok(t, os.MkdirAll(filepath.Dir(path), 0o700))
		ok(t, os.WriteFile(path, []byte(text), 0o600))
	}
	im, err := unixfs.Import(t.Context(), dag.AdderFor(s), dir, nil)
	ok(t, err)
	return im.Root
}

// cid returns the CID at a path under root.
func (s *memSource) cid(t *testing.T, root protocol.CID, path string) protocol.CID {
	t.Helper()
	info, err := unixfs.NewFS(t.Context(), s, root).Stat(path)
	ok(t, err)
	return cidOf(info)
}

// request sends a request. The headers are alternating names and values.
func request(t *testing.T, h http.Handler, method, target string, headers ...string) *http.Response {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, target, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

func body(t *testing.T, r *http.Response) string {
	t.Helper()
	b, err := io.ReadAll(r.Body)
	ok(t, err)
	return string(b)
}

var large = strings.Repeat("0123456789", 250_000)

// site returns a gateway for a directory with many kinds of files.
func site(t *testing.T) (*memSource, http.Handler, protocol.CID) {
	s := newMemSource()
	root := s.directory(t, files{
		"a.txt": "some text", "page/index.html": "<p>hello", "page/x.css": "p{}", "plain": "<html>sniffed",
		"large.bin": large, `odd/"<b>:&.txt`: "odd", "odd/javascript:x": "x", "odd/per%cent?": "y", "deep/er/file": "z",
	})
	return s, New(s, nil), root
}

func TestFiles(t *testing.T) {
	s, h, root := site(t)
	for path, want := range map[string]struct{ content, kind string }{
		"a.txt": {"some text", "text/plain; charset=utf-8"}, "plain": {"<html>sniffed", "text/html; charset=utf-8"},
		"page/": {"<p>hello", "text/html; charset=utf-8"}, "page/x.css": {"p{}", "text/css; charset=utf-8"},
		"large.bin": {large, "application/octet-stream"}, "odd/per%25cent%3F": {"y", "text/plain; charset=utf-8"},
		"deep/er/file": {"z", "text/plain; charset=utf-8"},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			r := request(t, h, method, "/ipfs/"+root.String()+"/"+path)
			equal(t, path+": status", r.StatusCode, 200)
			equal(t, path+": type", r.Header.Get("Content-Type"), want.kind)
			equal(t, path+": length", r.Header.Get("Content-Length"), fmt.Sprint(len(want.content)))
			equal(t, path+": cache", r.Header.Get("Cache-Control"), "public, max-age=29030400, immutable")
			equal(t, path+": path", r.Header.Get("X-Ipfs-Path"), "/ipfs/"+root.String()+"/"+path)
			equal(t, path+": sniffing", r.Header.Get("X-Content-Type-Options"), "nosniff")
			equal(t, path+": sandbox", r.Header.Get("Content-Security-Policy"), "sandbox")
			equal(t, path+": other sites", r.Header.Get("Access-Control-Allow-Origin"), "")
			if got := body(t, r); method == "GET" && got != want.content || method == "HEAD" && got != "" {
				t.Errorf("%s %s: %.100q", method, path, got)
			}
		}
	}
	c := s.cid(t, root, "a.txt")
	r := request(t, h, "GET", "/ipfs/"+c.String())
	equal(t, "file by CID", body(t, r), "some text")
	equal(t, "ETag", r.Header.Get("Etag"), `"`+c.String()+`"`)
	equal(t, "conditional request", request(t, h, "GET", "/ipfs/"+c.String(), "If-None-Match", `W/"x", "`+c.String()+`"`).StatusCode, 304)
}

func TestRanges(t *testing.T) {
	_, h, root := site(t)
	at := "/ipfs/" + root.String() + "/large.bin"
	for asked, want := range map[string]string{
		"bytes=0-3": large[:4], "bytes=-5": large[len(large)-5:], "bytes=1048570-1048590": large[1048570:1048591], "bytes=2499990-": large[2499990:],
	} {
		r := request(t, h, "GET", at, "Range", asked)
		equal(t, asked+": status", r.StatusCode, 206)
		equal(t, asked, body(t, r), want)
	}
	equal(t, "beyond the end", request(t, h, "GET", at, "Range", "bytes=9999999-").StatusCode, 416)
}

func TestDirectories(t *testing.T) {
	s, h, root := site(t)
	at := "/ipfs/" + root.String()
	r := request(t, h, "GET", at+"?x=y")
	equal(t, "status without the slash", r.StatusCode, 301)
	equal(t, "target", r.Header.Get("Location"), at+"/?x=y")
	r = request(t, h, "GET", at+"/")
	equal(t, "type", r.Header.Get("Content-Type"), "text/html; charset=utf-8")
	equal(t, "tag", r.Header.Get("Etag"), `"DirIndex-1_`+root.String()+`"`)
	text := body(t, r)
	for _, part := range []string{`href="./a.txt">a.txt<`, `href="./deep/">deep/<`, "2500000", s.cid(t, root, "a.txt").String()} {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %s", part, text)
		}
	}
	if strings.Contains(text, `"../"`) {
		t.Error("the root listing links to a parent")
	}
	text = body(t, request(t, h, "GET", at+"/odd/"))
	for _, part := range []string{`href="./%22%3Cb%3E:&amp;.txt">&#34;&lt;b&gt;:&amp;.txt<`, `href="./javascript:x"`, `href="./per%25cent%3F"`, `href="../"`} {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %s", part, text)
		}
	}
	equal(t, "file with a trailing slash", request(t, h, "GET", at+"/a.txt/").StatusCode, 404)
	equal(t, "conditional request", request(t, h, "GET", at+"/", "If-None-Match", `"DirIndex-1_`+root.String()+`"`).StatusCode, 304)
}

func TestManyEntries(t *testing.T) {
	s := newMemSource()
	f := files{}
	for i := range 3 * maxListed {
		f[fmt.Sprintf("%s-%05d", strings.Repeat("n", 60), i)] = "x"
	}
	root := s.directory(t, f)
	text := body(t, request(t, New(s, nil), "GET", "/ipfs/"+root.String()+"/"))
	equal(t, "entries shown", strings.Count(text, "<tr>"), maxListed)
	equal(t, "truncation notice", strings.Contains(text, "more entries"), true)
}

func TestBlocks(t *testing.T) {
	s, h, root := site(t)
	c := s.cid(t, root, "a.txt")
	for target, want := range map[string]protocol.CID{
		root.String(): root, c.String(): c, root.String() + "/a.txt": c, root.String() + "/deep": s.cid(t, root, "deep"),
	} {
		for _, headers := range [][]string{
			{"Accept", "text/html"}, {"Accept", "application/vnd.ipld.raw"}, {"Accept", "*/*", "Accept", "application/vnd.ipld.raw;q=0.5"},
		} {
			at := "/ipfs/" + target
			if headers[1] == "text/html" {
				at += "?format=raw" // the query overrides the Accept header
			}
			r := request(t, h, "GET", at, headers...)
			equal(t, at, body(t, r), string(s.blocks[want]))
			equal(t, "type", r.Header.Get("Content-Type"), "application/vnd.ipld.raw")
			equal(t, "tag", r.Header.Get("Etag"), `"`+want.String()+`.raw"`)
			equal(t, "name", r.Header.Get("Content-Disposition"), "attachment; filename="+want.String()+".bin")
			equal(t, "sniffing", r.Header.Get("X-Content-Type-Options"), "nosniff")
		}
	}
	doc, err := s.Add(t.Context(), protocol.CodecDagCBOR, []byte("\xa0"))
	ok(t, err)
	equal(t, "a document", body(t, request(t, h, "GET", "/ipfs/"+doc.String()+"?format=raw")), "\xa0")
	equal(t, "a document as a file", request(t, h, "GET", "/ipfs/"+doc.String()).StatusCode, 406)
}

// recordingSource records the order in which the blocks of a CAR file arrive.
type recordingSource struct {
	*memSource
	order []protocol.CID
}

func (a *recordingSource) Put(ctx context.Context, c protocol.CID, data []byte) error {
	a.order = append(a.order, c)
	return a.memSource.Put(ctx, c, data)
}

func TestCARs(t *testing.T) {
	s, h, root := site(t)
	deep, er, file := s.cid(t, root, "deep"), s.cid(t, root, "deep/er"), s.cid(t, root, "deep/er/file")
	for target, want := range map[string][]protocol.CID{
		"?format=car":                              nil, // all
		"?format=car&dag-scope=block":              {root},
		"/deep?format=car":                         {root, deep, er, file},
		"/deep/er?format=car&dag-scope=block":      {root, deep, er},
		"/deep/er/file?format=car&dag-scope=block": {root, deep, er, file},
		"/deep/er/file?format=car&car-version=1":   {root, deep, er, file},
	} {
		r := request(t, h, "GET", "/ipfs/"+root.String()+target)
		equal(t, target+": type", r.Header.Get("Content-Type"), "application/vnd.ipld.car; version=1; order=dfs; dups=n")
		got := &recordingSource{memSource: newMemSource()}
		roots, err := car.ReadCAR(t.Context(), got, r.Body, nil)
		ok(t, err)
		equal(t, target+": name", r.Header.Get("Content-Disposition"), "attachment; filename="+roots[0].String()+".car")
		if want == nil {
			equal(t, target+": blocks", len(got.order), len(s.blocks))
		} else {
			equal(t, target+": blocks", fmt.Sprint(got.order), fmt.Sprint(want))
		}
		if tag := r.Header.Get("Etag"); tag == "" {
			t.Errorf("%s: no tag", target)
		} else {
			equal(t, target+": again", request(t, h, "GET", "/ipfs/"+root.String()+target, "If-None-Match", tag).StatusCode, 304)
		}
	}
	r := request(t, h, "HEAD", "/ipfs/"+root.String(), "Accept", "application/vnd.ipld.car; version=1; order=dfs; dups=y")
	equal(t, "type", r.Header.Get("Content-Type"), "application/vnd.ipld.car; version=1; order=dfs; dups=n")
	equal(t, "body", body(t, r), "")
}

// TestCARAbortsOnMissingBlock checks that the handler aborts the response if a block is missing.
func TestCARAbortsOnMissingBlock(t *testing.T) {
	s, h, root := site(t)
	delete(s.blocks, s.cid(t, root, "deep/er/file"))
	defer func() { equal(t, "panic", recover(), any(http.ErrAbortHandler)) }()
	request(t, h, "GET", "/ipfs/"+root.String()+"?format=car")
}

func TestErrors(t *testing.T) {
	s, h, root := site(t)
	absent := protocol.NewCID(protocol.CodecRaw, []byte("absent"))
	link, err := s.Add(t.Context(), protocol.CodecDagPB, []byte("\x0a\x0f\x08\x04\x12\x0b/etc/passwd"))
	ok(t, err)
	at := "/ipfs/" + root.String()
	for _, c := range []struct {
		method, target string
		accept, text   string
		status         int
	}{
		{"GET", "/ipfs/", "", "not a content identifier", 400},
		{"GET", "/ipfs/nonsense/x", "", `"nonsense" is not a content identifier`, 400},
		{"GET", "/ipfs/QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn", "", "CIDv1", 400},
		{"GET", "/other", "", "/ipfs/CID", 404},
		{"GET", at + "//a.txt", "", "not a valid path", 400},
		{"GET", at + "/deep/../a.txt", "", "not a valid path", 400},
		{"GET", at + "/.", "", "not a valid path", 400},
		{"GET", at + "/%00", "", "no such file", 404},
		{"GET", at + "/absent", "", "no such file", 404},
		{"GET", at + "/a.txt/below", "", "no such file", 404},
		{"GET", at + "/absent?format=car", "", "no such file", 404},
		{"GET", "/ipfs/" + absent.String(), "", "no live node has it", 404},
		{"GET", "/ipfs/" + absent.String() + "?format=raw", "", "no live node has it", 404},
		{"GET", "/ipfs/" + absent.String() + "?format=car", "", "no live node has it", 404},
		{"HEAD", "/ipfs/" + absent.String() + "?format=car", "", "", 404},
		{"GET", "/ipfs/" + link.String(), "", "symbolic link", 403},
		{"POST", at, "", "read only", 405},
		{"DELETE", at, "", "read only", 405},
		{"GET", at + "?format=tar", "", "format=tar is not supported", 406},
		{"GET", at + "?format=car&car-version=2", "", "version 1", 406},
		{"GET", at, "application/vnd.ipld.car; version=2", "version 1", 406},
		{"GET", at, "application/vnd.ipld.dag-json", "dag-json is not supported", 406},
		{"GET", at + "?format=car&dag-scope=half", "", "dag-scope", 400},
	} {
		r := request(t, h, c.method, c.target, "Accept", c.accept)
		what := c.method + " " + c.target + " " + c.accept
		equal(t, what, r.StatusCode, c.status)
		equal(t, what+": cached", strings.Contains(r.Header.Get("Cache-Control"), "max-age"), false)
		if text := body(t, r); c.method != "HEAD" && !strings.Contains(text, c.text) {
			t.Errorf("%s: %q", what, text)
		}
		if c.status == 405 {
			equal(t, what, r.Header.Get("Allow"), "GET, HEAD")
		}
	}
}

func TestConcurrencyLimit(t *testing.T) {
	s, h, root := site(t)
	s.enter, s.hold = make(chan struct{}), make(chan struct{})
	done := make(chan int)
	for range maxRequests {
		go func() { done <- request(t, h, "GET", "/ipfs/"+root.String()).StatusCode }()
		<-s.enter
	}
	r := request(t, h, "GET", "/ipfs/"+root.String())
	equal(t, "request over the limit", r.StatusCode, 503)
	equal(t, "Retry-After", r.Header.Get("Retry-After"), "1")
	go func() {
		for range s.enter { // drain the remaining reads
		}
	}()
	close(s.hold)
	for range maxRequests {
		equal(t, "earlier requests", <-done, 301)
	}
	close(s.enter)
}

func TestSourceFails(t *testing.T) {
	s, _, root := site(t)
	r := request(t, New(failing{}, nil), "GET", "/ipfs/"+root.String())
	equal(t, "status", r.StatusCode, 500)
	delete(s.blocks, s.cid(t, root, "deep"))
	equal(t, "missing folder block", request(t, New(s, nil), "GET", "/ipfs/"+root.String()+"/deep/er/file").StatusCode, 404)
}

type failing struct{}

func (f failing) Blocks(context.Context, protocol.CID) dag.Getter { return f }
func (failing) Get(context.Context, protocol.CID) ([]byte, error) {
	return nil, errors.New("the disk is broken")
}
