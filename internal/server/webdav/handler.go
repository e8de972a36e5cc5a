package webdav

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"syscall"

	"golang.org/x/net/webdav"

	"github.com/meshnode/meshnode/internal/server/local"
	"github.com/meshnode/meshnode/internal/server/treefs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/storage"
)

// Bounds of a request.
const (
	// maxRequests bounds those that are served at once.
	maxRequests = 32
	// maxDocument bounds the XML that some come with.
	maxDocument = 64 << 10
)

// contentPolicy shows pages of the tree in a sandbox: their scripts could change it.
const contentPolicy = "sandbox"

// folderText is for who opens the address of a folder in a browser.
const folderText = "This is a folder, which browsers cannot show: open its address as a network folder in a file manager, or with rclone. For a browser there is: meshnode ui\n"

// New returns a handler that serves a file system.
func New(tree *treefs.FS, log *slog.Logger) http.Handler {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	h := &handler{tree: tree, log: log, places: make(chan struct{}, maxRequests)}
	h.dav = webdav.Handler{FileSystem: files{tree}, LockSystem: newLocks(), Logger: h.logged}
	return h
}

type handler struct {
	tree   *treefs.FS
	log    *slog.Logger
	dav    webdav.Handler
	places chan struct{} // one for each request under way
}

// call is one request.
type call struct {
	replaces bool       // a file takes the place of another
	err      error      // the last of the tree
	failure  error      // the first error of the tree other than a missing file
	base     *node.Base // makes an upload conditional
}

type callKey struct{}

func callOf(ctx context.Context) *call {
	if c, ok := ctx.Value(callKey{}).(*call); ok {
		return c
	}
	return &call{}
}

// note remembers an error of the tree for the answer: the library has one status for many,
// and sees what is not there only if nothing is around that.
func note(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	callOf(ctx).err = err
	if errors.Is(err, fs.ErrNotExist) {
		return fs.ErrNotExist
	}
	if c := callOf(ctx); c.failure == nil && err != io.EOF {
		c.failure = err
	}
	return err
}

func (h *handler) logged(r *http.Request, err error) {
	if err != nil {
		h.log.Debug("webdav request failed", "method", r.Method, "path", r.URL.Path, "error", err)
	}
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", contentPolicy)
	header.Set("Referrer-Policy", "no-referrer")
	select {
	case h.places <- struct{}{}:
		defer func() { <-h.places }()
	default:
		header.Set("Retry-After", "1")
		http.Error(w, fmt.Sprintf("%d requests are being served, and no more at once; try again", maxRequests), http.StatusServiceUnavailable)
		return
	}
	c := &call{}
	if status, text := h.refuses(w, r, c); status != 0 {
		http.Error(w, text, status)
		return
	}
	r = r.WithContext(context.WithValue(r.Context(), callKey{}, c))
	if r.Method == "PROPFIND" {
		h.propfind(w, r, c)
		return
	}
	h.dav.ServeHTTP(&answer{ResponseWriter: w, call: c, get: r.Method == "GET"}, r)
}

// propfind buffers the response, because the library sends 207 before it lists the folder and
// skips what it cannot list.
func (h *handler) propfind(w http.ResponseWriter, r *http.Request, c *call) {
	buffer := httptest.NewRecorder()
	h.dav.ServeHTTP(buffer, r)
	if c.failure != nil {
		http.Error(w, c.failure.Error(), statusOf(c.failure, http.StatusServiceUnavailable))
		return
	}
	maps.Copy(w.Header(), buffer.Header())
	w.WriteHeader(buffer.Code)
	_, _ = buffer.Body.WriteTo(w) // fails only if the client has gone
}

