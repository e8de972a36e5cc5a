package remote

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/cli/remote/remotetest"
)

const (
	internalError = `<?xml version="1.0" encoding="UTF-8"?> <Error><Code>InternalError</Code><Message>secret</Message></Error>`
	accessDenied  = `<Error><Code>AccessDenied</Code><Message>secret</Message></Error>`
	loginPage     = `<!DOCTYPE html><html><body>secret</body></html>`
)

// answerOnce answers the first request whose method and URL contain part with the status 200 and a body.
func answerOnce(t *testing.T, part, body string) remotetest.Fault {
	var answered atomic.Bool
	t.Cleanup(func() {
		if !answered.Load() {
			t.Errorf("no request had %q", part)
		}
	})
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if !strings.Contains(r.Method+r.URL.String(), part) || answered.Swap(true) {
			server.ServeHTTP(w, r)
			return
		}
		io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/xml")
		io.WriteString(w, body)
	}
}

// checkError checks for success, or else for an error that contains want and none of the response's text.
func checkError(t *testing.T, err error, want string) {
	t.Helper()
	got := fmt.Sprint(err)
	if (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestListingIsWholeOrFails(t *testing.T) {
	b := newBucket(t)
	const count = 1001 // more than a page
	for i := range count {
		b.Put(fmt.Sprint("d/", i), "1")
	}
	page := func(elements string) string { return "<ListBucketResult>" + elements + "</ListBucketResult>" }
	for name, c := range map[string]struct{ secondPage, wantErr string }{
		"a transient error":      {internalError, ""},
		"an error in the page":   {page("<Error><Code>ServiceUnavailable</Code></Error>"), ""},
		"an empty body":          {"", ""},
		"half a document":        {"<ListBucketResult><Contents><Key>d/9", ""},
		"a refusal":              {accessDenied, "AccessDenied"},
		"an error without code":  {"<Error></Error>", "200 OK with an error"},
		"a web page":             {loginPage, "is not S3's"},
		"another document":       {"<ListAllMyBucketsResult></ListAllMyBucketsResult>", "is not S3's"},
		"no token":               {page("<IsTruncated>true</IsTruncated>"), "how to continue"},
		"a token without a flag": {page("<NextContinuationToken>x</NextContinuationToken>"), "how to continue"},
	} {
		t.Run(name, func(t *testing.T) {
			b.Inject(answerOnce(t, "continuation-token", c.secondPage))
			s, err := newClient().Select(t.Context(), "s3://lab/d/")
			checkError(t, err, c.wantErr)
			if err == nil && len(s.Objects) != count {
				t.Errorf("got %d of %d objects", len(s.Objects), count)
			}
		})
	}
}

func TestListingThatMakesNoProgressFails(t *testing.T) {
	b := newBucket(t)
	var pages atomic.Int64
	b.Inject(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		const page = "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>x</NextContinuationToken></ListBucketResult>"
		fmt.Fprintf(w, page, pages.Add(1) < 10)
	})
	_, err := newClient().Select(t.Context(), "s3://lab/d/")
	checkError(t, err, "how to continue")
}

func TestUploadIsStoredOrFails(t *testing.T) {
	requests := map[string]struct{ part, content string }{
		"whole":    {"PUT", "small"},
		"begin":    {"?uploads", text},
		"part":     {"partNumber=2", text},
		"complete": {"POST/lab/a?uploadId", text},
	}
	for request, r := range requests {
		for answer, c := range map[string]struct{ body, wantErr string }{
			"a transient error": {internalError, ""},
			"half an error":     {internalError[:60], ""},
			"a refusal":         {accessDenied, "AccessDenied"},
			"a web page":        {loginPage, "is not S3's"},
		} {
			t.Run(request+"/"+answer, func(t *testing.T) {
				b := newBucket(t)
				b.Inject(answerOnce(t, r.part, c.body))
				_, err := putAll(t.Context(), newClient(), "s3://lab/a", false, fileOf("", r.content))
				checkError(t, err, c.wantErr)
				if got := b.Objects("")["a"]; err == nil && got != r.content {
					t.Errorf("the object has %d of %d bytes", len(got), len(r.content))
				}
			})
		}
	}
}

func TestUploadNeedsAnID(t *testing.T) {
	b := newBucket(t)
	b.Inject(answerOnce(t, "?uploads", "<InitiateMultipartUploadResult></InitiateMultipartUploadResult>"))
	to, err := newClient().Target("s3://lab/a")
	if err != nil {
		t.Fatal(err)
	}
	checkError(t, to.CheckWritable(t.Context()), "is not S3's")
}

func TestRemovalIsDoneOrFails(t *testing.T) {
	for body, wantErr := range map[string]string{internalError: "", accessDenied: "AccessDenied"} {
		b := newBucket(t)
		b.Put("a", "old")
		b.Inject(answerOnce(t, "DELETE", body))
		to, err := newClient().Target("s3://lab/a")
		if err != nil {
			t.Fatal(err)
		}
		err = to.Remove(t.Context())
		checkError(t, err, wantErr)
		if err == nil && len(b.Objects("")) > 0 {
			t.Error("the object is still there")
		}
	}
}

func TestErrorIsNotDownloaded(t *testing.T) {
	b := newBucket(t)
	b.Put("a", text)
	b.Put("error.xml", accessDenied)
	for _, bucket := range []string{"s3://lab/", b.URL + "/lab/"} {
		for body, wantErr := range map[string]string{internalError: "", accessDenied: "AccessDenied"} {
			b.Inject(answerOnce(t, "GET/lab/a", body))
			got, err := download(t, newClient(), bucket+"a")
			checkDownload(t, got, err, wantErr)
		}

		b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			w.Header().Set("Content-Type", "application/xml")
			server.ServeHTTP(w, r)
		})
		if got, err := download(t, newClient(), bucket+"error.xml"); err != nil || got != accessDenied {
			t.Errorf("a stored file that looks like an error gave %q and %v", got, err)
		}
	}
}

