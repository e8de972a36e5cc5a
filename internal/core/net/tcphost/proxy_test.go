package tcphost

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
)

const (
	password = "s3cret"
	// target is reserved for documentation. Nothing dials it: the fake proxies answer in its place.
	target   = "192.0.2.7:4001"
	greeting = "hello"
)

// fakeProxy serves connections with handshake, and returns its address.
func fakeProxy(t *testing.T, handshake func(*bufio.Reader, net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { _ = l.Close(); <-done })
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			handshake(bufio.NewReader(c), c)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func serveHTTP(r *bufio.Reader, c net.Conn) {
	request, err := http.ReadRequest(r)
	if err != nil || request.Method != http.MethodConnect || request.Host != target {
		return
	}
	request.Header.Set("Authorization", request.Header.Get("Proxy-Authorization"))
	if _, got, _ := request.BasicAuth(); got != password {
		fmt.Fprintf(c, "HTTP/1.1 407 not %s\r\n\r\n", got)
		return
	}
	fmt.Fprint(c, "HTTP/1.1 200 OK\r\n\r\n"+greeting)
}

func serveSOCKS(r *bufio.Reader, c net.Conn) {
	for _, step := range [][2]string{
		{"\x05\x02\x00\x02", "\x05\x02"},
		{"\x01\x01u\x06" + password, "\x01\x00"},
		{"\x05\x01\x00\x01\xc0\x00\x02\x07\x0f\xa1", "\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00" + greeting},
	} {
		got := make([]byte, len(step[0]))
		if _, err := io.ReadFull(r, got); err != nil || string(got) != step[0] {
			return
		}
		fmt.Fprint(c, step[1])
	}
}

func TestProxyFallback(t *testing.T) {
	web, socks := fakeProxy(t, serveHTTP), fakeProxy(t, serveSOCKS)
	refused := func(context.Context) (*dialedConn, error) { return nil, syscall.ECONNREFUSED }
	silent := func(ctx context.Context) (*dialedConn, error) { <-ctx.Done(); return nil, ctx.Err() }
	type env = map[string]string
	for name, c := range map[string]struct {
		env    env
		direct dialFunc
		proxy  string // the one that connects
		err    string
	}{
		"HTTP":           {env{"HTTPS_PROXY": "http://u:s3cret@" + web, "ALL_PROXY": "socks5://" + socks}, refused, web, ""},
		"no scheme":      {env{"https_proxy": "u:s3cret@" + web}, refused, web, ""},
		"SOCKS":          {env{"all_proxy": "socks5h://u:s3cret@" + socks}, silent, socks, ""},
		"wrong password": {env{"HTTPS_PROXY": "http://u:s3cret2@" + web}, refused, "", "407 Proxy Authentication Required"},
		"malformed":      {env{"HTTPS_PROXY": "http://u:s3cret%@" + web}, refused, "", "must look like"},
		"a slash":        {env{"HTTPS_PROXY": "http://s3cret:1/x@" + web}, refused, "", "must look like"},
		"exempt":         {env{"HTTPS_PROXY": "http://u:s3cret@" + web, "NO_PROXY": "192.0.2.0/24"}, refused, "", "connection refused"},
	} {
		t.Run(name, func(t *testing.T) {
			p := ProxyFrom(func(name string) string { return c.env[name] })
			conn, err := p.race(t.Context(), target, nil, c.direct)
			if shown := fmt.Sprintf("%v %+v", p, err); strings.Contains(shown, password) {
				t.Errorf("the password is shown: %s", shown)
			}
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Errorf("got %v, want %q", err, c.err)
				}
				if errors.Is(err, syscall.ECONNREFUSED) != (name == "exempt") {
					t.Errorf("only a direct dial alone may count as refused: %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if got, _ := io.ReadAll(conn); string(got) != greeting || conn.proxy != c.proxy {
				t.Errorf("read %q through %q", got, conn.proxy)
			}
		})
	}
}
