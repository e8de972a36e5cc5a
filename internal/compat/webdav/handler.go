package webdav

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"path"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

const (
	// maxRequests limits the requests that are served concurrently.
	maxRequests = 32
	// maxDocument limits the XML body of a request.
	maxDocument = 64 << 10
)

// New returns a handler that serves a file system.
func New(tree *treefs.FS, log *slog.Logger) http.Handler {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &handler{tree: tree, log: log, locks: newLockTable(), slots: make(chan struct{}, maxRequests)}
}

type handler struct {
	tree  *treefs.FS
	log   *slog.Logger
	locks *lockTable
	slots chan struct{} // holds one element for each request in progress
}

// request is an HTTP request together with the current state of the resource that it names.
type request struct {
	*http.Request
	name   string       // clean path of the resource
	info   api.FileInfo // zero if the resource does not exist
	tokens []string     // lock tokens submitted in the If header
}

// methods maps each supported method to its implementation.
var methods = map[string]struct {
	serve    func(*handler, http.ResponseWriter, *request) error
	modifies bool
}{
	"GET":       {(*handler).get, false},
	"HEAD":      {(*handler).get, false},
	"POST":      {(*handler).get, false},
	"OPTIONS":   {(*handler).options, false},
	"PROPFIND":  {(*handler).propfind, false},
	"PROPPATCH": {(*handler).proppatch, true},
	"PUT":       {(*handler).put, true},
	"MKCOL":     {(*handler).mkcol, true},
	"DELETE":    {(*handler).delete, true},
	"COPY":      {(*handler).copy, true},
	"MOVE":      {(*handler).move, true},
	"LOCK":      {(*handler).lock, true},
	"UNLOCK":    {(*handler).unlock, true},
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	loopback.Sandbox(w.Header())
	var err error
	select {
	case h.slots <- struct{}{}:
		defer func() { <-h.slots }()
		err = h.serve(w, r)
	default:
		err = loopback.Errorf(http.StatusServiceUnavailable, "the limit of %d concurrent requests is reached; try again", maxRequests)
	}
	if err != nil {
		h.log.Debug("webdav request failed", "method", r.Method, "path", r.URL.Path, "error", err)
		writeError(w, err)
	}
}

// serve runs the checks that all methods share, and then the method.
func (h *handler) serve(w http.ResponseWriter, r *http.Request) (err error) {
	method, known := methods[r.Method]
	switch {
	case !sameOrigin(r):
		return loopback.Errorf(http.StatusForbidden, "cross-origin requests are not allowed")
	case !known:
		return loopback.Errorf(http.StatusBadRequest, "the method %s is not supported", r.Method)
	case method.modifies && h.tree.ReadOnly():
		return loopback.Errorf(http.StatusForbidden, "the server is read-only")
	}
	if r.Method != "PUT" {
		r.Body = http.MaxBytesReader(w, r.Body, maxDocument)
	}
	q := &request{Request: r, name: path.Join("/", r.URL.Path)}
	if q.info, err = h.find(r.Context(), q.name); err != nil {
		return err
	}
	if method.modifies && !preconditionsHold(r.Header, q.info) {
		return errPrecondition
	}
	if err := h.checkIf(q); err != nil {
		return err
	}
	return method.serve(h, w, q)
}

// find returns the current state of a path, or the zero FileInfo if nothing is there. It bypasses
// the attribute cache, because clients base synchronization and overwrites on the result.
func (h *handler) find(ctx context.Context, name string) (api.FileInfo, error) {
	info, err := h.tree.Refresh(ctx, name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, api.ErrNotFolder) {
		return api.FileInfo{}, nil
	}
	return info, err
}

// visible reports whether info describes a resource that clients can see.
func visible(info api.FileInfo) bool { return exists(info) && info.Kind != api.KindLink }

func (h *handler) options(w http.ResponseWriter, r *request) error {
	allow := "OPTIONS, LOCK, PUT, MKCOL"
	switch r.info.Kind {
	case api.KindFolder:
		allow = "OPTIONS, LOCK, DELETE, PROPPATCH, COPY, MOVE, UNLOCK, PROPFIND"
	case api.KindFile:
		allow = "OPTIONS, LOCK, GET, HEAD, POST, DELETE, PROPPATCH, COPY, MOVE, UNLOCK, PROPFIND, PUT"
	}
	w.Header().Set("Allow", allow)
	w.Header().Set("DAV", "1, 2")
	w.Header().Set("MS-Author-Via", "DAV") // Microsoft Office opens files read-only without it
	return nil
}

// sameOrigin reports whether a request comes from a program or from a page of this server.
// Browsers identify the origin of the page that made the request.
func sameOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "none" && site != "same-origin" {
		return false
	}
	origin := r.Header.Get("Origin")
	if origin == "" {
		return true
	}
	u, err := url.Parse(origin)
	return err == nil && u.Scheme == "http" && u.Host == r.Host
}