func TestObjectThatEndsWithItsConnection(t *testing.T) {
	b := newBucket(t)
	b.Put("a", text)
	for name, c := range map[string]struct {
		keepsETag bool // so that the size from the earlier request applies
		sent      int
		wantErr   string
	}{
		"whole":                {true, len(text), ""},
		"cut off":              {true, 1000, ""},
		"cut off without size": {false, 1000, "does not say where the file ends"},
	} {
		t.Run(name, func(t *testing.T) {
			b.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
				if !remotetest.IsDownload(r) || r.Header.Get("Range") != "" {
					server.ServeHTTP(w, r)
					return
				}
				whole := httptest.NewRecorder()
				server.ServeHTTP(whole, r)
				if c.keepsETag {
					w.Header().Set("ETag", whole.Header().Get("ETag"))
				}
				w.Header().Set("Last-Modified", whole.Header().Get("Last-Modified"))
				w.Header().Set("Transfer-Encoding", "identity")
				io.WriteString(w, text[:c.sent])
			})
			got, err := download(t, newClient(), "s3://lab/a")
			checkDownload(t, got, err, c.wantErr)
		})
	}
}

// TestShortRangeIsNotTheEnd resumes a file of unknown size from a server that limits the length of ranges.
func TestShortRangeIsNotTheEnd(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		rest := r.Header.Get("Range")
		switch {
		case r.Method == http.MethodHead:
		case rest == "":
			io.WriteString(remotetest.CutOff(w, 30_000), text)
		default:
			start, _ := strconv.Atoi(strings.Trim(rest, "bytes=-"))
			r.Header.Set("Range", fmt.Sprint(rest, start+30_000))
			http.ServeContent(w, r, "a.txt", time.Time{}, strings.NewReader(text))
		}
	}))
	defer server.Close()
	got, err := download(t, newClient(), server.URL+"/a.txt")
	checkDownload(t, got, err, "")
}
