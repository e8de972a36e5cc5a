package sse

import (
	"bytes"
	"net/http"
	"time"
)

// restFor is how long a question rests, in times that its last answer took: some ask many
// nodes.
const restFor = 10

// Repeat has a handler of GET answer those who want events whenever its answer has
// changed, which it looks for every so often, and others once. An answer that is an error
// comes once, too, and ends the events if it is not the first.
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
			one := &answer{header: http.Header{}, status: http.StatusOK}
			h(one, r)
			if one.status != http.StatusOK && !events.began {
				one.copyTo(w)
				return
			}
			if !bytes.Equal(one.body.Bytes(), last) && events.Send(one.body.Bytes()) != nil || one.status != http.StatusOK {
				return
			}
			last = one.body.Bytes()
			select {
			case <-r.Context().Done():
			case <-time.After(max(every, restFor*time.Since(began))):
			}
		}
	}
}

// answer keeps what a handler writes.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *answer) Header() http.Header         { return a.header }
func (a *answer) WriteHeader(status int)      { a.status = status }
func (a *answer) Write(b []byte) (int, error) { return a.body.Write(b) }

func (a *answer) copyTo(w http.ResponseWriter) {
	for k, v := range a.header {
		w.Header()[k] = v
	}
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body.Bytes()) // a client that is gone needs no reply
}
