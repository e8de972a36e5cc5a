package ranknet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/netutil"
)

const (
	// maxProxied limits the connections of one rank to its proxy. Further ones wait.
	maxProxied = 256
	// proxyTimeout limits a dial, and the wait for a request.
	proxyTimeout = 30 * time.Second
)

var errOwnMachine = errors.New("the proxy does not lead to the node's own machine or to link-local addresses")

// proxy is an HTTP proxy through which a rank reaches hosts outside its private network.
type proxy struct {
	dialer    net.Dialer
	transport *http.Transport
	plain     *httputil.ReverseProxy // for requests other than CONNECT
}

// newProxy returns a proxy that calls check for each address that it is about to dial. A name therefore cannot
// resolve to one address for the check and to another for the connection.
func newProxy(check func(netip.Addr) error) *proxy {
	p := &proxy{}
	p.dialer.Timeout = proxyTimeout
	p.dialer.Control = func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		return check(to.Addr())
	}
	p.transport = &http.Transport{
		DialContext: p.dialer.DialContext, DisableCompression: true, MaxIdleConns: maxProxied, IdleConnTimeout: proxyTimeout,
	}
	p.plain = &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.RawQuery = r.In.URL.RawQuery },
		Transport:    p.transport,
		ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) { refuse(w, err) },
	}
	return p
}

// serve accepts connections until the listener closes or ctx ends. The end of ctx also ends them.
func (p *proxy) serve(ctx context.Context, listener net.Listener) {
	defer p.transport.CloseIdleConnections()
	server := &http.Server{
		Handler: p, ReadHeaderTimeout: proxyTimeout, IdleTimeout: proxyTimeout, ErrorLog: p.plain.ErrorLog,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	_ = server.Serve(netutil.LimitListener(listener, maxProxied)) // it returns when the listener closes
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodConnect:
		p.tunnel(w, r)
	case r.URL.IsAbs():
		p.plain.ServeHTTP(w, r)
	default:
		http.Error(w, "meshnode: this is a proxy, so a request must have an absolute URL", http.StatusBadRequest)
	}
}

// tunnel copies bytes in both directions, until the server has sent its last.
func (p *proxy) tunnel(w http.ResponseWriter, r *http.Request) {
	server, err := p.dialer.DialContext(r.Context(), "tcp", r.Host)
	if err != nil {
		refuse(w, err)
		return
	}
	defer server.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		refuse(w, err)
		return
	}
	var upload sync.WaitGroup
	defer upload.Wait()
	closeBoth := func() {
		client.Close()
		server.Close()
	}
	defer closeBoth()
	defer context.AfterFunc(r.Context(), closeBoth)()
	if _, err := io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	// Beyond its buffer, the reader would take the client's half-close for the end of the request.
	early := io.LimitReader(buffered, int64(buffered.Reader.Buffered()))
	upload.Go(func() {
		_, _ = io.Copy(server, io.MultiReader(early, client)) // either way, the server gets nothing more
		_ = server.(*net.TCPConn).CloseWrite()
	})
	_, _ = io.Copy(client, server)
}

func refuse(w http.ResponseWriter, err error) {
	status := http.StatusBadGateway
	if errors.Is(err, errOwnMachine) {
		status = http.StatusForbidden
	}
	http.Error(w, "meshnode: "+err.Error(), status)
}

// checkDestination refuses the addresses of this machine, where the node and the ranks of other jobs listen.
func checkDestination(to netip.Addr) error {
	assigned, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("listing the machine's addresses: %w", err)
	}
	if !isOutside(to, assigned) {
		return errOwnMachine
	}
	return nil
}

// isOutside reports whether an address is another machine's. Link-local addresses do not count, because a cloud
// serves this machine's credentials there.
func isOutside(to netip.Addr, assigned []net.Addr) bool {
	to = to.Unmap().WithZone("")
	isAssigned := slices.ContainsFunc(assigned, func(a net.Addr) bool { return prefixOf(a).Addr() == to })
	return to.IsGlobalUnicast() && !isAssigned
}

// prefixOf returns the address of an interface with the length of its subnet. It is not valid for other addresses.
func prefixOf(a net.Addr) netip.Prefix {
	prefix, _ := netip.ParsePrefix(a.String())
	return prefix
}
