package oci

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/oci/ocitest"
	"github.com/meshnode/meshnode/internal/cli/remote"
)

func TestRegistry(t *testing.T) {
	isolate(t)
	r, img := ocitest.NewRegistry(t), sample("amd64", 1)
	ref, digest := r.Push("v1", img)
	pinned := r.Host + "/lab/tools@" + digest
	for _, text := range []string{ref, "docker://" + ref, "http://" + ref, pinned, ref + "@" + digest} {
		if p := mustPull(t, text, img); p.digest != digest {
			t.Errorf("%s has the digest %s, not %s", text, p.digest, digest)
		}
	}
	mustFail(t, ref+"x", "check the image's name and tag")

	for _, content := range [][]byte{img.Config(), ocitest.Gzip(img.Layers[0])} {
		r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
			if strings.HasSuffix(q.URL.Path, ocitest.Digest(content)) {
				w.Write(append([]byte{content[0] + 1}, content[1:]...))
				return true
			}
			return false
		})
		mustFail(t, ref, ErrDigest.Error())
	}
	r.Intercept(func(_ http.ResponseWriter, q *http.Request) bool {
		if strings.HasSuffix(q.URL.Path, digest) {
			q.URL.Path = "/v2/" // whose answer is empty
		}
		return false
	})
	mustFail(t, pinned, ErrDigest.Error())
}

func TestManifestsAreRequestedOnce(t *testing.T) {
	isolate(t)
	r, cache := ocitest.NewRegistry(t), t.TempDir()
	for seed := range byte(2) {
		img := sample("amd64", seed)
		ref, digest := r.Push("moving", img)
		for range 2 {
			if p, err := pull(t.Context(), ref, cache, "amd64"); err != nil || p.digest != digest {
				t.Fatalf("got %s, %v; want %s", p.digest, err, digest)
			}
		}
		if manifests, configs := r.Gets("moving"), r.Gets(ocitest.Digest(img.Config())); manifests != int(seed)+1 || configs != 1 {
			t.Errorf("the registry has served %d manifests and %d configurations", manifests, configs)
		}
	}
}

func TestPlatforms(t *testing.T) {
	isolate(t)
	r := ocitest.NewRegistry(t)
	plain, newer, arm, windows := sample("amd64", 1), sample("amd64", 2), sample("arm64", 3), sample("amd64", 4)
	newer.Variant, windows.OS = "v3", "windows"
	ref, _ := r.Push("all", windows, newer, plain, arm, ocitest.Image{OS: "unknown", Arch: "unknown"})
	mustPull(t, ref, plain)
	if n := r.Gets(ocitest.Digest(arm.Config())); n != 0 {
		t.Errorf("a platform that is not wanted got %d requests", n)
	}
	if p, err := pull(t.Context(), ref, "", "amd64", "arm64", "riscv64"); err != nil || len(p.variants) != 2 || p.variants[1].Platform.Arch != "arm64" {
		t.Errorf("got %+v, %v", p.variants, err)
	}
	_, err := pull(t.Context(), ref, "", "riscv64")
	if lacks, ok := errors.AsType[*PlatformError](err); !ok || !slices.Equal(lacks.Offered, []string{"windows/amd64", "linux/amd64", "linux/arm64"}) {
		t.Errorf("got %v", err)
	}
	ref, _ = r.Push("arm", arm)
	mustFail(t, ref, "it was built for linux/arm64")
}

func TestBrokenDownloadResumes(t *testing.T) {
	isolate(t)
	r, img := ocitest.NewRegistry(t), sample("amd64", 1)
	ref, _ := r.Push("v1", img)
	blob := ocitest.Gzip(img.Layers[0])
	var resumedAt atomic.Value
	r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
		if !strings.HasSuffix(q.URL.Path, ocitest.Digest(blob)) {
			return false
		}
		if rest := q.Header.Get("Range"); rest != "" {
			resumedAt.Store(rest)
			return false
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(blob)))
		w.Write(blob[:100_000])
		return true
	})
	if mustPull(t, ref, img); resumedAt.Load() != "bytes=100000-" {
		t.Errorf("the download resumed with %v", resumedAt.Load())
	}
}

