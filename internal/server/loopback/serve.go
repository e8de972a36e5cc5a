package loopback

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// Bounds of what programs of this machine can take up.
const (
	// maxHeader bounds the header of a request.
	maxHeader = 16 << 10
	// headerWithin and idleWithin are how long a client may take to ask, and to ask
	// again.
	headerWithin = 5 * time.Second
	idleWithin   = 2 * time.Minute
	// stalledAfter is how long a client may take to send or read what is next.
	stalledAfter = time.Minute
	// endWithin is how long requests may take to end when the server does, and
	// noticeWithin to notice that they were ended.
	endWithin    = 5 * time.Second
	noticeWithin = time.Second
)

// Serve serves h until ctx ends, and closes ln. Requests that are under way then have
// endWithin to end by themselves.
func Serve(ctx context.Context, ln net.Listener, h http.Handler, log *slog.Logger) error {
	return serve(ctx, ln, h, endWithin, log)
}

// ServeOnly is Serve for what is only read: requests end when ctx does, and all of them
// have when it returns.
func ServeOnly(ctx context.Context, ln net.Listener, h http.Handler, log *slog.Logger) error {
	var requests sync.WaitGroup
	defer requests.Wait()
	return serve(ctx, ln, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		defer requests.Done()
		h.ServeHTTP(w, r)
	}), 0, log)
}

func serve(ctx context.Context, ln net.Listener, h http.Handler, grace time.Duration, log *slog.Logger) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	server := &http.Server{
		Handler:           guarded(h),
		BaseContext:       func(net.Listener) context.Context { return life },
		ReadHeaderTimeout: headerWithin,
		IdleTimeout:       idleWithin,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	if !ends(ctx, server, grace) {
		end()
		if !ends(ctx, server, noticeWithin) {
			_ = server.Close()
		}
	}
	<-served
	return nil
}

// ends reports whether all requests have ended within a time, and takes no new ones.
func ends(ctx context.Context, server *http.Server, within time.Duration) bool {
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), within)
	defer cancel()
	return server.Shutdown(grace) == nil
}

// guarded checks how the host is named, and ends requests whose clients have stalled.
func guarded(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !Named(r.Host) {
			http.Error(w, fmt.Sprintf("the host %.100q is not served here, only localhost and loopback addresses are", r.Host), http.StatusForbidden)
			return
		}
		patient := &patientWriter{ResponseWriter: w, control: http.NewResponseController(w)}
		if r.Body != http.NoBody {
			patient.body = &patientReader{ReadCloser: r.Body, control: patient.control}
			r.Body = patient.body
		}
		h.ServeHTTP(patient, r)
		patient.answer()
	})
}

// patientReader waits for a client that sends slowly, and not for one that has stopped.
type patientReader struct {
	io.ReadCloser
	control *http.ResponseController
	whole   bool // it was read to its end
}

func (p *patientReader) Read(b []byte) (int, error) {
	if err := p.control.SetReadDeadline(time.Now().Add(stalledAfter)); err != nil {
		return 0, err
	}
	n, err := p.ReadCloser.Read(b)
	p.whole = p.whole || errors.Is(err, io.EOF)
	// what is left of it would end the request while the handler takes its time
	if cleared := p.control.SetReadDeadline(time.Time{}); err == nil {
		err = cleared
	}
	return n, err // io.EOF as it is: readers compare it
}

// patientWriter does the same for one that reads.
type patientWriter struct {
	http.ResponseWriter
	control  *http.ResponseController
	body     *patientReader // nil for none
	answered bool
}

// answer is called before anything is written: the server reads the rest of a body first,
// and would wait for one that does not come.
func (p *patientWriter) answer() {
	if !p.answered && p.body != nil && !p.body.whole {
		_ = p.control.SetReadDeadline(time.Now().Add(headerWithin)) // else the client waits, too
	}
	p.answered = true
}

func (p *patientWriter) WriteHeader(status int) {
	p.answer()
	p.ResponseWriter.WriteHeader(status)
}

func (p *patientWriter) Write(b []byte) (int, error) {
	p.answer()
	if err := p.control.SetWriteDeadline(time.Now().Add(stalledAfter)); err != nil {
		return 0, err
	}
	return p.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (p *patientWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }
