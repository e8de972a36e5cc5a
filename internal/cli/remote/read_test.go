package remote

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/cli/remote/remotetest"
	"github.com/meshnode/meshnode/protocol"
)

// text is long enough for several reads, and no two parts of it are alike.
var text = func() string {
	var b strings.Builder
	for i := range 20_000 {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}()

func newClient() *Client {
	return &Client{retryTimeout: 200 * time.Millisecond, firstPause: time.Millisecond, partSize: 16 << 10}
}

func newBucket(t *testing.T) *remotetest.Bucket {
	b := remotetest.New(t)
	for _, variable := range b.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	return b
}

func download(t *testing.T, c *Client, url string) (string, error) {
	s, err := c.Select(t.Context(), url)
	if err != nil {
		return "", err
	}
	r, err := s.Objects[0].Open(t.Context())
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}

// checkDownload checks for all of text, or else for an error that contains wantErr and no secret.
func checkDownload(t *testing.T, got string, err error, wantErr string) {
	t.Helper()
	switch {
	case wantErr == "" && (err != nil || got != text):
		t.Errorf("got %d of %d bytes, and %v", len(got), len(text), err)
	case wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr)):
		t.Errorf("got %d bytes and %v, want %q", len(got), err, wantErr)
	case err != nil && (strings.Contains(err.Error(), "secret") || errors.Is(err, io.EOF)):
		t.Errorf("got %v", err)
	}
}

