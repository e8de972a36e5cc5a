package main

import (
	"context"
	"net"
	"net/http"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// memoryServer serves a node's API without a socket. It is its own net.Listener.
type memoryServer struct {
	server   http.Server
	conns    chan net.Conn
	closed   chan struct{}
	handlers sync.WaitGroup
}

func newMemoryServer(h http.Handler) *memoryServer {
	m := &memoryServer{conns: make(chan net.Conn), closed: make(chan struct{})}
	m.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.handlers.Add(1)
		defer m.handlers.Done()
		w.Header().Set(route.HeaderStrict, "true")
		h.ServeHTTP(w, r)
	})
	m.handlers.Go(func() { _ = m.server.Serve(m) }) // until stop
	return m
}

func (m *memoryServer) connect(context.Context) (net.Conn, error) {
	ours, theirs := net.Pipe()
	select {
	case m.conns <- theirs:
		return ours, nil
	case <-m.closed:
		return nil, syscall.ECONNREFUSED
	}
}

func (m *memoryServer) stop() {
	_ = m.server.Close() // Close does not fail
	m.handlers.Wait()
}

func (m *memoryServer) Accept() (net.Conn, error) {
	select {
	case conn := <-m.conns:
		return conn, nil
	case <-m.closed:
		return nil, net.ErrClosed
	}
}

func (m *memoryServer) Close() error {
	close(m.closed) // the server closes a listener once
	return nil
}

func (m *memoryServer) Addr() net.Addr { return &net.UnixAddr{Name: "memory"} }
