package ocitest

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"time"
)

// Registry serves images on loopback, in every repository.
type Registry struct {
	Host string

	mu        sync.Mutex
	blobs     Blobs
	tags      map[string]string
	gets      map[string]int // by tag or digest
	intercept func(http.ResponseWriter, *http.Request) bool
}

// NewRegistry starts a registry, which lasts as long as the test.
func NewRegistry(t testing.TB) *Registry {
	r := &Registry{blobs: Blobs{}, tags: map[string]string{}, gets: map[string]int{}}
	server := httptest.NewServer(http.HandlerFunc(r.serve))
	t.Cleanup(server.Close)
	r.Host = server.Listener.Addr().String()
	return r
}

// Push points a tag at an image, or at an index of several. It returns the reference and the digest.
func (r *Registry) Push(tag string, images ...Image) (reference, digest string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tags[tag], _ = r.blobs.Add(images...)["digest"].(string)
	return r.Host + "/lab/tools:" + tag, r.tags[tag]
}

// Gets returns how often the content of a tag or a digest was requested.
func (r *Registry) Gets(name string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gets[name]
}

// Intercept lets f answer requests, which it reports. Nil removes it.
func (r *Registry) Intercept(f func(http.ResponseWriter, *http.Request) (answered bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.intercept = f
}

func (r *Registry) serve(w http.ResponseWriter, q *http.Request) {
	name := path.Base(q.URL.Path)
	r.mu.Lock()
	digest := name
	if !strings.HasPrefix(name, "sha256:") {
		digest = r.tags[name]
	}
	if q.Method == http.MethodGet {
		r.gets[name]++
	}
	data, intercept := r.blobs[digest], r.intercept
	r.mu.Unlock()
	switch {
	case intercept != nil && intercept(w, q), q.URL.Path == "/v2/":
	case data == nil:
		http.Error(w, `{"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]}`, http.StatusNotFound)
	default:
		w.Header().Set("Docker-Content-Digest", digest)
		http.ServeContent(w, q, "", time.Time{}, bytes.NewReader(data))
	}
}