func TestWebDownload(t *testing.T) {
	old := time.Unix(1e9, 0)
	serve := func(w http.ResponseWriter, r *http.Request, tag string, modified time.Time) {
		if tag != "" {
			w.Header().Set("ETag", tag)
		}
		http.ServeContent(w, r, "a.txt", modified, strings.NewReader(text))
	}
	cut := func(w http.ResponseWriter) http.ResponseWriter { return remotetest.CutOff(w, 30_000) }
	version := func(gets int64) string { return fmt.Sprintf(`"%d"`, gets) }
	// The target of such a redirect is valid for one download.
	redirectOnce := func(prefix string) func(http.ResponseWriter, *http.Request, int64) {
		return func(w http.ResponseWriter, r *http.Request, gets int64) {
			switch {
			case r.URL.Path == "/a.txt":
				http.Redirect(w, r, fmt.Sprint(prefix, gets+1), http.StatusFound)
			case r.Method == http.MethodHead || r.RequestURI == fmt.Sprint(prefix, gets):
				serve(cut(w), r, `"1"`, old)
			default:
				w.WriteHeader(http.StatusForbidden)
			}
		}
	}
	for name, c := range map[string]struct {
		handle  func(w http.ResponseWriter, r *http.Request, earlierGets int64)
		wantErr string
	}{
		"resumes by ETag": {handle: func(w http.ResponseWriter, r *http.Request, _ int64) { serve(cut(w), r, `"1"`, time.Time{}) }},
		"resumes by time": {handle: func(w http.ResponseWriter, r *http.Request, _ int64) { serve(cut(w), r, `W/"1"`, old) }},
		"resumes without ranges": {handle: func(w http.ResponseWriter, r *http.Request, gets int64) {
			if r.Header.Del("Range"); gets == 0 {
				w = cut(w)
			}
			serve(w, r, `"1"`, old)
		}},
		"outlasts an outage": {handle: func(w http.ResponseWriter, r *http.Request, gets int64) {
			if gets == 1 || gets == 2 {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			serve(cut(w), r, `"1"`, old)
		}},
		"allows only GET": {handle: func(w http.ResponseWriter, r *http.Request, _ int64) {
			if r.Method != http.MethodGet {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			serve(w, r, `"1"`, old)
		}},
		"redirects": {handle: func(w http.ResponseWriter, r *http.Request, _ int64) {
			if r.URL.Path != "/b" {
				http.Redirect(w, r, "/b", http.StatusFound)
			} else if r.Referer() == "" {
				serve(w, r, `"1"`, old)
			}
		}},
		"redirects to changing mirrors": {handle: func(w http.ResponseWriter, r *http.Request, gets int64) {
			if r.URL.Path == "/a.txt" {
				http.Redirect(w, r, fmt.Sprint("/", gets), http.StatusFound)
			} else {
				serve(cut(w), r, `"`+r.URL.Path+`"`, old)
			}
		}},
		"renews a signature":  {handle: redirectOnce("/b?X-Amz-Signature=")},
		"replaces its target": {redirectOnce("/b?release="), "beyond the first 30000 bytes"},
		"changes its weak ETag": {func(w http.ResponseWriter, r *http.Request, gets int64) {
			serve(cut(w), r, "W/"+version(gets), old)
		}, "changed"},
		"has no length": {handle: func(w http.ResponseWriter, _ *http.Request, _ int64) {
			w.Header().Set("Content-Type", "text/html") // as scripts do by default
			io.WriteString(w, text)
		}},
		"truncates chunks": {func(w http.ResponseWriter, r *http.Request, _ int64) {
			if r.Method == http.MethodGet {
				io.WriteString(cut(w), text)
			}
		}, "no ETag"},
		"marks no end": {func(w http.ResponseWriter, _ *http.Request, _ int64) {
			w.Header().Set("Transfer-Encoding", "identity")
			io.WriteString(w, text)
		}, "where the file ends"},
		"has only a recent time": {func(w http.ResponseWriter, r *http.Request, _ int64) {
			serve(cut(w), r, "", time.Now().Add(time.Minute))
		}, "no ETag"},
		"changes at a break":    {func(w http.ResponseWriter, r *http.Request, gets int64) { serve(cut(w), r, version(gets), old) }, "changed"},
		"changes with no break": {func(w http.ResponseWriter, r *http.Request, gets int64) { serve(w, r, version(gets), old) }, "changed"},
		"ignores If-Range": {func(w http.ResponseWriter, r *http.Request, gets int64) {
			r.Header.Del("If-Range")
			serve(cut(w), r, version(gets), old)
		}, "changed"},
		"sends a later range": {func(w http.ResponseWriter, r *http.Request, gets int64) {
			if gets > 0 {
				r.Header.Set("Range", "bytes=100000-")
			}
			serve(cut(w), r, `"1"`, old)
		}, "not requested"},
		"makes no progress": {func(w http.ResponseWriter, r *http.Request, _ int64) { serve(remotetest.CutOff(w, 0), r, `"1"`, old) }, "gave up"},
		"repeats its first bytes": {func(w http.ResponseWriter, r *http.Request, _ int64) {
			r.Header.Set("Range", "bytes=0-99")
			serve(w, r, `"1"`, old)
		}, "beyond the first 100 bytes"},
		"is missing": {func(w http.ResponseWriter, r *http.Request, _ int64) {
			http.Error(w, r.URL.String(), http.StatusNotFound)
		}, "404"},
		"shows a login form": {func(w http.ResponseWriter, _ *http.Request, _ int64) {
			io.WriteString(w, "<!DOCTYPE html><form>")
		}, "web page"},
		"compresses a login form": {func(w http.ResponseWriter, _ *http.Request, _ int64) {
			w.Header().Set("Content-Type", "Text/HTML")
			w.Header().Set("Content-Encoding", "gzip")
			compressed := gzip.NewWriter(w)
			io.WriteString(compressed, "<form>"+text)
			compressed.Close()
		}, "web page"},
		"redirects badly": {func(w http.ResponseWriter, _ *http.Request, _ int64) {
			w.Header().Set("Location", "/%zz?sig=secret")
			w.WriteHeader(http.StatusFound)
		}, "Location"},
		"redirects endlessly": {func(w http.ResponseWriter, r *http.Request, _ int64) {
			http.Redirect(w, r, r.URL.String(), http.StatusFound)
		}, "endlessly"},
	} {
		t.Run(name, func(t *testing.T) {
			var gets atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				earlier := gets.Load()
				if r.Method == http.MethodGet {
					gets.Add(1)
				}
				c.handle(w, r, earlier)
			}))
			defer server.Close()
			client := newClient()
			if c.wantErr != "gave up" {
				client.retryTimeout = time.Minute
			}
			got, err := download(t, client, "http://user:secret@"+server.Listener.Addr().String()+"/a.txt?sig=secret")
			checkDownload(t, got, err, c.wantErr)
		})
	}
}

func TestStalledDownloadResumes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		if r.Method == http.MethodHead || r.Header.Get("Range") != "" {
			http.ServeContent(w, r, "a.txt", time.Time{}, strings.NewReader(text))
			return
		}
		io.WriteString(w, text[:50_000])
		<-r.Context().Done()
	}))
	defer server.Close()
	got, err := download(t, &Client{stallTimeout: 200 * time.Millisecond, firstPause: time.Millisecond}, server.URL+"/a.txt")
	checkDownload(t, got, err, "")
}

