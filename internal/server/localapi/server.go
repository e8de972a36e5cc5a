package localapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// shutdownGrace is how long calls have to notice that they were canceled.
const shutdownGrace = 2 * time.Second

// Server serves a socket to the processes of its user.
type Server struct {
	handler http.Handler
	dir     string
	log     *slog.Logger
	ln      *guardedListener
	file    os.FileInfo // identifies the socket file

	// Calls are canceled with route.ErrStopping as the cause, which is reported to their clients.
	base     context.Context
	endCalls context.CancelCauseFunc
	calls    sync.WaitGroup

	running atomic.Bool
	life    sync.Once // spent by Run, or by a Close that comes first

	mu     sync.Mutex     // orders ListenAlso and stop
	others sync.WaitGroup // the servers of ListenAlso
}

// Listen creates the socket in dir, and creates dir with mode 0700 if necessary. It returns
// api.ErrInUse if another node serves dir. Run then serves h. The caller must call Close.
func Listen(dir string, h http.Handler, log *slog.Logger) (*Server, error) {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("finding the node's directory: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making the node's directory: %w", err)
	}
	ln, file, err := bind(dir)
	if err != nil {
		return nil, err
	}
	endRestart(dir)
	check := func(c *net.UnixConn) error { return checkPeer(c, os.Getuid()) }
	s := &Server{
		handler: h, dir: dir, log: log, file: file,
		ln: &guardedListener{UnixListener: ln, check: check, log: log},
	}
	s.base, s.endCalls = context.WithCancelCause(context.Background())
	return s, nil
}

// ListenAlso serves h on a socket in another directory, until the result is closed or s stops. It
// returns nil if s has stopped already.
func (s *Server) ListenAlso(dir string, h http.Handler) (io.Closer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.base.Err() != nil {
		return nil, nil
	}
	ln, _, err := bind(dir) // replaces the socket of an earlier server
	if err != nil {
		return nil, err
	}
	server, guarded := s.newServer(h), &guardedListener{UnixListener: ln, check: s.ln.check, log: s.log}
	s.others.Go(func() { _ = s.serve(server, guarded) }) // a client notices if its socket fails
	return server, nil
}

// newServer returns a server whose handlers Run can wait for, because http.Server.Close does not.
func (s *Server) newServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.calls.Add(1)
			defer s.calls.Done()
			w.Header().Set(route.HeaderStrict, "true")
			h.ServeHTTP(w, r)
		}),
		BaseContext:       func(net.Listener) context.Context { return s.base },
		ConnContext:       withConn,
		ReadHeaderTimeout: 2 * time.Minute, // on a busy machine, a client can stall after connecting
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

// Run serves until ctx is done or Close is called. It then cancels all calls and waits for them.
// Run may be called once, and returns immediately after Close.
func (s *Server) Run(ctx context.Context) (err error) {
	if s.running.Swap(true) {
		return errors.New("the local server is already running")
	}
	s.life.Do(func() {
		defer context.AfterFunc(ctx, s.stop)()
		err = s.serve(s.newServer(s.handler), s.ln)
		s.stop()
		err = errors.Join(err, s.finish())
	})
	return err
}

// serve runs a server until it fails, it is closed, or s stops. In the last case, canceled calls get
// time to send their responses.
func (s *Server) serve(server *http.Server, ln net.Listener) (err error) {
	served := make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	select {
	case <-s.base.Done():
		defer func() { <-served }()
	case err = <-served:
	}
	grace, cancel := context.WithTimeout(context.Background(), shutdownGrace)
	defer cancel()
	if server.Shutdown(grace) != nil {
		_ = server.Close()
	}
	return err
}

// stop cancels all calls, and makes all servers shut down.
func (s *Server) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endCalls(route.ErrStopping)
}

// finish waits for what stop has ended, and removes the socket.
func (s *Server) finish() error {
	s.others.Wait()
	s.calls.Wait()
	return removeSocket(s.dir, s.file)
}

// Close stops Run and waits for it. It may be called twice, and without Run.
func (s *Server) Close() (err error) {
	s.stop()
	s.life.Do(func() { err = errors.Join(s.ln.Close(), s.finish()) })
	return err
}
