package mesh

import (
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestParseAnnounce(t *testing.T) {
	for text, want := range map[string]string{
		"/ip4/203.0.113.7/tcp/4001":          "/ip4/203.0.113.7/tcp/4001",
		"203.0.113.7:4001":                   "/ip4/203.0.113.7/tcp/4001",
		"[2001:db8::7]:4001":                 "/ip6/2001:db8::7/tcp/4001",
		"node.example.org:4001":              "/dns/node.example.org/tcp/4001",
		"/dns4/node.example.org/tcp/4001":    "/dns4/node.example.org/tcp/4001",
		"":                                   "",
		"203.0.113.7":                        "",
		"203.0.113.7:0":                      "",
		"203.0.113.7:http":                   "",
		"203.0.113.7:70000":                  "",
		"0.0.0.0:4001":                       "",
		":4001":                              "",
		"a b:4001":                           "",
		"http://node.example.org:4001":       "",
		"/ip4/203.0.113.7":                   "",
		"/ip4/203.0.113.7/udp/4001":          "",
		"/ip4/203.0.113.7/tcp/4001/ws":       "",
		"/ip6/::/tcp/4001":                   "",
		strings.Repeat("a", 200) + ".b:4001": "",
	} {
		got, err := ParseAnnounce(text)
		switch {
		case want == "" && err == nil:
			t.Errorf("%q was accepted as %s", text, got)
		case want == "" && !strings.Contains(err.Error(), "like 203.0.113.7:4001"):
			t.Errorf("%q: no example in: %v", text, err)
		case want != "" && (err != nil || got.String() != want):
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

// forward starts a port forwarder, like a router's, whose target is set later.
func forward(t *testing.T) (at string, to func(addr string)) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	target := make(chan string, 1)
	var wg sync.WaitGroup
	var conns sync.Map
	wg.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			addr := <-target
			target <- addr
			out, err := net.Dial("tcp", addr)
			if err != nil {
				_ = in.Close()
				continue
			}
			conns.Store(in, out)
			for _, ends := range [][2]net.Conn{{in, out}, {out, in}} {
				wg.Go(func() {
					_, _ = io.Copy(ends[0], ends[1]) // returns when either side closes
					_, _ = in.Close(), out.Close()
				})
			}
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		conns.Range(func(in, out any) bool { return in.(net.Conn).Close() == nil || out.(net.Conn).Close() == nil })
		wg.Wait()
	})
	return ln.Addr().String(), func(addr string) { target <- addr }
}

// TestJoinThroughAnnouncedAddress checks that a node can join with only a forwarded port's address,
// as an IP or a name, and that members learn the address.
func TestJoinThroughAnnouncedAddress(t *testing.T) {
	t.Parallel()
	outer, to := forward(t)
	_, port, err := net.SplitHostPort(outer)
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t)
	cfg.Announce = []string{outer, "localhost:" + port}
	a := start(t, cfg)
	to(a.listening()[0])
	nodes := []*testNode{a}
	for _, want := range []string{"/ip4/127.0.0.1/tcp/" + port, "/dns/localhost/tcp/" + port} {
		want += "/p2p/" + a.ID().String()
		if !slices.Contains(a.Addrs(), want) {
			t.Errorf("%s is not among the node's addresses, %v", want, a.Addrs())
		}
		join := joining(t, a)
		token, err := protocol.ParseToken(join.Join)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(token.Addrs, want) {
			t.Errorf("%s does not stand in a token with %v", want, token.Addrs)
		}
		token.Addrs = []string{want}
		join.Join = token.String()
		nodes = append(nodes, start(t, join))
	}
	awaitAlive(t, 3, nodes...)
	for _, m := range nodes[1].Members() {
		if m.ID == a.ID() && !slices.Equal(m.Addrs, a.Addrs()) {
			t.Errorf("others know it at %v, not %v", m.Addrs, a.Addrs())
		}
	}
}