func TestCredentials(t *testing.T) {
	config := filepath.Join(isolate(t), "config.json")
	r, img := ocitest.NewRegistry(t), sample("amd64", 1)
	ref, _ := r.Push("v1", img)
	login := base64.StdEncoding.EncodeToString([]byte("ada:s3cret"))
	helpers := ocitest.Write(t, map[string][]byte{"docker-credential-test": []byte("#!/bin/sh\necho '{\"Username\": \"ada\", \"Secret\": \"s3cret\"}'\n")})
	t.Setenv("PATH", helpers)

	blob := ocitest.Gzip(img.Layers[0])
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Authorization") != "" {
			t.Error("the credentials have followed a redirect")
		}
		w.Write(blob)
	}))
	defer storage.Close()

	for challenge, accepted := range map[string]string{`Basic realm="lab"`: "Basic " + login, `Bearer realm="http://` + r.Host + `/token"`: "Bearer t0ken"} {
		r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
			switch given := q.Header.Get("Authorization"); {
			case q.URL.Path == "/token" && given == "Basic "+login:
				fmt.Fprint(w, `{"token": "t0ken"}`)
			case given != accepted:
				w.Header().Set("WWW-Authenticate", challenge)
				w.WriteHeader(http.StatusUnauthorized)
			case strings.HasSuffix(q.URL.Path, ocitest.Digest(blob)):
				http.Redirect(w, q, storage.URL, http.StatusTemporaryRedirect)
			default:
				return false
			}
			return true
		})
		for settings, failure := range map[string]string{
			`{"auths": {"HOST": {"auth": "` + login + `"}}}`: "",
			`{"credHelpers": {"HOST": "test"}}`:              "",
			`{}`:                                             "docker login " + r.Host,
			`{"credsStore": "missing"}`:                      "credential helper",
		} {
			if err := os.WriteFile(config, []byte(strings.Replace(settings, "HOST", r.Host, 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			if failure == "" {
				mustPull(t, ref, img)
			} else {
				mustFail(t, ref, failure)
			}
		}
	}
}

// logIn stores credentials for a registry, and returns them as a request has them.
func logIn(t *testing.T, r *ocitest.Registry) string {
	login := base64.StdEncoding.EncodeToString([]byte("ada:s3cret"))
	settings := fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, r.Host, login)
	if err := os.WriteFile(filepath.Join(isolate(t), "config.json"), settings, 0o600); err != nil {
		t.Fatal(err)
	}
	return login
}

// challenge makes a request for a token necessary.
func challenge(w http.ResponseWriter, q *http.Request) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+q.Host+`/token"`)
	w.WriteHeader(http.StatusUnauthorized)
}

// TestEveryRequestOutlastsAnOutage fails the first GET of each kind of request.
func TestEveryRequestOutlastsAnOutage(t *testing.T) {
	r, img := ocitest.NewRegistry(t), sample("amd64", 1)
	ref, _ := r.Push("v1", img, sample("arm64", 2))
	logIn(t, r)
	refuse := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
	}
	cutOff := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		fmt.Fprint(w, "{")
	}
	for _, c := range []struct {
		path  string // a regular expression
		fault http.HandlerFunc
	}{
		{"^/v2/$", refuse(http.StatusTooManyRequests)},
		{"^/token$", refuse(http.StatusTooManyRequests)},
		{"/manifests/v1$", refuse(http.StatusServiceUnavailable)},
		{"/manifests/v1$", cutOff},
		{"/manifests/sha256:", refuse(http.StatusTooManyRequests)},
	} {
		path := regexp.MustCompile(c.path)
		var failed atomic.Bool
		r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
			switch {
			case q.Method == http.MethodGet && path.MatchString(q.URL.Path) && !failed.Swap(true):
				c.fault(w, q)
			case q.URL.Path == "/token":
				fmt.Fprint(w, `{"token": "t0ken"}`)
			case q.Header.Get("Authorization") != "Bearer t0ken":
				challenge(w, q)
			default:
				return false
			}
			return true
		})
		if _, err := pull(t.Context(), ref, "", "amd64"); err != nil || !failed.Load() {
			t.Errorf("%s: got %v; the fault has occurred: %v", c.path, err, failed.Load())
		}
	}
}

func TestLongRateLimitFailsAtOnce(t *testing.T) {
	isolate(t)
	r := ocitest.NewRegistry(t)
	ref, _ := r.Push("v1", sample("amd64", 1))
	r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
		if !strings.Contains(q.URL.Path, "/manifests/") {
			return false
		}
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	mustFail(t, ref, "asks to try again in")
	mustFail(t, ref, "docker login")
}

