package route

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"time"

	"github.com/meshnode/meshnode/internal/server/sse"
)

const (
	// maxReply limits a response that is one JSON value. The job list is the largest.
	maxReply = 64 << 20
	// pollInterval is how often a watched route is polled for changes on behalf of an event stream.
	pollInterval = 500 * time.Millisecond
)

// Route is the part of a route that does not depend on its types. It also does most of the work, since
// each package that uses a typed route compiles that type's methods again. For the same reason, the
// typed routes do not embed it, and some of its methods must not be inlined into theirs.
type Route struct {
	Pattern string // the method and the path, as for http.ServeMux
	options option
}

func newRoute(pattern string, options []option) Route {
	r := Route{Pattern: pattern}
	for _, o := range options {
		r.options |= o
	}
	return r
}

// incomparable is a field of the typed routes. It spares the program a comparison function for each of them.
type incomparable [0]func()

type option int

const (
	// quick marks a route that a node answers within seconds, so that its client may time out.
	quick option = 1 << iota
	// watched marks a route that can send its response again after every change, as events.
	watched
	// endless marks a feed that may have nothing to report for a long time, so it responds at once.
	endless
)

// None is a request or a response without content.
type None struct{}

// Conn carries requests to a node.
type Conn interface {
	// Do sends a request, and returns the response whatever its status.
	Do(ctx context.Context, r *Request) (*http.Response, error)
	// Lost explains an error in reading a response.
	Lost(ctx context.Context, err error) error
}

// send sends a request. It returns an error unless the node has begun a successful response.
func send(ctx context.Context, c Conn, r *Request) (*http.Response, error) {
	resp, err := c.Do(ctx, r)
	if err != nil || resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
		return resp, err
	}
	defer resp.Body.Close()
	var failed ErrorBody
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxReply)).Decode(&failed); err != nil {
		return nil, fmt.Errorf("%w: it answered %s to %s %s", ErrOldNode, resp.Status, r.Method, r.URL)
	}
	return nil, failed.Decode()
}

// exchange sends the request q, and passes a successful response to read.
func (r Route) exchange(ctx context.Context, c Conn, q any, read func(*http.Response) error) error {
	request, err := r.encode(q)
	if err != nil {
		return err
	}
	resp, err := send(ctx, c, request)
	if err == nil {
		defer resp.Body.Close()
		err = read(resp)
	}
	if up, ok := request.Body.(*uploadReader); ok && err != nil {
		return up.explain(err)
	}
	return err
}

// accept decodes a request into q. If that fails, it responds with the error and returns false.
func (r Route) accept(w http.ResponseWriter, req *http.Request, q any) bool {
	err := r.decode(w, req, q)
	if err != nil {
		Fail(w, req, err)
	}
	return err == nil
}

//go:noinline
func (r Route) register(mux *http.ServeMux, handler http.HandlerFunc) {
	if r.options&watched != 0 {
		handler = sse.Repeat(pollInterval, handler)
	}
	mux.HandleFunc(r.Pattern, handler)
}

// Call is a route that takes a Q and responds with an A.
type Call[Q, A any] struct {
	_     incomparable
	Route Route
}

func call[Q, A any](pattern string, options ...option) Call[Q, A] {
	return Call[Q, A]{Route: newRoute(pattern, options)}
}

// Handle serves the route with f.
func (c Call[Q, A]) Handle(mux *http.ServeMux, f func(context.Context, Q) (A, error)) {
	c.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !c.Route.accept(w, r, &q) {
			return
		}
		a, err := f(r.Context(), q)
		reply(w, r, &a, err)
	})
}

// Call calls the route.
func (c Call[Q, A]) Call(ctx context.Context, conn Conn, q Q) (a A, err error) {
	err = c.Route.call(ctx, conn, &q, &a)
	return a, err
}

// reply responds with the value that answer points to, or with the error.
func reply(w http.ResponseWriter, r *http.Request, answer any, err error) {
	if err != nil {
		Fail(w, r, err)
		return
	}
	v := reflect.ValueOf(answer).Elem()
	if v.Kind() == reflect.Slice && v.IsNil() {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0)) // an empty list, not null
	}
	b, err := json.Marshal(v.Interface())
	if err != nil {
		Fail(w, r, fmt.Errorf("encoding the reply: %w", err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(b) // fails only if the client disconnected
}

// call sends the request q, and decodes the response into answer.
//
//go:noinline
func (r Route) call(ctx context.Context, conn Conn, q, answer any) error {
	return r.exchange(ctx, conn, q, func(resp *http.Response) error {
		b, err := io.ReadAll(io.LimitReader(resp.Body, maxReply))
		if err != nil {
			return conn.Lost(ctx, err)
		}
		return r.unmarshal(b, answer)
	})
}

func (r Route) unmarshal(b []byte, v any) error {
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("decoding the node's reply to %s: %w", r.Pattern, err)
	}
	return nil
}

// Action is a route that takes a Q and only succeeds or fails.
type Action[Q any] struct {
	_     incomparable
	Route Route
}

func action[Q any](pattern string, options ...option) Action[Q] {
	return Action[Q]{Route: newRoute(pattern, options)}
}

// Handle serves the route with f.
func (a Action[Q]) Handle(mux *http.ServeMux, f func(context.Context, Q) error) {
	a.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !a.Route.accept(w, r, &q) {
			return
		}
		reply(w, r, &None{}, f(r.Context(), q))
	})
}

// Call calls the route.
func (a Action[Q]) Call(ctx context.Context, conn Conn, q Q) error {
	return a.Route.call(ctx, conn, &q, &None{})
}
