package localapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/internal/server/gateway"
	"github.com/meshnode/meshnode/internal/server/sse"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// pollInterval is how often a route is polled for changes on behalf of an event stream.
const pollInterval = 500 * time.Millisecond

// routes returns the API described in docs/reference/http-api.md. A path that ends in a verb may
// take a long time.
func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", sse.Repeat(pollInterval, s.status))
	mux.HandleFunc("GET /v1/peers", sse.Repeat(pollInterval, s.peers))
	mux.HandleFunc("POST /v1/peers", withBody(s.meet))
	mux.HandleFunc("GET /v1/checkup", sse.Repeat(pollInterval, s.checkup))
	mux.HandleFunc("GET /v1/short", s.short)
	s.admissionRoutes(mux)
	s.secretRoutes(mux)
	mux.HandleFunc("POST /v1/drain", withBody(s.drain))
	mux.HandleFunc("POST /v1/undrain", s.undrain)
	mux.HandleFunc("POST /v1/pause", withBody(s.pause))
	mux.HandleFunc("POST /v1/resume", s.resume)
	mux.HandleFunc("POST /v1/add", s.add)
	mux.HandleFunc("GET /v1/files/{cid}", withCID(s.cat))
	mux.HandleFunc("POST /v1/files/{cid}/get", withCID(s.get))
	mux.HandleFunc("GET /v1/files/{cid}/size", withCID(s.size))
	mux.HandleFunc("GET /v1/files/{cid}/car", withCID(s.exportCAR))
	mux.HandleFunc("POST /v1/car", s.importCAR)
	mux.HandleFunc("POST /v1/filesets", s.holdFileSet)
	mux.Handle(gateway.Prefix, gateway.New(s.node, s.log))
	mux.HandleFunc("POST /v1/jobs", s.submit)
	mux.HandleFunc("POST /v1/plan", s.plan)
	mux.HandleFunc("GET /v1/jobs", sse.Repeat(pollInterval, s.jobs))
	mux.HandleFunc("GET /v1/regions/jobs", s.jobList)
	mux.HandleFunc("GET /v1/regions/peers", s.allPeers)
	mux.HandleFunc("GET /v1/jobs/{cid}", sse.Repeat(pollInterval, withCID(s.jobStatus)))
	mux.HandleFunc("GET /v1/jobs/{cid}/wait", withCID(s.wait))
	mux.HandleFunc("GET /v1/jobs/{cid}/result", withCID(s.result))
	mux.HandleFunc("GET /v1/jobs/{cid}/parts", withCID(s.parts))
	mux.HandleFunc("POST /v1/jobs/{cid}/parts", withCID(s.resultParts))
	mux.HandleFunc("GET /v1/jobs/{cid}/logs", withCID(s.logs))
	mux.HandleFunc("GET /v1/jobs/{cid}/logs/follow", withCID(s.followLogs))
	mux.HandleFunc("GET /v1/jobs/{cid}/record", withCID(s.record))
	mux.HandleFunc("GET /v1/jobs/{cid}/counters", withCID(s.counters))
	mux.HandleFunc("GET /v1/jobs/{cid}/done", withCID(s.done))
	mux.HandleFunc("GET /v1/jobs/{cid}/story", withCID(s.history))
	mux.HandleFunc("GET /v1/jobs/{cid}/commands", s.withBatch(serveCommands))
	mux.HandleFunc("GET /v1/jobs/{cid}/output", s.withBatch(serveOutput))
	mux.HandleFunc("GET /v1/jobs/{cid}/task", s.withBatch(serveTask))
	mux.HandleFunc("GET /v1/jobs/{cid}/task/input", s.withBatch(serveTaskInput))
	mux.HandleFunc("POST /v1/jobs/{cid}/retry", s.withBatch(serveRetry))
	mux.HandleFunc("POST /v1/jobs/{cid}/detach", withCID(s.detach))
	mux.HandleFunc("POST /v1/jobs/{cid}/cancel", withCID(s.cancel))
	mux.HandleFunc("POST /v1/jobs/{cid}/stop", withCID(s.stopJob))
	mux.HandleFunc("POST /v1/jobs/{cid}/remove", withCID(s.removeJob))
	mux.HandleFunc("POST /v1/calls", s.callSession)
	s.pipeRoutes(mux)
	s.maintenanceRoutes(mux)
	s.monitorRoutes(mux)
	s.valueRoutes(mux)
	s.cacheRoutes(mux)
	s.treeRoutes(mux)
	s.leaseRoutes(mux)
	s.pinRoutes(mux)
	s.ipfsRoutes(mux)
	return mux
}

func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	reply(w, r, s.node.Status(), nil)
}

func (s *Server) peers(w http.ResponseWriter, r *http.Request) {
	reply(w, r, s.node.Peers(), nil)
}