func TestErrorsHaveNoCredentials(t *testing.T) {
	r := ocitest.NewRegistry(t)
	ref, _ := r.Push("v1", sample("amd64", 1))
	login := logIn(t, r)
	echo := func(status int, format string) http.HandlerFunc {
		return func(w http.ResponseWriter, q *http.Request) {
			w.WriteHeader(status)
			fmt.Fprintf(w, format, q.Header.Get("Authorization"))
		}
	}
	for _, c := range []struct {
		path, want string
		answer     http.HandlerFunc
	}{
		{"/token", "400 Bad Request", echo(http.StatusBadRequest, "cannot parse %q")},
		{"/token", "no token", echo(http.StatusOK, `{"request": %q}`)},
		{"/v1", "403 Forbidden (DENIED)", echo(http.StatusForbidden, `{"errors": [{"code": "DENIED", "message": %q}]}`)},
		{"/v1", "redirects endlessly", http.RedirectHandler("v1?signature=t0ken", http.StatusFound).ServeHTTP},
	} {
		r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
			switch {
			case strings.HasSuffix(q.URL.Path, c.path):
				c.answer(w, q)
			case q.URL.Path == "/token":
				fmt.Fprint(w, `{"token": "t0ken"}`)
			default:
				challenge(w, q)
			}
			return true
		})
		_, err := pull(t.Context(), ref, "", "amd64")
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, login) || strings.Contains(text, "t0ken") {
			t.Errorf("got %q, want %q without credentials", text, c.want)
		}
	}
}

func TestOtherServersGetNoCredentials(t *testing.T) {
	r, img := ocitest.NewRegistry(t), sample("amd64", 1)
	ref, _ := r.Push("v1", img)
	logIn(t, r)
	var redirected atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if given := q.Header.Get("Authorization"); given != "" || q.URL.Path == "/foreign" {
			t.Errorf("another server got a request for %s with %q", q.URL, given)
		}
		redirected.Store(true)
		if q.URL.Path == "/token" {
			w.WriteHeader(http.StatusForbidden)
		} else {
			challenge(w, q)
		}
	}))
	defer other.Close()
	blob := ocitest.Gzip(img.Layers[0])
	descriptor := func(kind string, data []byte) string {
		return fmt.Sprintf(`{"mediaType": "application/vnd.oci.image.%s", "digest": %q, "size": %d, "urls": ["%s/foreign"]}`,
			kind, ocitest.Digest(data), len(data), other.URL)
	}
	var layers []string
	for _, layer := range img.Layers {
		layers = append(layers, descriptor("layer.nondistributable.v1.tar+gzip", ocitest.Gzip(layer)))
	}
	r.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
		switch {
		case q.URL.Path == "/token":
			fmt.Fprint(w, `{"token": "t0ken"}`)
		case q.Header.Get("Authorization") != "Bearer t0ken":
			challenge(w, q)
		case strings.HasSuffix(q.URL.Path, "/v1"):
			fmt.Fprintf(w, `{"config": %s, "layers": [%s]}`, descriptor("config.v1+json", img.Config()), strings.Join(layers, ","))
		case strings.HasSuffix(q.URL.Path, ocitest.Digest(blob)):
			http.Redirect(w, q, other.URL, http.StatusTemporaryRedirect)
		default:
			return false
		}
		return true
	})
	if mustFail(t, ref, "401 Unauthorized"); !redirected.Load() {
		t.Error("the redirect was not followed")
	}
}

// noNetwork answers every request itself.
type noNetwork struct{}

func (noNetwork) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{Body: http.NoBody}, nil
}

func TestPlainHTTPIsChosen(t *testing.T) {
	for _, c := range []struct {
		registry, url  string
		asked, allowed bool
	}{
		{registry: "127.0.0.1", url: "http://localhost:5000/token", allowed: true},
		{registry: "::1", url: "http://[::1]:5000/v2/", allowed: true},
		{registry: "127.0.0.1", url: "http://other.example/token"},
		{registry: "registry.example", url: "https://other.example/token", allowed: true},
		{registry: "registry.example", url: "http://registry.example/v2/"},
		{registry: "registry.example", url: "http://127.0.0.1/v2/"},
		{registry: "registry.example", url: "http://registry.example:5001/token", asked: true, allowed: true},
		{registry: "registry.example", url: "http://other.example/token", asked: true},
	} {
		guard := &tlsGuard{next: noNetwork{}, registry: c.registry, asked: c.asked}
		if _, err := guard.RoundTrip(httptest.NewRequest(http.MethodGet, c.url, nil)); errors.Is(err, remote.ErrPlainHTTP) == c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestUntrustedCertificateIsRefused(t *testing.T) {
	isolate(t)
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	mustFail(t, server.Listener.Addr().String()+"/tools", "SSL_CERT_FILE")
}
