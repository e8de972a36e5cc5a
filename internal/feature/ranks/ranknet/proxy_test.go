package ranknet

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// getThrough fetches a server's page through a new proxy.
func getThrough(t *testing.T, check func(netip.Addr) error, server *httptest.Server) (string, error) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer lifetime.Start(t.Context(), func(ctx context.Context) { newProxy(check).serve(ctx, listener) })()
	transport := server.Client().Transport.(*http.Transport).Clone()
	transport.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: listener.Addr().String()})
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Get(server.URL + "/?a;b")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestProxy(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		var requests atomic.Int32
		server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			_, _ = io.WriteString(w, r.URL.RawQuery)
		}))
		defer server.Close()
		body, err := getThrough(t, checkDestination, server)
		refused := strings.Contains(body, errOwnMachine.Error()) || err != nil && strings.Contains(err.Error(), "Forbidden")
		if !refused || requests.Load() != 0 {
			t.Errorf("%s, which is on this machine, answered %q, %v", server.URL, body, err)
		}
		if body, err := getThrough(t, func(netip.Addr) error { return nil }, server); body != "a;b" {
			t.Errorf("%s answered %q, %v", server.URL, body, err)
		}
	}
}

func TestProxyChecksNamesAndRedirects(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the proxy has reached a refused server")
	}))
	defer target.Close()
	target.URL = strings.Replace(target.URL, "127.0.0.1", "localhost", 1)
	if body, err := getThrough(t, checkDestination, target); !strings.Contains(body, errOwnMachine.Error()) {
		t.Errorf("a name of this machine answered %q, %v", body, err)
	}

	redirecting := httptest.NewServer(http.RedirectHandler(target.URL, http.StatusFound))
	defer redirecting.Close()
	var dials atomic.Int32
	onlyFirst := func(to netip.Addr) error {
		if dials.Add(1) == 1 {
			return nil
		}
		return checkDestination(to)
	}
	if body, err := getThrough(t, onlyFirst, redirecting); !strings.Contains(body, errOwnMachine.Error()) {
		t.Errorf("a redirect to this machine answered %q, %v", body, err)
	}
}

func TestIsOutside(t *testing.T) {
	assigned := []net.Addr{
		&net.IPNet{IP: net.ParseIP("192.0.2.1"), Mask: net.CIDRMask(24, 32)},
		&net.IPNet{IP: net.ParseIP("2001:db8::1"), Mask: net.CIDRMask(64, 128)},
		&net.IPNet{IP: net.ParseIP("198.51.100.1"), Mask: net.CIDRMask(24, 32)},
	}
	own := ownPrefixes(assigned, assigned[2:])
	for address, want := range map[string]bool{
		"192.0.2.2": true, "2001:db8::2": true,
		"192.0.2.1": false, "::ffff:192.0.2.1": false, "2001:db8::1%eth0": false,
		"127.0.0.2": false, "::1": false, "0.0.0.0": false, "::": false, "169.254.1.1": false, "fe80::1": false, "224.0.0.1": false,
		"::ffff:127.0.0.1": false, "::ffff:0.0.0.0": false, "::ffff:169.254.1.1": false, "fe80::1%eth0": false,
		"198.51.100.2": false, "100.100.100.200": false, "168.63.129.16": false, "fd00:ec2::254": false, "fd20:ce::254": false,
		"64:ff9b::192.0.2.2": true, "64:ff9b::192.0.2.1": false, "64:ff9b::169.254.1.1": false,
	} {
		if got := isOutside(netip.MustParseAddr(address), own); got != want {
			t.Errorf("isOutside(%s) = %v", address, got)
		}
	}
}
