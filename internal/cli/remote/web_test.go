package remote

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/cli/remote/remotetest"
)

func TestIsPage(t *testing.T) {
	for head, want := range map[string]bool{
		"\ufeff\ufeff<p>":                          true,
		"\ufeff<!DOCTYPE html>":                    true,
		"<?xml version=\"1.0\"?>\n<!DOCTYPE html>": true,
		"\n<meta charset=utf-8>":                   true,
		"<!--\nLicense":                            true,
		"<!doctype html\n PUBLIC":                  true,
		"Warning: no session\n<HTML lang=en>":      true,
		"\xff\xfe<\x00p\x00>\x00":                  true,
		"":                                         false,
		"id,text\n1,<b>bold</b>\n":                 false,
		`{"page": "<html>"}`:                       false,
		"index.html\x00\x00<html>":                 false,
		"<?xml version=\"1.0\"?><rows><title>":     false,
		"<urn:a> <urn:b> <urn:c> .":                false,
	} {
		if got := isPage([]byte(head)); got != want {
			t.Errorf("%q: got %v", head, got)
		}
	}
}

// TestReuse selects a URL twice. All its targets have the same size and time.
func TestReuse(t *testing.T) {
	for _, c := range []struct {
		header, first, second string
		want                  bool
	}{
		{"Location", "/v1", "/v1", true},
		{"Location", "/v1", "/v2", false},
		{"Location", "/v?id=1&sig=a", "/v?id=2&sig=a", false},
		{"Location", "/v?se=1", "/v?se=2", false},
		{"Location", "/v?Expires=1&Signature=a", "/v?Expires=2&Signature=b", true},
		{"ETag", `W/"1"`, `W/"1"`, true},
		{"ETag", `W/"1"`, `W/"2"`, false},
		{"Cache-Control", "no-cache", "no-cache", true},
		{"Cache-Control", "private, No-Store", "", false},
		{"Vary", "*", "*", false},
	} {
		newBucket(t) // for its cache directory
		var value atomic.Value
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(c.header, value.Load().(string))
			if c.header == "Location" && r.URL.Path == "/latest" {
				w.WriteHeader(http.StatusFound)
				return
			}
			http.ServeContent(w, r, "a.txt", time.Unix(1e9, 0), strings.NewReader(text))
		}))
		t.Cleanup(server.Close)
		selectWith := func(v string) Object {
			value.Store(v)
			s, err := newClient().Select(t.Context(), server.URL+"/latest")
			if err != nil {
				t.Fatal(err)
			}
			return s.Objects[0]
		}
		var index Index
		index.Remember(selectWith(c.first), someCID)
		if got := index.Lookup(selectWith(c.second)).Defined(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// TestResumeAtAnotherTarget cuts a download off, after which its target fails. Both targets have the same ETag.
func TestResumeAtAnotherTarget(t *testing.T) {
	for name, c := range map[string]struct {
		status  int // of the first target; 0 drops the connection
		second  string
		wantErr error
	}{
		"expired token":  {http.StatusForbidden, text, nil},
		"failing mirror": {http.StatusServiceUnavailable, text, nil},
		"dead mirror":    {0, text, nil},
		"another end":    {http.StatusForbidden, text[:len(text)-1] + "x", nil},
		"another start":  {http.StatusForbidden, "x" + text[1:], ErrChanged},
		"another size":   {http.StatusForbidden, text + "x", ErrChanged},
	} {
		t.Run(name, func(t *testing.T) {
			var current atomic.Value
			current.Store("/f?id=1")
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("ETag", `"1"`)
				switch {
				case r.URL.Path == "/latest":
					http.Redirect(w, r, current.Load().(string), http.StatusFound)
				case r.RequestURI == "/f?id=2":
					http.ServeContent(w, r, "a.txt", time.Time{}, strings.NewReader(c.second))
				case r.Header.Get("Range") == "":
					http.ServeContent(remotetest.CutOff(w, 30_000), r, "a.txt", time.Time{}, strings.NewReader(text))
				case c.status == 0:
					panic(http.ErrAbortHandler)
				default:
					w.WriteHeader(c.status)
				}
			}))
			defer server.Close()
			client := &Client{firstPause: time.Millisecond}
			s, err := client.Select(t.Context(), server.URL+"/latest")
			if err != nil {
				t.Fatal(err)
			}
			r, err := s.Objects[0].Open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()

			current.Store("/f?id=2")
			got, err := io.ReadAll(r)
			if !errors.Is(err, c.wantErr) {
				t.Fatalf("got %v, want %v", err, c.wantErr)
			}
			if err == nil && (string(got) != c.second || r.Object.target.RawQuery != "id=2") {
				t.Errorf("got %d bytes as the content of %s", len(got), r.Object.target)
			}
		})
	}
}

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"5": 5 * time.Second, "-1": 0, "soon": 0, "Mon, 01 Jan 2024 10:01:00 GMT": time.Minute, "Mon, 01 Jan 2024 09:00:00 GMT": 0,
	} {
		h := http.Header{"Retry-After": {value}, "Date": {"Mon, 01 Jan 2024 10:00:00 GMT"}}
		if got := retryAfter(h, time.Now()); got != want {
			t.Errorf("%s: got %v, want %v", value, got, want)
		}
	}

	b := newBucket(t)
	b.Put("a", text)
	for _, url := range []string{"s3://lab/a", b.URL + "/lab/a"} {
		for seconds, wantErr := range map[int]string{1: "", 3600: "asks to try again in"} {
			opens := sync.OnceValue(func() time.Time { return time.Now().Add(time.Duration(seconds) * time.Second) })
			var refused atomic.Int64
			b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
				if time.Now().After(opens()) {
					server.ServeHTTP(w, r)
					return
				}
				refused.Add(1)
				w.Header().Set("Retry-After", strconv.Itoa(seconds))
				w.WriteHeader(http.StatusTooManyRequests)
			})
			got, err := download(t, &Client{firstPause: time.Millisecond}, url)
			checkDownload(t, got, err, wantErr)
			if refused.Load() != 1 {
				t.Errorf("%s: %d requests were refused", url, refused.Load())
			}
		}
	}
}
