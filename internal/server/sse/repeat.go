package sse

import (
	"bytes"
	"maps"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// backoffFactor is the minimum pause between polls, as a multiple of the last poll's duration. Some
// handlers query many nodes.
const backoffFactor = 10

// Repeat wraps a GET handler. For a client that accepts events, it polls h at the given interval
// and sends each changed response as an event. Other clients get a single response. An error from
// the first poll is returned as an ordinary response; a later error is sent as the last event.
func Repeat(every time.Duration, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !Wanted(r) {
			h(w, r)
			return
		}
		events := NewWriter(w)
		var last []byte
		for r.Context().Err() == nil {
			began := time.Now()
			one := &recorder{header: http.Header{}, status: http.StatusOK}
			h(one, r)
			if one.status != http.StatusOK && !events.began {
				one.copyTo(w)
				return
			}
			if !bytes.Equal(one.body.Bytes(), last) && events.Send(one.body.Bytes()) != nil || one.status != http.StatusOK {
				return
			}
			last = one.body.Bytes()
			lifetime.Sleep(r.Context(), max(every, lifetime.RestFor(backoffFactor, time.Since(began))))
		}
	}
}

// recorder buffers a handler's response.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *recorder) Header() http.Header         { return a.header }
func (a *recorder) WriteHeader(status int)      { a.status = status }
func (a *recorder) Write(b []byte) (int, error) { return a.body.Write(b) }

func (a *recorder) copyTo(w http.ResponseWriter) {
	maps.Copy(w.Header(), a.header)
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body.Bytes()) // fails only if the client disconnected
}
