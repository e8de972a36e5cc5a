package tcphost

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/proxy"
)

const (
	// directHeadStart is how long a direct dial may stay unanswered before the proxy is tried as
	// well. It covers one lost packet. Many firewalls drop a dial instead of refusing it.
	directHeadStart = 1500 * time.Millisecond
	// maxProxyReply bounds the header of an HTTP proxy's response.
	maxProxyReply = 16 << 10
)

// defaultProxyPorts lists the supported schemes.
var defaultProxyPorts = map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}

// Proxy says which proxy to try when a direct dial fails. The zero value names none. No error or
// result of its methods contains the proxy's credentials.
type Proxy struct {
	url     string // may contain a password
	noProxy string
}

// ProxyFrom returns the proxy that HTTPS_PROXY or else ALL_PROXY names, with the exceptions in NO_PROXY.
// The variables may be in lowercase too.
func ProxyFrom(getenv func(string) string) Proxy {
	get := func(name string) string { return cmp.Or(getenv(name), getenv(strings.ToLower(name))) }
	return Proxy{url: cmp.Or(get("HTTPS_PROXY"), get("ALL_PROXY")), noProxy: get("NO_PROXY")}
}

// String keeps the password out of formatted values.
func (p Proxy) String() string {
	if u, err := p.parse(); err == nil {
		return u.Host
	}
	return "none"
}

// errProxyURL does not quote the URL, because the password in a malformed one cannot be told apart.
var errProxyURL = errors.New("HTTPS_PROXY or ALL_PROXY must look like http://USER:PASSWORD@HOST:PORT or socks5://HOST:PORT, " +
	"with special characters percent-encoded")

// parse returns the proxy's URL with an explicit scheme and port.
func (p Proxy) parse() (*url.URL, error) {
	text := p.url
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || defaultProxyPorts[u.Scheme] == "" {
		return nil, errProxyURL
	}
	if strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return nil, errProxyURL // a slash in the password has turned the credentials into the host
	}
	u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultProxyPorts[u.Scheme]))
	return u, nil
}

// covers reports whether the proxy may be used for hostPort. Loopback addresses are always exempt.
func (p Proxy) covers(hostPort string) bool {
	if p.url == "" {
		return false
	}
	rules := httpproxy.Config{HTTPSProxy: "proxy", NoProxy: p.noProxy} // only the exceptions matter here
	chosen, _ := rules.ProxyFunc()(&url.URL{Scheme: "https", Host: hostPort})
	return chosen != nil
}

// ProxyError reports that an address could be dialed neither directly nor through the proxy. It wraps
// neither error, so that a refusal by the proxy or a firewall does not pass for one by the peer.
type ProxyError struct {
	Proxy  string // HOST:PORT, or "" if the proxy's URL is malformed
	Err    error  // of the dial through the proxy
	Direct error  // of the direct dial
}

func (e *ProxyError) Error() string {
	return fmt.Sprintf("%v; through the proxy %s: %v", e.Direct, e.Proxy, e.Err)
}

// Probe checks that something accepts TCP connections at hostPort, directly or through the proxy.
// timeout bounds the direct dial.
func (p Proxy) Probe(ctx context.Context, hostPort string, timeout time.Duration) error {
	dialer := net.Dialer{Timeout: timeout}
	direct := func(ctx context.Context) (*dialedConn, error) {
		c, err := dialer.DialContext(ctx, "tcp", hostPort)
		if err != nil {
			return nil, err
		}
		return &dialedConn{Conn: c}, nil
	}
	c, err := p.race(ctx, hostPort, nil, direct)
	if err != nil {
		return err
	}
	return c.Close()
}

type dialFunc func(context.Context) (*dialedConn, error)

// race dials hostPort with direct, and through the proxy if that fails or takes long. It returns the
// connection that opens first. addr is hostPort as a multiaddr.
func (p Proxy) race(ctx context.Context, hostPort string, addr ma.Multiaddr, direct dialFunc) (*dialedConn, error) {
	if !p.covers(hostPort) {
		return direct(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var directConn *dialedConn
	var directErr error
	directDone := make(chan struct{})
	go func() {
		defer close(directDone)
		if directConn, directErr = direct(ctx); directErr == nil {
			cancel()
		}
	}()
	select {
	case <-directDone:
	case <-time.After(directHeadStart):
	}
	proxied, proxyHost, err := p.dial(ctx, hostPort) // fails at once if the direct dial has succeeded
	if err == nil {
		cancel()
	}
	<-directDone
	switch {
	case directErr == nil && err == nil:
		_ = proxied.Close()
		return directConn, nil
	case directErr == nil:
		return directConn, nil
	case err == nil:
		return newDialedConn(proxied, addr, proxyHost)
	}
	return nil, &ProxyError{Proxy: proxyHost, Err: err, Direct: directErr}
}

// dial opens a connection to hostPort through the proxy, whose HOST:PORT it also returns.
func (p Proxy) dial(ctx context.Context, hostPort string) (conn net.Conn, proxyHost string, err error) {
	u, err := p.parse()
	if err != nil {
		return nil, "", err
	}
	if err := ctx.Err(); err != nil {
		return nil, u.Host, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if strings.HasPrefix(u.Scheme, "socks") {
		conn, err = dialSOCKS(ctx, u, hostPort)
	} else {
		conn, err = dialHTTP(ctx, u, hostPort)
	}
	return conn, u.Host, err
}

// tunedDialer dials a proxy.
type tunedDialer struct{ net.Dialer }

func (d *tunedDialer) DialContext(ctx context.Context, family, addr string) (net.Conn, error) {
	c, err := d.Dialer.DialContext(ctx, family, addr)
	if err != nil {
		return nil, err
	}
	tune(c)
	return c, nil
}

func dialSOCKS(ctx context.Context, u *url.URL, hostPort string) (net.Conn, error) {
	d, err := proxy.FromURL(u, &tunedDialer{})
	if err != nil {
		return nil, err
	}
	return d.(proxy.ContextDialer).DialContext(ctx, "tcp", hostPort)
}

func dialHTTP(ctx context.Context, u *url.URL, hostPort string) (net.Conn, error) {
	conn, err := new(tunedDialer).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return nil, err
	}
	if u.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: u.Hostname()})
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	early, err := requestTunnel(conn, u.User, hostPort)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return &tunnelConn{Conn: conn, reader: io.MultiReader(early, conn)}, nil
}

// requestTunnel sends an HTTP CONNECT request. It returns the peer's bytes that arrived together with
// the response.
func requestTunnel(conn net.Conn, user *url.Userinfo, hostPort string) (early io.Reader, err error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: hostPort}, Host: hostPort, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		credentials := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		request.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}
	if err := request.Write(conn); err != nil {
		return nil, err
	}
	buffered := bufio.NewReader(io.LimitReader(conn, maxProxyReply))
	response, err := http.ReadResponse(buffered, request)
	if err != nil {
		return nil, errors.New("it sent no HTTP response") // the error would quote it, and it may be an echo
	}
	if code := response.StatusCode; code/100 != 2 {
		return nil, fmt.Errorf("it answered %d %s", code, http.StatusText(code))
	}
	return io.LimitReader(buffered, int64(buffered.Buffered())), nil
}

// tunnelConn is a connection through an HTTP proxy.
type tunnelConn struct {
	net.Conn
	reader io.Reader
}

func (c *tunnelConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
