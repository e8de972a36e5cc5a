package route

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/server/sse"
)

const (
	// maxLine limits one line of a stream. A task's log has up to 1 MiB by default, but a job can
	// raise that, and escaping can lengthen it.
	maxLine = 64 << 20
	// reportInterval is the minimum time between the reports of a Watch, which are meant for people.
	reportInterval = 50 * time.Millisecond
)

// event is one line of a stream. Reports come first. The last line has Done set, which
// distinguishes a complete stream from a truncated one, and has a result, an error, or both.
type event struct {
	Report json.RawMessage `json:"report,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  *ErrorBody      `json:"error,omitempty"`
	Done   bool            `json:"done,omitempty"`
}

// Feed is a route that takes a Q, reports every P at the pace of its client, and ends with an A.
type Feed[Q, P, A any] struct {
	_     incomparable
	Route Route
}

func feed[Q, P, A any](pattern string, options ...option) Feed[Q, P, A] {
	return Feed[Q, P, A]{Route: newRoute(pattern, options)}
}

// Handle serves the route with f. An error before the first item becomes an error response.
func (s Feed[Q, P, A]) Handle(mux *http.ServeMux, f func(context.Context, Q, func(P) error) (A, error)) {
	s.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !s.Route.accept(w, r, &q) {
			return
		}
		s.Route.serveFeed(w, r, func(report func(any) error) (any, error) {
			return f(r.Context(), q, func(p P) error { return report(p) })
		})
	})
}

// Call calls the route. It stops at the first error from each, and returns it. If the node fails, the
// result is as much as the node had.
func (s Feed[Q, P, A]) Call(ctx context.Context, conn Conn, q Q, each func(P) error) (a A, err error) {
	err = s.Route.follow(ctx, conn, &q, &a, func(report []byte) error {
		var p P
		if err := s.Route.unmarshal(report, &p); err != nil {
			return err
		}
		return each(p)
	})
	return a, err
}

// serveFeed responds with all reports of work, and then with its result.
func (r Route) serveFeed(w http.ResponseWriter, req *http.Request, work func(report func(any) error) (any, error)) {
	lines := newLineWriter(w, req)
	if r.options&endless != 0 && lines.flush() != nil {
		return // the client disconnected
	}
	result, err := work(lines.report)
	if err != nil && !lines.began {
		Fail(w, req, err)
		return
	}
	lines.end(result, err)
}

// follow sends the request q, passes the JSON of every report to each, and decodes the result.
//
//go:noinline
func (r Route) follow(ctx context.Context, conn Conn, q, result any, each func(report []byte) error) error {
	return r.exchange(ctx, conn, q, func(resp *http.Response) error {
		lines := bufio.NewScanner(resp.Body)
		lines.Buffer(nil, maxLine)
		for lines.Scan() {
			var e event
			if err := r.unmarshal(lines.Bytes(), &e); err != nil {
				return err
			}
			if e.Done {
				return r.unmarshalLast(e, result)
			}
			if err := each(e.Report); err != nil {
				return err
			}
		}
		return conn.Lost(ctx, cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
	})
}

func (r Route) unmarshalLast(e event, result any) (err error) {
	if e.Result != nil {
		err = r.unmarshal(e.Result, result)
	}
	if e.Error != nil { // the result may then be absent or undecodable
		return e.Error.Decode()
	}
	return err
}

// Watch is like Feed, but skips to the latest report, so that a slow client never blocks the node.
type Watch[Q, P, A any] struct {
	_     incomparable
	Route Route
}

func watch[Q, P, A any](pattern string) Watch[Q, P, A] {
	return Watch[Q, P, A]{Route: Route{Pattern: pattern}}
}

// Handle serves the route with f. It writes at most one report per reportInterval.
func (s Watch[Q, P, A]) Handle(mux *http.ServeMux, f func(context.Context, Q, func(P)) (A, error)) {
	s.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !s.Route.accept(w, r, &q) {
			return
		}
		serveReports(w, r, &q, func(report func(P)) (any, error) { return f(r.Context(), q, report) })
	})
}

// Call calls the route. Report may be nil.
func (s Watch[Q, P, A]) Call(ctx context.Context, conn Conn, q Q, report func(P)) (a A, err error) {
	err = s.Route.follow(ctx, conn, &q, &a, func(data []byte) error {
		var p P
		if err := s.Route.unmarshal(data, &p); err != nil {
			return err
		}
		if report != nil {
			report(p)
		}
		return nil
	})
	return a, err
}

// serveReports is serveWatch for reports of one type, which .ci/compat compares with that of the release.
func serveReports[P any](w http.ResponseWriter, r *http.Request, q any, work func(report func(P)) (any, error)) {
	serveWatch(w, r, q, func(report func(any)) (any, error) {
		return work(func(p P) { report(p) })
	})
}

// serveWatch responds to the request q with the latest reports of work, and then with its result.
func serveWatch(w http.ResponseWriter, r *http.Request, q any, work func(report func(any)) (any, error)) {
	if _, ok := q.(uploader); ok {
		if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
			Fail(w, r, fmt.Errorf("enabling full duplex: %w", err))
			return
		}
		// If the server closed the connection while the client was still sending, the client would
		// conclude that the node had exited. The client closes it once it has the response.
		defer func() { _, _ = io.Copy(io.Discard, r.Body) }()
	}
	latest := &mailbox{c: make(chan any, 1)}
	done := make(chan struct{})
	var result any
	var err error
	go func() {
		defer close(done)
		result, err = work(latest.put)
	}()
	lines := newLineWriter(w, r)
	latest.relay(lines, done)
	lines.end(result, err)
}

// Transfer is a Watch that reports how much of its work is done.
type Transfer[Q, A any] struct {
	_     incomparable
	Route Route
}

type progress struct {
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

func transfer[Q, A any](pattern string) Transfer[Q, A] {
	return Transfer[Q, A]{Route: Route{Pattern: pattern}}
}

// Handle serves the route with f.
func (t Transfer[Q, A]) Handle(mux *http.ServeMux, f func(context.Context, Q, api.Progress) (A, error)) {
	t.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if t.Route.accept(w, r, &q) {
			serveTransfer(w, r, &q, func(report api.Progress) (any, error) { return f(r.Context(), q, report) })
		}
	})
}

// Call calls the route. Report may be nil.
func (t Transfer[Q, A]) Call(ctx context.Context, conn Conn, q Q, report api.Progress) (a A, err error) {
	err = t.Route.followTransfer(ctx, conn, &q, &a, report)
	return a, err
}

// serveTransfer is serveWatch for a Transfer. Like followTransfer, it is not inlined, because the compiler would copy
// it for every route.
//
//go:noinline
func serveTransfer(w http.ResponseWriter, r *http.Request, q any, work func(api.Progress) (any, error)) {
	serveReports(w, r, q, func(report func(progress)) (any, error) {
		return work(func(done, total int64) { report(progress{done, total}) })
	})
}

// followTransfer is follow for a Transfer.
//
//go:noinline
func (r Route) followTransfer(ctx context.Context, conn Conn, q, result any, report api.Progress) error {
	return r.follow(ctx, conn, q, result, func(data []byte) error {
		var p progress
		err := r.unmarshal(data, &p)
		if err == nil && report != nil {
			report(p.Done, p.Total)
		}
		return err
	})
}

// mailbox holds the latest unsent report.
type mailbox struct {
	mu sync.Mutex
	c  chan any // has capacity 1
}

func (m *mailbox) put(p any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-m.c:
	default:
	}
	m.c <- p
}

// relay writes reports until done is closed, and then the final one. It ignores write errors, because
// a client that disconnects cancels the call.
func (m *mailbox) relay(lines *lineWriter, done <-chan struct{}) {
	for running := true; running; {
		select {
		case <-done:
			running = false
		case p := <-m.c:
			_ = lines.report(p)
			lifetime.Within(reportInterval, done)
		}
	}
	if len(m.c) > 0 {
		_ = lines.report(<-m.c)
	}
}

// lineWriter writes and flushes one event per line. It uses server-sent events if the client
// accepts them.
type lineWriter struct {
	w      http.ResponseWriter
	r      *http.Request
	events *sse.Writer // nil for newline-delimited JSON
	began  bool
}

func newLineWriter(w http.ResponseWriter, r *http.Request) *lineWriter {
	w.Header().Set("Content-Type", "application/x-ndjson") // events and errors replace it
	l := &lineWriter{w: w, r: r}
	if sse.Wanted(r) {
		l.events = sse.NewWriter(w)
	}
	return l
}

func (l *lineWriter) write(e event) error {
	b, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("encoding an event: %w", err)
	}
	l.began = true
	if l.events != nil {
		return l.events.Send(b)
	}
	if _, err := l.w.Write(append(b, '\n')); err != nil {
		return err
	}
	return l.flush()
}

// flush sends the response header and what has been written.
func (l *lineWriter) flush() error {
	l.began = true
	if l.events != nil {
		return l.events.Begin()
	}
	return http.NewResponseController(l.w).Flush()
}

func (l *lineWriter) report(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding a report: %w", err)
	}
	return l.write(event{Report: b})
}

// end writes the last line. If it cannot, the client sees a truncated stream.
func (l *lineWriter) end(result any, failed error) {
	if _, none := result.(None); none {
		result = nil
	}
	b, err := json.Marshal(result)
	if err != nil {
		failed = cmp.Or(failed, fmt.Errorf("encoding a result: %w", err))
	}
	last := event{Done: true, Result: b}
	if failed != nil {
		last.Error, _ = EncodeError(l.r.Context(), failed)
	}
	_ = l.write(last)
}
