package webui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/jobfile"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/protocol"
)

// This file holds the page's actions: submitting, canceling and retrying jobs, and accessing files.
// Each request carries the token in a header, so other websites cannot forge one.

// Doer performs the page's actions. The page is read-only unless its Node is also a Doer.
type Doer interface {
	Submit(ctx context.Context, spec api.JobSpec, report api.Progress) (protocol.CID, error)
	Cancel(ctx context.Context, job protocol.CID) error
	Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (api.Retried, error)
	// Files lists a directory of the shared tree, including the holders of each file.
	Files(ctx context.Context, directory string) ([]api.FileInfo, error)
	// Store writes a file to the shared tree.
	Store(ctx context.Context, file string, r io.Reader) error
	// Find looks up a file in the shared tree, and Fetch writes its content to w.
	Find(ctx context.Context, file string) (api.FileInfo, error)
	Fetch(ctx context.Context, file api.FileInfo, w io.Writer) error
}

const (
	// maxRequest limits the size of a job submitted from the page.
	maxRequest = 64 << 10
	// maxFiles limits the entries in a directory listing.
	maxFiles = 2000
)

func (s *server) actionRoutes(mux *http.ServeMux) {
	d, able := s.node.(Doer)
	if !able {
		mux.Handle("GET /api/files", s.authenticated(func(w http.ResponseWriter, _ *http.Request) {
			writeError(w, http.StatusNotFound, "files are unavailable: meshnode ui was started with --read-only")
		}))
		return
	}
	s.handle(mux, "POST /api/jobs", func(r *http.Request) (any, error) {
		spec, err := readSpec(r)
		if err != nil {
			return nil, err
		}
		id, err := d.Submit(r.Context(), spec, func(int64, int64) {})
		return map[string]string{"job": id.String()}, err
	})
	s.handle(mux, "POST /api/jobs/{job}/cancel", withJob(func(r *http.Request, id protocol.CID) (any, error) {
		return struct{}{}, d.Cancel(r.Context(), id)
	}))
	s.handle(mux, "POST /api/jobs/{job}/retry", withJob(func(r *http.Request, id protocol.CID) (any, error) {
		latest, err := sent.ToRetry(r.Context(), s.node, id)
		if err != nil {
			return nil, err
		}
		return d.Retry(r.Context(), latest.Job, api.RetrySpec{})
	}))
	s.handle(mux, "POST /api/jobs/{job}/files/link", withJob(s.linkReturnedFile))
	mux.HandleFunc("GET /api/picture", s.picture)
	s.handle(mux, "GET /api/files", func(r *http.Request) (any, error) {
		all, err := d.Files(r.Context(), r.URL.Query().Get("path"))
		more := max(0, len(all)-maxFiles)
		return map[string]any{"files": append([]api.FileInfo{}, all[:len(all)-more]...), "more": more}, err
	})
	s.handle(mux, "GET /api/file", func(r *http.Request) (any, error) {
		return d.Find(r.Context(), r.URL.Query().Get("path"))
	})
	s.handle(mux, "POST /api/files/link", func(r *http.Request) (any, error) {
		f, err := d.Find(r.Context(), r.URL.Query().Get("path"))
		if err == nil && f.Kind != api.KindFile {
			err = fmt.Errorf("%w: %q is not a file", errBadRequest, f.Path)
		}
		if err != nil {
			return nil, err
		}
		fetch := func(ctx context.Context, w io.Writer) error { return d.Fetch(ctx, f, w) }
		return map[string]string{"once": s.links.add(download{name: f.Path, size: f.Size, write: fetch}, time.Now())}, nil
	})
	mux.HandleFunc("GET /api/download", func(w http.ResponseWriter, r *http.Request) {
		f, known := s.links.take(r.URL.Query().Get("once"), time.Now())
		if !known {
			writeError(w, http.StatusUnauthorized, "this link was already used or has expired; click the file again")
			return
		}
		f.send(r.Context(), w)
	})
	s.handle(mux, "PUT /api/files", func(r *http.Request) (any, error) {
		file := r.URL.Query().Get("path")
		if !path.IsAbs(file) || strings.HasSuffix(file, "/") {
			return nil, fmt.Errorf("%w: %q is not an absolute file path", errBadRequest, file)
		}
		return struct{}{}, d.Store(r.Context(), file, r.Body)
	})
}

var errBadRequest = errors.New("invalid request")

// readSpec decodes a job of one or two programs whose inputs are shared tree paths or CIDs.
func readSpec(r *http.Request) (spec api.JobSpec, err error) {
	var q struct {
		Name   string   `json:"name"`
		Map    string   `json:"map"` // same syntax as in meshnode run
		Reduce string   `json:"reduce"`
		Inputs []string `json:"inputs"`
	}
	if err := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxRequest)).Decode(&q); err != nil {
		return spec, fmt.Errorf("%w: %w", errBadRequest, err)
	}
	spec.Name, spec.Inputs = q.Name, q.Inputs
	if spec.Map, err = jobfile.Program(q.Map); err != nil {
		return spec, fmt.Errorf("%w: map program: %w", errBadRequest, err)
	}
	if q.Reduce != "" {
		p, err := jobfile.Program(q.Reduce)
		if err != nil {
			return spec, fmt.Errorf("%w: reduce program: %w", errBadRequest, err)
		}
		spec.Reduce = &p
	}
	// Local paths are reserved for the CLI. The page may read only content that all members can.
	local := func(in string) bool {
		_, err := protocol.ParseCID(in)
		return err != nil && !strings.HasPrefix(in, api.TreePrefix)
	}
	switch {
	case len(q.Inputs) == 0 || slices.ContainsFunc(q.Inputs, local):
		return spec, fmt.Errorf("%w: inputs must be shared tree paths, such as %s/data, or CIDs", errBadRequest, api.TreePrefix)
	case spec.Map.Path != "" || spec.Reduce != nil && spec.Reduce.Path != "":
		return spec, fmt.Errorf("%w: use exec:COMMAND or func:NAME; to run a program file, use: meshnode run", errBadRequest)
	}
	return spec, nil
}
