package localapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/pool/callhost"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// sandboxed is a node that may confine its commands.
type sandboxed interface {
	Tenants() *tenant.Set
}

var _ sandboxed = (*node.Node)(nil)

// tenantRoutes returns the API for confined commands. A route belongs here only if it takes no path
// on this machine, and does nothing that the commands' submitter could not do on its own node.
func (s *Server) tenantRoutes(t tenant.Tenant) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) {
		st := s.node.Status()
		reply(w, r, node.Status{ID: st.ID, Name: st.Name, Version: st.Version}, nil)
	})
	mux.HandleFunc("GET /v1/files/{cid}", withCID(s.cat))
	mux.HandleFunc("GET /v1/files/{cid}/size", withCID(s.size))
	mux.HandleFunc("POST /v1/calls", func(w http.ResponseWriter, r *http.Request) { s.runCallSession(w, r, s.decodeTenantSpec) })
	s.pipeRoutes(mux)
	cache := http.NewServeMux()
	s.cacheRoutes(cache)
	mux.Handle("GET /v1/cache/{key}", cache)
	mux.Handle("PUT /v1/cache/{key}", s.requireRole(t, protocol.SpaceMemo.Writer(), cache))
	s.tenantTreeRoutes(mux, t)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		fail(w, r, fmt.Errorf("%w: %s %s", ErrSandboxed, r.Method, r.URL.Path))
	})
	return mux
}

// requireRole refuses requests unless the tenant is a member with a role.
func (s *Server) requireRole(t tenant.Tenant, role string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.hasRole(t, role) {
			fail(w, r, fmt.Errorf("%w: its submitter is not known to have the role %s", ErrSandboxed, role))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hasRole reports whether a tenant is a member with a role.
func (s *Server) hasRole(t tenant.Tenant, role string) bool {
	return slices.ContainsFunc(s.node.Admitted(), func(a node.Admission) bool {
		return t == tenant.Of(a.ID, t.Network) && slices.Contains(a.Roles, role)
	})
}

// ErrSandboxed is the answer to a request that a confined command may not make.
var ErrSandboxed = errors.New("a task in a sandbox may not make this request")

// tenantSpec is the open frame of a confined command. It lists the permitted fields, so that a new
// field of node.CallSpec is closed to confined commands until it is added here.
type tenantSpec struct {
	Name     string            `json:"name"`
	Command  string            `json:"command"`
	Contents map[string][]byte `json:"contents"` // replaces Files
	Workers  int               `json:"workers"`
	Once     bool              `json:"once"`
	Process  bool              `json:"process"`
	Require  []string          `json:"require"`
	Node     string            `json:"node"`
	Here     bool              `json:"here"`
	Inside   string            `json:"inside"`
	Reserve  protocol.Require  `json:"reserve"`

	// These would be the owner's, so they are refused.
	Files   map[string]string `json:"files"`
	Secrets []string          `json:"secrets"`
}

// decodeTenantSpec is the specDecoder for confined commands.
func (s *Server) decodeTenantSpec(body []byte) (spec node.CallSpec, cleanUp func(), err error) {
	var t tenantSpec
	switch err := json.Unmarshal(body, &t); {
	case err != nil:
		return spec, nil, fmt.Errorf("%w: decoding the open frame: %w", node.ErrInput, err)
	case len(t.Files) > 0:
		return spec, nil, fmt.Errorf("%w: it names files on the node; send their contents instead", ErrSandboxed)
	case len(t.Secrets) > 0:
		return spec, nil, fmt.Errorf("%w: it names secrets of the node's owner", ErrSandboxed)
	case len(t.Contents) > protocol.MaxFiles:
		return spec, nil, fmt.Errorf("%w: the worker has %d files, but the limit is %d", node.ErrInput, len(t.Contents), protocol.MaxFiles)
	}
	spec = node.CallSpec{
		Name: t.Name, Command: t.Command, Files: map[string]string{}, Workers: t.Workers, Once: t.Once, Process: t.Process,
		Require: t.Require, Node: t.Node, Here: t.Here, Inside: t.Inside, Reserve: t.Reserve,
	}
	cleanUp = func() {
		for _, path := range spec.Files {
			_ = os.Remove(path) // the node clears the directory when it starts
		}
	}
	for name, content := range t.Contents {
		f, err := os.CreateTemp(filepath.Join(s.dir, "tmp"), "worker-")
		if err == nil {
			spec.Files[name] = f.Name()
			_, err = f.Write(content)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			cleanUp()
			return spec, nil, fmt.Errorf("storing the worker's files: %w", err)
		}
	}
	return spec, cleanUp, nil
}

// serveTenants serves the sockets of confined commands until stop is called. Their calls end with
// ctx.
func (s *Server) serveTenants(ctx context.Context) (stop func()) {
	n, ok := s.node.(sandboxed)
	if !ok || n.Tenants() == nil {
		return func() {}
	}
	open, closeAll := context.WithCancel(context.WithoutCancel(ctx))
	var serving sync.WaitGroup
	n.Tenants().Serve(func(t tenant.Tenant, dir string) (io.Closer, error) {
		ln, _, err := bind(dir) // replaces the socket of an earlier server
		if err != nil {
			return nil, err
		}
		server := &http.Server{
			Handler:           s.track(s.tenantRoutes(t)),
			BaseContext:       func(net.Listener) context.Context { return callhost.WithTenant(ctx, t) },
			ReadHeaderTimeout: 2 * time.Minute,
			IdleTimeout:       2 * time.Minute,
			MaxHeaderBytes:    16 << 10,
			ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		}
		guarded := &guardedListener{UnixListener: ln, check: s.ln.check, log: s.log}
		serving.Go(func() {
			defer context.AfterFunc(open, func() { _ = server.Close() })()
			_ = server.Serve(guarded) // a command notices if its socket fails
		})
		return server, nil
	})
	return func() {
		n.Tenants().Serve(nil)
		closeAll()
		serving.Wait()
	}
}
