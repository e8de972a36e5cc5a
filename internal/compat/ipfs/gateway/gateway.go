package gateway

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/protocol"
)

// Prefix is the path prefix of all gateway routes.
const Prefix = "/ipfs/"

const (
	// maxRequests limits concurrent requests, each of which holds a few 1 MiB blocks.
	maxRequests = 32
	// resolveTimeout limits path resolution. Looking for a missing block queries many nodes.
	resolveTimeout = 45 * time.Second
)

// Source reads DAGs. *node.Node implements it.
type Source interface {
	// Blocks returns a getter for the blocks under root, on any node. The getter returns
	// dag.ErrNotFound for a missing block.
	Blocks(ctx context.Context, root protocol.CID) dag.Getter
}

// New returns a handler for paths that begin with Prefix.
func New(source Source, log *slog.Logger) http.Handler {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &handler{source: source, log: log, semaphore: make(chan struct{}, maxRequests)}
}

type handler struct {
	source    Source
	log       *slog.Logger
	semaphore chan struct{} // semaphore that limits concurrent requests
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	loopback.Sandbox(header)
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		header.Set("Allow", "GET, HEAD")
		h.fail(w, r, loopback.Errorf(http.StatusMethodNotAllowed, "method %s is not allowed: the gateway is read only", r.Method))
		return
	}
	select {
	case h.semaphore <- struct{}{}:
		defer func() { <-h.semaphore }()
	default:
		header.Set("Retry-After", "1")
		h.fail(w, r, loopback.Errorf(http.StatusServiceUnavailable, "too many concurrent requests (the limit is %d); try again", maxRequests))
		return
	}
	if err := h.serve(w, r); err != nil {
		h.fail(w, r, err)
	}
}

// serve writes the response. If it returns an error, it has written nothing.
func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	q, err := parse(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	late := time.AfterFunc(resolveTimeout, func() { cancel(errResolveTimeout) })
	found, err := h.resolve(ctx, q)
	if err == nil && q.format == asCAR {
		found.only, err = q.scope.blocks(ctx, found.get, found.cid)
	}
	switch {
	case !late.Stop():
		return errResolveTimeout
	case err != nil:
		return err
	}
	w.Header().Set("X-Ipfs-Path", q.escapedPath)
	switch q.format {
	case asBlock:
		return serveBlock(w, r, found)
	case asCAR:
		return h.serveCAR(w, r, q, found)
	}
	return serveContent(w, r, q, found)
}

// errResolveTimeout is returned when resolveTimeout expires.
var errResolveTimeout = loopback.Errorf(http.StatusGatewayTimeout, "content not found within %v; the nodes that hold it may be down", resolveTimeout)

// fail writes err as a plain-text response.
func (h *handler) fail(w http.ResponseWriter, r *http.Request, err error) {
	status, text := http.StatusInternalServerError, err.Error()
	var refused *loopback.StatusError
	switch {
	case r.Context().Err() != nil: // the client disconnected, or the node is stopping
		status, text = http.StatusServiceUnavailable, "the request was canceled"
	case errors.As(err, &refused):
		status = refused.Status
	case errors.Is(err, fs.ErrNotExist):
		status, text = http.StatusNotFound, "no such file or folder: "+text
	case errors.Is(err, dag.ErrNotFound):
		status, text = http.StatusNotFound, "no live node has it: "+text
	default:
		h.log.Info("gateway request failed", "path", r.URL.Path, "error", err)
	}
	http.Error(w, text, status)
}
