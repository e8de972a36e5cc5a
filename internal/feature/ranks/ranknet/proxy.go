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
	// loopbackIndex is the same in every network namespace.
	loopbackIndex = 1
)

var errOwnMachine = errors.New("the proxy does not lead to the node's own machine, its cloud's metadata or link-local addresses")

var (
	// metadataServers are those that are not link-local: of Alibaba Cloud, Azure, AWS and Google Cloud.
	metadataServers = []netip.Addr{
		netip.MustParseAddr("100.100.100.200"), netip.MustParseAddr("168.63.129.16"),
		netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("fd20:ce::254"),
	}
	// translated holds the addresses that NAT64 turns into the IPv4 address in their last four bytes (RFC 6052).
	translated = netip.MustParsePrefix("64:ff9b::/96")
)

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
	own, err := machinePrefixes()
	if err != nil {
		return fmt.Errorf("listing the machine's addresses: %w", err)
	}
	if !isOutside(to, own) {
		return errOwnMachine
	}
	return nil
}

// machinePrefixes returns the addresses at which this machine answers.
func machinePrefixes() ([]netip.Prefix, error) {
	assigned, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	loopback, err := net.InterfaceByIndex(loopbackIndex)
	if err != nil {
		return nil, err
	}
	onLoopback, err := loopback.Addrs()
	if err != nil {
		return nil, err
	}
	return ownPrefixes(assigned, onLoopback), nil
}

// ownPrefixes includes the whole subnet of an IPv4 address on the loopback interface, because Linux answers there.
func ownPrefixes(assigned, onLoopback []net.Addr) (own []netip.Prefix) {
	for _, a := range assigned {
		address := prefixOf(a).Addr()
		own = append(own, netip.PrefixFrom(address, address.BitLen()))
	}
	for _, a := range onLoopback {
		if subnet := prefixOf(a); subnet.Addr().Is4() {
			own = append(own, subnet)
		}
	}
	return own
}

// isOutside reports whether an address is another machine's. Link-local addresses and metadataServers do not count,
// because a cloud serves this machine's credentials there.
func isOutside(to netip.Addr, own []netip.Prefix) bool {
	to = to.Unmap().WithZone("")
	if translated.Contains(to) {
		to = netip.AddrFrom4([4]byte(to.AsSlice()[12:]))
	}
	isOwn := slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Contains(to) })
	return to.IsGlobalUnicast() && !isOwn && !slices.Contains(metadataServers, to)
}

// prefixOf returns the address of an interface with the length of its subnet. It is not valid for other addresses.
func prefixOf(a net.Addr) netip.Prefix {
	prefix, _ := netip.ParsePrefix(a.String())
	return prefix
}