func TestBucketDownload(t *testing.T) {
	b := newBucket(t)
	for _, changes := range []bool{false, true} {
		b.Put("a", text)
		b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			w.Header().Set("Expires", "0")
			if changes && r.Header.Get("Range") != "" {
				b.Put("a", strings.ReplaceAll(text, "1", "2"))
			}
			server.ServeHTTP(remotetest.CutOff(w, 30_000), r)
		})
		got, err := download(t, newClient(), "s3://lab/a")
		if !changes {
			checkDownload(t, got, err, "")
		} else if !errors.Is(err, ErrChanged) {
			t.Errorf("got %v for an object that changed", err)
		}
	}
}

func TestBucketInOtherRegion(t *testing.T) {
	b := newBucket(t)
	b.Put("a", text)
	b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if strings.Contains(r.Header.Get("Authorization"), "/eu-west-3/") {
			server.ServeHTTP(w, r)
			return
		}
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-3")
		w.WriteHeader(http.StatusMovedPermanently)
	})
	got, err := download(t, newClient(), "s3://lab/a")
	checkDownload(t, got, err, "")
}

func TestSelect(t *testing.T) {
	b := newBucket(t)
	for _, key := range []string{
		"d/a.csv", "d/b.txt", "d/.c.csv", "d/sub/e.csv", "d2/f", "odd [1]{2}*", "up/../x", "double//x", "slash/x/", "both/x", "both/x/y", "h/m/x",
	} {
		b.Put(key, "1")
	}
	for _, key := range []string{"d/", "d/sub/", "h", "h/m", "empty"} {
		b.Put(key, "")
	}
	for url, want := range map[string]string{
		"d/a.csv":      ": a.csv",
		"empty":        ": empty",
		"odd [1]{2}*":  ": odd [1]{2}*",
		"d":            "d: .c.csv a.csv b.txt sub/e.csv",
		"d/sub/":       "sub: e.csv",
		"d/sub/.":      "sub: e.csv",
		"h":            "h: m/x",
		"./d/sub":      "d/sub: e.csv",
		"d/./sub/*":    "sub: e.csv",
		"./d/a.csv":    "d: a.csv",
		"d/*.csv":      ": a.csv",
		"d/.*":         ": .c.csv",
		"d/**/*.csv":   ": a.csv sub/e.csv",
		"d/[ab].???":   ": a.csv b.txt",
		"d/*/":         ": sub/e.csv",
		"d?":           ": d2/f",
		"d/a":          "no object has",
		"d/a.csv/":     "no object has",
		"d/*.gz":       "no object matches",
		"d/[":          "malformed",
		"d/..":         "cannot be the path",
		"up":           "cannot be the path",
		"double":       "cannot be the path",
		"slash":        "cannot be the path",
		"both":         "both an object and a prefix",
		"a?sig=secret": "s3://lab/a: no object",
	} {
		s, err := newClient().Select(t.Context(), "s3://lab/"+url)
		got := s.Dir + ":"
		for _, o := range s.Objects {
			got += " " + o.Name
		}
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q and %v, want %q", url, got, err, want)
		}
		if isMissing := strings.Contains(want, "no object"); isMissing != errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func TestListingResumes(t *testing.T) {
	b := newBucket(t)
	const count = 1100 // more than a page
	for i := range count {
		b.Put(fmt.Sprint("d/", i), "1")
	}
	var failed atomic.Bool
	b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Query().Has("continuation-token") && !failed.Swap(true) {
			w = remotetest.CutOff(w, 1000)
		}
		server.ServeHTTP(w, r)
	})
	if s, err := newClient().Select(t.Context(), "s3://lab/d/"); err != nil || len(s.Objects) != count || !failed.Load() {
		t.Errorf("got %d objects and %v", len(s.Objects), err)
	}
}

func TestIndex(t *testing.T) {
	newBucket(t) // for its cache directory
	o := Object{address: "a", Size: 1, tag: "1"}
	untagged := Object{address: "b"}
	var first, later Index
	first.Remember(o, someCID)
	first.Remember(untagged, someCID)
	if err := first.Save(); err != nil {
		t.Fatal(err)
	}
	if got := later.Lookup(o); got != someCID {
		t.Errorf("got %q", got)
	}
	for _, other := range []Object{
		untagged, {address: "b", Version: o.Version}, {address: "a", Size: 2, tag: "1"}, {address: "a", Size: 1, tag: "2"},
	} {
		if later.Lookup(other).Defined() {
			t.Errorf("%+v is known", other)
		}
	}
}

var someCID, _ = protocol.ParseCID("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku")
