package remote

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
)

func fileOf(name, content string) File {
	return File{Name: name, Size: int64(len(content)), Fill: func(_ context.Context, w io.Writer) error {
		_, err := io.WriteString(w, content)
		return err
	}}
}

func putAll(ctx context.Context, c *Client, url string, replace bool, files ...File) (api.Transferred, error) {
	to, err := c.Target(url)
	if err != nil {
		return api.Transferred{}, err
	}
	return to.PutAll(ctx, files, replace, func(_, _ int64) {})
}

// TestUploadOutlastsFaults fails each request once: before the server sees it, or after.
func TestUploadOutlastsFaults(t *testing.T) {
	b := newBucket(t)
	for _, when := range []string{"before", "after"} {
		var seen sync.Map
		b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if _, repeated := seen.LoadOrStore(r.Method+r.URL.String(), true); repeated {
				server.ServeHTTP(w, r)
				return
			}
			if when == "after" {
				server.ServeHTTP(httptest.NewRecorder(), r)
			}
			panic(http.ErrAbortHandler)
		})
		c := newClient()
		c.retryTimeout = time.Minute
		want := map[string]string{"empty": "", "small": "x", "one part": text[:c.partSize], "two parts": text[:2*c.partSize], "large": text}
		var files []File
		for name, content := range want {
			files = append(files, fileOf(name, content))
		}
		if done, err := putAll(t.Context(), c, "s3://lab/"+when, false, files...); err != nil || done.Files != len(want) {
			t.Fatalf("%s: got %+v and %v", when, done, err)
		}
		got := b.Objects(when + "/")
		for name, content := range want {
			if stored, ok := got[name]; !ok || stored != content {
				t.Errorf("%s: %s has %d of %d bytes", when, name, len(stored), len(content))
			}
		}
	}
}

func TestFailedUploadLeavesNothing(t *testing.T) {
	b := newBucket(t)
	b.Put("a", "old")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	after := func(end func() error) File {
		return File{Size: int64(len(text)), Fill: func(_ context.Context, w io.Writer) error {
			io.WriteString(w, text[:50_000])
			return end()
		}}
	}
	for _, c := range []struct {
		file    File
		refused string // part of a request's method and URL
		status  int
		wantErr string
	}{
		{fileOf("", text), "partNumber=3", http.StatusForbidden, "403"},
		{fileOf("", text), "partNumber=7", http.StatusServiceUnavailable, "gave up"},
		{fileOf("", text), "POST/lab/a?uploadId", http.StatusOK, "InvalidPart"},
		{after(func() error { return errors.New("lost") }), "nothing", 0, "lost"},
		{after(func() error { return nil }), "nothing", 0, "50000 bytes instead of"},
		{after(func() error { interrupt(); return ctx.Err() }), "nothing", 0, "canceled"},
	} {
		var aborts atomic.Int64
		b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Method == http.MethodDelete {
				aborts.Add(1)
			}
			if !strings.Contains(r.Method+r.URL.String(), c.refused) {
				server.ServeHTTP(w, r)
				return
			}
			io.Copy(io.Discard, r.Body)
			w.WriteHeader(c.status)
			io.WriteString(w, "<Error><Code>InvalidPart</Code></Error>")
		})
		_, err := putAll(ctx, newClient(), "s3://lab/a", true, c.file)
		if err == nil || !strings.Contains(err.Error(), c.wantErr) || aborts.Load() != 1 || b.Objects("")["a"] != "old" {
			t.Errorf("want %q: got %v, after %d aborts", c.wantErr, err, aborts.Load())
		}
	}
}

func TestUploadReplacesOnlyIfAsked(t *testing.T) {
	b := newBucket(t)
	f := fileOf("", "new")
	f.ID = "content"
	raced := f
	raced.Fill = func(ctx context.Context, w io.Writer) error {
		b.Put("a", "old")
		return f.Fill(ctx, w)
	}
	for _, file := range []File{raced, f} {
		if _, err := putAll(t.Context(), newClient(), "s3://lab/a", false, file); !errors.Is(err, fs.ErrExist) || b.Objects("")["a"] != "old" {
			t.Errorf("got %v and %q", err, b.Objects(""))
		}
	}
	for _, want := range []api.Transferred{{Files: 1, Bytes: 3}, {Skipped: 1}} {
		if got, err := putAll(t.Context(), newClient(), "s3://lab/a", true, f); err != nil || got != want || b.Objects("")["a"] != "new" {
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
	}
}

func TestUploadOutlastsConflict(t *testing.T) {
	b := newBucket(t)
	for _, code := range []string{"ConditionalRequestConflict", "OperationAborted"} {
		var refused atomic.Bool
		b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Header.Get("If-None-Match") == "" || refused.Swap(true) {
				server.ServeHTTP(w, r)
				return
			}
			io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusConflict)
			io.WriteString(w, "<Error><Code>"+code+"</Code></Error>")
		})
		_, err := putAll(t.Context(), newClient(), "s3://lab/"+code, false, fileOf("", "new"))
		if err != nil || !refused.Load() || b.Objects("")[code] != "new" {
			t.Errorf("%s: got %v and %q; refused: %v", code, err, b.Objects(""), refused.Load())
		}
	}
}

func TestUploadRefusesWhatBucketsCannotHold(t *testing.T) {
	b := newBucket(t)
	for url, file := range map[string]File{
		"s3://lab/a/../b": fileOf("", "x"), "s3://lab//a": fileOf("", "x"), "s3://lab/a": fileOf("../b", "x"), "s3://lab/b": {Name: "link"},
	} {
		if _, err := putAll(t.Context(), newClient(), url, true, file); err == nil || len(b.Objects("")) > 0 {
			t.Errorf("%s: got %v and %q", url, err, b.Objects(""))
		}
	}
}

func TestPartsReachTheLargestObject(t *testing.T) {
	var total int64
	for i := range 10_000 {
		size := partSize(firstPartSize, i)
		if total += size; size > 5<<30 {
			t.Fatalf("part %d has %d bytes", i, size)
		}
	}
	if total < 5<<40 {
		t.Errorf("the parts hold %d bytes", total)
	}
}
