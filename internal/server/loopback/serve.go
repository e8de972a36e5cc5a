package loopback

import (
	"cmp"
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

// Limits on the resources that a client can hold.
const (
	// maxHeader limits the size of a request header.
	maxHeader = 16 << 10
	// headerTimeout limits reading a request header, and idleTimeout the wait for the next request.
	headerTimeout = 5 * time.Second
	idleTimeout   = 2 * time.Minute
	// stallTimeout limits each read from and write to a client.
	stallTimeout = time.Minute
	// At shutdown, requests get shutdownGrace to finish, and then cancelGrace to notice that they
	// were canceled.
	shutdownGrace = 5 * time.Second
	cancelGrace   = time.Second
)

// Serve serves h until ctx is done, and closes ln. Requests in progress then have shutdownGrace to
// finish.
func Serve(ctx context.Context, ln net.Listener, h http.Handler, log *slog.Logger) error {
	return serve(ctx, ln, h, shutdownGrace, log)
}

// ServeReadOnly is like Serve, for handlers that change nothing. It cancels requests as soon as ctx
// is done, and waits for all of them.
func ServeReadOnly(ctx context.Context, ln net.Listener, h http.Handler, log *slog.Logger) error {
	var requests sync.WaitGroup
	defer requests.Wait()
	return serve(ctx, ln, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		defer requests.Done()
		h.ServeHTTP(w, r)
	}), 0, log)
}

func serve(ctx context.Context, ln net.Listener, h http.Handler, grace time.Duration, log *slog.Logger) error {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	requestCtx, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	server := &http.Server{
		Handler:           guarded(h),
		BaseContext:       func(net.Listener) context.Context { return requestCtx },
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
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
	if !shutdown(ctx, server, grace) {
		end()
		if !shutdown(ctx, server, cancelGrace) {
			_ = server.Close()
		}
	}
	<-served
	return nil
}

// shutdown stops accepting requests and reports whether the active ones finished in time.
func shutdown(ctx context.Context, server *http.Server, within time.Duration) bool {
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), within)
	defer cancel()
	return server.Shutdown(grace) == nil
}

// guarded checks the Host header and times out stalled clients.
func guarded(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isLoopbackHost(r.Host) {
			http.Error(w, fmt.Sprintf("the host %.100q is not allowed; use localhost or a loopback address", r.Host), http.StatusForbidden)
			return
		}
		writer := &deadlineWriter{ResponseWriter: w, control: http.NewResponseController(w)}
		if r.Body != http.NoBody {
			writer.body = &deadlineReader{ReadCloser: r.Body, control: writer.control}
			r.Body = writer.body
		}
		h.ServeHTTP(writer, r)
		writer.beginResponse()
	})
}

// deadlineReader sets a deadline on each read, so that a slow client succeeds and a stalled one
// fails.
type deadlineReader struct {
	io.ReadCloser
	control *http.ResponseController
	eof     bool // the body was read to its end
}

func (p *deadlineReader) Read(b []byte) (int, error) {
	if err := p.control.SetReadDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	n, err := p.ReadCloser.Read(b)
	p.eof = p.eof || errors.Is(err, io.EOF)
	// Clear the deadline, which would otherwise cancel a slow handler's request.
	if cleared := p.control.SetReadDeadline(time.Time{}); err == nil {
		err = cleared
	}
	return n, err // io.EOF is not wrapped, because callers compare it
}

// deadlineWriter sets a deadline on each write.
type deadlineWriter struct {
	http.ResponseWriter
	control    *http.ResponseController
	body       *deadlineReader // nil if the request has no body
	responding bool
}

// beginResponse must be called before the first write. The server drains the request body before it
// responds, and without a deadline would wait forever for a body that never arrives.
func (p *deadlineWriter) beginResponse() {
	if !p.responding && p.body != nil && !p.body.eof {
		_ = p.control.SetReadDeadline(time.Now().Add(headerTimeout)) // on failure the client just waits longer
	}
	p.responding = true
}

func (p *deadlineWriter) WriteHeader(status int) {
	p.beginResponse()
	p.ResponseWriter.WriteHeader(status)
}

func (p *deadlineWriter) Write(b []byte) (int, error) {
	p.beginResponse()
	if err := p.control.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	return p.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (p *deadlineWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }
