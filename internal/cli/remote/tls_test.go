package remote

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// newTLSServer returns a server, and a file with the authority of its certificate.
func newTLSServer(t *testing.T, h http.Handler) (server *httptest.Server, authority string) {
	server = httptest.NewUnstartedServer(h)
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // clients refuse its certificate on purpose
	server.StartTLS()
	t.Cleanup(server.Close)
	authority = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return server, authority
}

func checkUntrusted(t *testing.T, c *Client, url string) {
	t.Helper()
	got, err := download(t, c, url)
	checkDownload(t, got, err, "certificate")
	if err != nil && strings.Contains(err.Error(), "gave up") {
		t.Errorf("a refused certificate was retried: %v", err)
	}
}

func TestWebOverTLS(t *testing.T) {
	var plainRequests atomic.Int64
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { plainRequests.Add(1) }))
	defer plain.Close()
	other, _ := newTLSServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" || r.Referer() != "" || r.URL.RawQuery != "" {
			t.Errorf("another server got %s with %v", r.URL, r.Header)
		}
		io.WriteString(w, text)
	}))
	redirects := map[string]string{"/moved": "/file", "/other": other.URL + "/file", "/plain": plain.URL + "/file"}
	server, authority := newTLSServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if to := redirects[r.URL.Path]; to != "" {
			http.Redirect(w, r, to, http.StatusFound)
		} else {
			io.WriteString(w, text)
		}
	}))
	base := "https://user:secret@" + server.Listener.Addr().String()
	c := newClient()
	checkUntrusted(t, c, base+"/file")
	var err error
	if c.webTLS, err = trusting(authority); err != nil {
		t.Fatal(err)
	}
	for path, wantErr := range map[string]string{"/file": "", "/moved": "", "/other": "", "/plain": "from https to http"} {
		got, err := download(t, c, base+path+"?sig=secret")
		checkDownload(t, got, err, wantErr)
	}
	if plainRequests.Load() != 0 {
		t.Error("a redirect to http was followed")
	}
}

func TestBucketOverTLS(t *testing.T) {
	b := newBucket(t)
	behind, err := url.Parse(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	server, authority := newTLSServer(t, httputil.NewSingleHostReverseProxy(behind))
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	checkUntrusted(t, newClient(), "s3://lab/a")
	t.Setenv("AWS_CA_BUNDLE", authority)
	if _, err := putAll(t.Context(), newClient(), "s3://lab/a", false, fileOf("", text)); err != nil {
		t.Fatal(err)
	}
	got, err := download(t, newClient(), "s3://lab/a")
	checkDownload(t, got, err, "")

	b.Inject(func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		if r.URL.Path == "/elsewhere" {
			t.Error("a signed request followed a redirect")
		}
		http.Redirect(w, r, b.URL+"/elsewhere", http.StatusTemporaryRedirect)
	})
	got, err = download(t, newClient(), "s3://lab/a")
	checkDownload(t, got, err, "307")
}
