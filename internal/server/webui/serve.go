package webui

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/protocol"
)

// Node provides the data that the page shows.
type Node interface {
	overview.ScriptSource
	recap.Source
	// Program returns how the user runs meshnode for this node.
	Program() string
	Status(ctx context.Context) (api.Status, error)
	Peers(ctx context.Context) ([]api.Peer, error)
	Checkup(ctx context.Context) ([]api.Finding, error)
	Activity(ctx context.Context) (api.Activity, error)
	Failures(ctx context.Context, job protocol.CID) ([]api.CommandFailure, error)
	FindJobs(ctx context.Context, q api.JobQuery) (api.JobList, error)
	JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error)
	JobUsage(ctx context.Context, job protocol.CID) (api.JobUsage, error)
	Explain(ctx context.Context, job protocol.CID, task string) (api.Explanation, error)
	Logs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error
	FollowLogs(ctx context.Context, job protocol.CID, each func(api.LogPart) error) (api.JobStatus, error)
}

// Minimum intervals between queries to the node. The browser polls once per second, and a killed
// node must show as dead within two seconds.
const (
	membersInterval = 300 * time.Millisecond
	jobsInterval    = time.Second
	checkupInterval = 5 * time.Second
)

// policy restricts the page to its own files and server. Browsers that support Trusted Types also
// refuse to interpret text as markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

//go:embed static
var static embed.FS

// Serve serves a node's page to holders of the pass until ctx is done, and then closes ln. The
// listener must come from loopback.Listen.
func Serve(ctx context.Context, ln net.Listener, n Node, pass *Pass, log *slog.Logger) error {
	return newServer(n, pass).serve(ctx, ln, log)
}

func (s *server) serve(ctx context.Context, ln net.Listener, log *slog.Logger) error {
	defer s.querier.close()
	s.life = ctx
	if err := loopback.Serve(ctx, ln, s.routes(), log); err != nil {
		return fmt.Errorf("serving the page: %w", err)
	}
	return nil
}

type server struct {
	node      Node
	pass      *Pass
	querier   *querier
	records   *records
	galleries galleries
	links     downloads
	life      context.Context // canceled at shutdown, to end streaming responses

	status   cached[api.Status]
	peers    cached[[]api.Peer]
	checkup  cached[[]api.Finding]
	jobs     cached[api.JobList]
	activity cached[api.Activity]
}

func newServer(n Node, pass *Pass) *server {
	return &server{
		node: n, pass: pass, life: context.Background(), querier: newQuerier(),
		records: newRecords(n), galleries: newGalleries(), links: newDownloads(),
		status:  cached[api.Status]{interval: membersInterval, query: n.Status},
		peers:   cached[[]api.Peer]{interval: membersInterval, query: n.Peers},
		checkup: cached[[]api.Finding]{interval: checkupInterval, expensive: true, query: n.Checkup},
		jobs: cached[api.JobList]{interval: jobsInterval, expensive: true, query: func(ctx context.Context) (api.JobList, error) {
			return n.FindJobs(ctx, api.JobQuery{Limit: maxJobs, AllOpen: true, SkipBacklog: true})
		}},
		activity: cached[api.Activity]{interval: activityInterval, query: n.Activity},
	}
}

func (s *server) routes() http.Handler {
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic(err) // the directory is embedded
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("POST /api/enter", s.enter)
	s.handle(mux, "GET /api/mesh", s.mesh)
	s.handle(mux, "GET /api/jobs", s.search)
	s.handle(mux, "GET /api/jobs/{job}", withJob(s.job))
	s.handle(mux, "GET /api/jobs/{job}/script", withJob(s.script))
	s.handle(mux, "GET /api/jobs/{job}/task", withJob(s.task))
	s.handle(mux, "GET /api/jobs/{job}/logs", withJob(s.logs))
	mux.Handle("GET /api/jobs/{job}/logs/follow", s.authenticated(s.followLogs))
	s.actionRoutes(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if !ownOrigin(r) {
			http.Error(w, "requests from other websites are not allowed", http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// ownOrigin reports whether a request comes from the page itself, from following a link, or from a
// program other than a browser.
func ownOrigin(r *http.Request) bool {
	if origin := r.Header.Get("Origin"); origin != "" && origin != "http://"+r.Host {
		return false
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "same-origin", "none":
		return true
	}
	return r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Method == http.MethodGet // the user followed a link
}

// authenticated rejects requests without the token.
func (s *server) authenticated(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.pass.authorizes(r) {
			writeError(w, http.StatusUnauthorized, "not authorized: open the link that meshnode ui printed")
			return
		}
		h(w, r)
	})
}

// handle serves a route whose response is the result of f, as JSON, to holders of the token.
func (s *server) handle(mux *http.ServeMux, pattern string, f func(*http.Request) (any, error)) {
	mux.Handle(pattern, s.authenticated(func(w http.ResponseWriter, r *http.Request) {
		if v, err := f(r); err != nil {
			fail(w, err)
		} else {
			writeJSON(w, v)
		}
	}))
}

// withJob adapts f for a route with the wildcard {job}.
func withJob(f func(*http.Request, protocol.CID) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		id, err := protocol.ParseCID(r.PathValue("job"))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errBadRequest, err)
		}
		return f(r, id)
	}
}
