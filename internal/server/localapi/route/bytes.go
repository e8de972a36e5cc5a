package route

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// Trailers of raw responses.
const (
	trailerError       = "X-Meshnode-Error"       // an ErrorBody in base64
	trailerProvisional = "X-Meshnode-Provisional" // "true" if the result is not fully replicated yet
)

// Bytes is a route that takes a Q and responds with raw content.
type Bytes[Q any] struct {
	_     incomparable
	Route Route
}

func raw[Q any](pattern string) Bytes[Q] { return Bytes[Q]{Route: Route{Pattern: pattern}} }

// Handle serves the route with f. An error before the first byte becomes an error response. A later
// error goes in the trailer.
func (b Bytes[Q]) Handle(mux *http.ServeMux, f func(context.Context, Q, io.Writer) error) {
	b.HandleResult(mux, func(ctx context.Context, q Q, w io.Writer) (bool, error) { return false, f(ctx, q, w) })
}

// HandleResult is like Handle, for content that may be provisional.
func (b Bytes[Q]) HandleResult(mux *http.ServeMux, f func(context.Context, Q, io.Writer) (provisional bool, err error)) {
	b.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !b.Route.accept(w, r, &q) {
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Trailer", trailerError+", "+trailerProvisional)
		out := &sink{w: w}
		switch provisional, err := f(r.Context(), q, out); {
		case err != nil && !out.began:
			w.Header().Del("Trailer")
			Fail(w, r, err)
		case err != nil:
			body, _ := EncodeError(r.Context(), err)
			text, _ := json.Marshal(body) // cannot fail for strings
			w.Header().Set(trailerError, base64.StdEncoding.EncodeToString(text))
		case provisional:
			w.Header().Set(trailerProvisional, "true")
		}
	})
}

// Call calls the route, and copies its content to w.
func (b Bytes[Q]) Call(ctx context.Context, conn Conn, q Q, w io.Writer) error {
	_, err := b.CallResult(ctx, conn, q, w)
	return err
}

// CallResult is like Call, and reports whether the content is provisional.
func (b Bytes[Q]) CallResult(ctx context.Context, conn Conn, q Q, w io.Writer) (provisional bool, err error) {
	err = b.Route.exchange(ctx, conn, &q, func(resp *http.Response) error {
		out := &sink{w: w}
		if _, err := io.Copy(out, resp.Body); out.err != nil {
			return fmt.Errorf("writing the result: %w", out.err)
		} else if err != nil {
			return conn.Lost(ctx, err)
		}
		trailer := resp.Trailer.Get(trailerError)
		if trailer == "" {
			provisional = resp.Trailer.Get(trailerProvisional) == "true"
			return nil
		}
		var body ErrorBody
		text, err := base64.StdEncoding.DecodeString(trailer)
		if err == nil {
			err = json.Unmarshal(text, &body)
		}
		if err != nil {
			return conn.Lost(ctx, fmt.Errorf("decoding the end of the result: %w", err))
		}
		return body.Decode()
	})
	return provisional, err
}

// sink records whether a writer has been used, and its error, so that it is not blamed on the reader.
type sink struct {
	w     io.Writer
	began bool
	err   error
}

func (s *sink) Write(b []byte) (n int, _ error) {
	if len(b) > 0 { // an empty write would send the header and rule out an error response
		s.began = true
		n, s.err = s.w.Write(b)
	}
	return n, s.err
}
