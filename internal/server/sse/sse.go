// Package sse writes server-sent events, which browsers and many other programs follow as
// they come (https://html.spec.whatwg.org/multipage/server-sent-events.html).
//
// Enter it through [Wanted] and [NewWriter], or have a handler answer again and again
// with [Repeat].
//
// Concurrency: a Writer is used by one goroutine. Nothing here outlives its request.
package sse

import (
	"bytes"
	"net/http"
	"strings"
)

// ContentType is that of a stream of events.
const ContentType = "text/event-stream"

// Wanted reports whether a client asks for events.
func Wanted(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), ContentType)
}

// Writer writes events, each of which is sent at once.
type Writer struct {
	w     http.ResponseWriter
	began bool
}

// NewWriter makes one of an answer that has not begun.
func NewWriter(w http.ResponseWriter) *Writer { return &Writer{w: w} }

// Begin tells the client that events follow, before the first does.
func (s *Writer) Begin() error {
	s.head()
	return http.NewResponseController(s.w).Flush()
}

func (s *Writer) head() {
	if !s.began {
		s.w.Header().Set("Content-Type", ContentType)
		s.w.Header().Set("Cache-Control", "no-store")
		s.began = true
	}
}

// Send sends one event. It fails when the client is gone.
func (s *Writer) Send(data []byte) error {
	s.head()
	var out bytes.Buffer
	for line := range bytes.Lines(data) {
		out.WriteString("data: ")
		out.Write(bytes.TrimRight(line, "\r\n"))
		out.WriteByte('\n')
	}
	out.WriteByte('\n')
	if _, err := s.w.Write(out.Bytes()); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}
