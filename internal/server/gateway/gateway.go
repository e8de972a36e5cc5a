package gateway

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Prefix begins the path of everything that is served.
const Prefix = "/ipfs/"

const (
	// maxRequests bounds the requests that are served at once: each holds a few
	// blocks of 1 MiB.
	maxRequests = 32
	// resolveWithin is how long it may take to find what a path names: a block that
	// is nowhere is asked for at many nodes.
	resolveWithin = 45 * time.Second
)

// contentPolicy shows pages in a sandbox: without scripts and forms, and with an
// origin of their own.
const contentPolicy = "sandbox"

// Source reads DAGs; a node is one.
type Source interface {
	// Blocks reads blocks of the DAG under root, wherever they are. It fails with
	// storage.ErrNotFound.
	Blocks(ctx context.Context, root protocol.CID) storage.Getter
}

// New returns a handler for paths that begin with Prefix.
func New(source Source, log *slog.Logger) http.Handler {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &handler{source: source, log: log, places: make(chan struct{}, maxRequests)}
}

type handler struct {
	source Source
	log    *slog.Logger
	places chan struct{} // one for each request under way
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", contentPolicy)
	header.Set("Referrer-Policy", "no-referrer") // a CID is all that it takes to read a file
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		header.Set("Allow", "GET, HEAD")
		h.fail(w, r, refuse(http.StatusMethodNotAllowed, "%s is not served: everything here is read only", r.Method))
		return
	}
	select {
	case h.places <- struct{}{}:
		defer func() { <-h.places }()
	default:
		header.Set("Retry-After", "1")
		h.fail(w, r, refuse(http.StatusServiceUnavailable, "%d requests are being served, and no more at once; try again", maxRequests))
		return
	}
	if err := h.serve(w, r); err != nil {
		h.fail(w, r, err)
	}
}

// serve answers, or fails before it has begun to.
func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	q, err := parse(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	late := time.AfterFunc(resolveWithin, func() { cancel(errLate) })
	found, err := h.resolve(ctx, q)
	switch {
	case !late.Stop():
		return errLate
	case err != nil:
		return err
	}
	w.Header().Set("X-Ipfs-Path", q.shown)
	switch q.format {
	case asBlock:
		return serveBlock(w, r, found)
	case asCAR:
		return h.serveCAR(w, r, q, found)
	}
	return serveContent(w, r, q, found)
}

// refusal is an error with the status that says it.
type refusal struct {
	status int
	text   string
}

func (e *refusal) Error() string { return e.text }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

// errLate ends a search.
var errLate = refuse(http.StatusGatewayTimeout, "it was not found within %v; the nodes that hold it may be down", resolveWithin)

// fail answers with an error, as text.
func (h *handler) fail(w http.ResponseWriter, r *http.Request, err error) {
	status, text := http.StatusInternalServerError, err.Error()
	var refused *refusal
	switch {
	case r.Context().Err() != nil: // the client is gone, or the node is being stopped
		status, text = http.StatusServiceUnavailable, "the request was ended"
	case errors.As(err, &refused):
		status = refused.status
	case errors.Is(err, fs.ErrNotExist):
		status, text = http.StatusNotFound, "there is no such file or folder: "+text
	case errors.Is(err, storage.ErrNotFound):
		status, text = http.StatusNotFound, "no live node has it: "+text
	default:
		h.log.Info("gateway request failed", "path", r.URL.Path, "error", err)
	}
	http.Error(w, text, status)
}