func (s *Server) meet(w http.ResponseWriter, r *http.Request, m meetRequest) {
	reply(w, r, struct{}{}, s.node.Meet(r.Context(), m.Addr))
}

// allPeers returns the members of all regions.
func (s *Server) allPeers(w http.ResponseWriter, r *http.Request) {
	peers, silent := s.node.AllPeers(r.Context())
	reply(w, r, peersReply{Peers: peers, Silent: silent}, nil)
}

func (s *Server) checkup(w http.ResponseWriter, r *http.Request) {
	reply(w, r, s.node.Checkup(r.Context()), nil)
}

// short reports the under-replicated content.
func (s *Server) short(w http.ResponseWriter, r *http.Request) {
	reply(w, r, s.node.Short(r.Context()), nil)
}

// drain drains the node. A client disconnect does not undo the drain: the node accepts no new work
// until it is undrained.
func (s *Server) drain(w http.ResponseWriter, r *http.Request, o node.DrainOptions) {
	stream(w, r, func(ctx context.Context, report func(node.DrainStatus)) (any, error) {
		return s.node.Drain(ctx, o, report)
	})
}

func (s *Server) undrain(w http.ResponseWriter, r *http.Request) {
	reply(w, r, struct{}{}, s.node.Undrain(r.Context()))
}

func (s *Server) add(w http.ResponseWriter, r *http.Request) {
	var q addRequest
	err := decodeBody(w, r, &q)
	if err == nil {
		err = absolute(q.Path)
	}
	if err != nil {
		fail(w, r, err)
		return
	}
	stream(w, r, func(ctx context.Context, report func(progress)) (any, error) {
		return s.node.AddFor(ctx, q.Path, q.Keep, encodeProgress(report))
	})
}

func (s *Server) cat(w http.ResponseWriter, r *http.Request, c protocol.CID) {
	raw(w, r, func(ctx context.Context, out io.Writer) (bool, error) {
		return false, s.node.Cat(ctx, c, out)
	})
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, c protocol.CID) {
	path, err := decodePath(w, r)
	if err != nil {
		fail(w, r, err)
		return
	}
	stream(w, r, func(ctx context.Context, report func(progress)) (any, error) {
		return nil, s.node.Get(ctx, c, path, encodeProgress(report))
	})
}

func (s *Server) size(w http.ResponseWriter, r *http.Request, c protocol.CID) {
	n, err := s.node.Size(r.Context(), c)
	reply(w, r, sizeReply{n}, err)
}

func encodeProgress(report func(progress)) node.Progress {
	return func(done, total int64) { report(progress{done, total}) }
}

// withBody adapts a handler for a request whose body is one JSON value.
func withBody[Q any](serve func(http.ResponseWriter, *http.Request, Q)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if err := decodeBody(w, r, &q); err != nil {
			fail(w, r, err)
			return
		}
		serve(w, r, q)
	}
}

// withCID adapts a handler for a route with a {cid} parameter.
func withCID(serve func(http.ResponseWriter, *http.Request, protocol.CID)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, err := pathCID(r)
		if err != nil {
			fail(w, r, err)
			return
		}
		serve(w, r, c)
	}
}

// pathCID parses the {cid} parameter.
func pathCID(r *http.Request) (protocol.CID, error) {
	c, err := protocol.ParseCID(r.PathValue("cid"))
	if err != nil {
		return "", fmt.Errorf("%w: %w", node.ErrInput, err)
	}
	return c, nil
}

// decodePath decodes a pathRequest. The path must be absolute, because the node and the client have
// different working directories.
func decodePath(w http.ResponseWriter, r *http.Request) (string, error) {
	var req pathRequest
	if err := decodeBody(w, r, &req); err != nil {
		return "", err
	}
	return req.Path, absolute(req.Path)
}

func absolute(path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%w: the path %q is not absolute", node.ErrInput, path)
	}
	return nil
}

// decodeBody decodes a JSON body. It reads to the end, because net/http detects a client disconnect
// only after that.
func decodeBody(w http.ResponseWriter, r *http.Request, v any) error {
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	if err != nil {
		return fmt.Errorf("%w: reading the request: %w", node.ErrInput, err)
	}
	return decodeRequest(r, b, v)
}

// reply writes v, or err if it is not nil.
func reply(w http.ResponseWriter, r *http.Request, v any, err error) {
	if err != nil {
		fail(w, r, err)
		return
	}
	b, err := json.Marshal(v)
	if err != nil {
		fail(w, r, fmt.Errorf("encoding the reply: %w", err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(b) // fails only if the client disconnected
}

// fail writes an error response.
func fail(w http.ResponseWriter, r *http.Request, err error) {
	body, status := encodeError(stopCause(r, err))
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

// stopCause replaces context.Canceled with ErrStopping if the node is shutting down.
func stopCause(r *http.Request, err error) error {
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(r.Context()), ErrStopping) {
		return ErrStopping
	}
	return err
}