// refuses says why a request is not for the library, which trusts its clients.
func (h *handler) refuses(w http.ResponseWriter, r *http.Request, c *call) (status int, text string) {
	if !sameOrigin(r) {
		return http.StatusForbidden, "pages of other websites are not served here"
	}
	switch r.Method {
	case "OPTIONS", "GET", "HEAD":
		return 0, ""
	case "PROPFIND":
		r.Body = http.MaxBytesReader(w, r.Body, maxDocument)
		if d := r.Header.Get("Depth"); d != "0" && d != "1" {
			return http.StatusForbidden, `<?xml version="1.0" encoding="utf-8"?><D:error xmlns:D="DAV:"><D:propfind-finite-depth/></D:error>`
		}
		return 0, ""
	}
	if h.tree.ReadOnly() {
		return http.StatusForbidden, "everything here is served for reading only"
	}
	switch r.Method {
	case "PUT":
		if r.Header.Get("Content-Range") != "" {
			return http.StatusNotImplemented, "a part of a file cannot be put, only all of it"
		}
		info, err := h.tree.Refresh(r.Context(), r.URL.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return statusOf(err, http.StatusServiceUnavailable), err.Error()
		}
		if !preconditionsHold(r.Header, info) {
			return http.StatusPreconditionFailed, "the precondition does not hold"
		}
		if hasPreconditions(r.Header) {
			c.base = &node.Base{CID: info.CID, Strict: true}
		}
	case "LOCK":
		r.Body = http.MaxBytesReader(w, r.Body, maxDocument)
		boundLock(r)
	case "COPY", "MOVE":
		return h.refusesMove(r, c)
	default:
		r.Body = http.MaxBytesReader(w, r.Body, maxDocument)
	}
	return 0, ""
}

// refusesMove refuses to put something into itself or in the place of what it is in, which
// the library would remove before it finds out.
func (h *handler) refusesMove(r *http.Request, c *call) (status int, text string) {
	to, err := url.Parse(r.Header.Get("Destination"))
	if err != nil || to.Path == "" {
		return http.StatusBadRequest, "the destination is no URL"
	}
	src, dst := path.Join("/", r.URL.Path), path.Join("/", to.Path)
	if within(src, dst) || within(dst, src) {
		return http.StatusForbidden, "source and destination are in each other"
	}
	if r.Header.Get("Overwrite") == "" {
		r.Header.Set("Overwrite", "T") // as RFC 4918 has it, 10.6
	}
	info, err := h.dav.FileSystem.Stat(r.Context(), src)
	c.replaces = err == nil && !info.IsDir()
	return 0, ""
}

func within(at, name string) bool {
	return name == at || at == "/" || strings.HasPrefix(name, at+"/")
}

// sameOrigin reports whether a request is of a program, or of a page that was served here:
// browsers say where a page came from.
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

// answer replaces the statuses of the library that say too little.
type answer struct {
	http.ResponseWriter
	call     *call
	get      bool // which the library has for files only
	replaced bool // what is written after the status is of another one
}

func (a *answer) WriteHeader(status int) {
	better, text := status, ""
	if status >= http.StatusBadRequest && a.call.err != nil {
		better = statusOf(a.call.err, status)
	}
	switch {
	case better != status:
		text = a.call.err.Error()
	case a.get && status == http.StatusMethodNotAllowed:
		text = folderText
	}
	a.ResponseWriter.WriteHeader(better)
	if text != "" {
		a.replaced = true
		_, _ = a.ResponseWriter.Write([]byte(text)) // whoever is gone does not read it
	}
}

func (a *answer) Write(p []byte) (int, error) {
	if a.replaced {
		return len(p), nil
	}
	return a.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

func statusOf(err error, status int) int {
	var none *local.NotRunningError
	var silent *local.SilentError
	switch {
	case errors.As(err, &none), errors.As(err, &silent), errors.Is(err, local.ErrGone), errors.Is(err, local.ErrStopping):
		return http.StatusServiceUnavailable
	case errors.Is(err, storage.ErrFull), errors.Is(err, syscall.ENOSPC):
		return http.StatusInsufficientStorage
	case errors.Is(err, node.ErrUnreachable), errors.Is(err, node.ErrMaybe), errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	case errors.Is(err, node.ErrChanged):
		return http.StatusPreconditionFailed
	case errors.Is(err, fs.ErrPermission):
		return http.StatusForbidden
	case errors.Is(err, node.ErrInput):
		return http.StatusBadRequest
	}
	return status
}
