package http1

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
)

const (
	post   = "POST / HTTP/1.1\r\nHost: a\r\n"
	chunks = post + "Transfer-Encoding: chunked\r\n\r\n"
)

// pass returns what a proxy passes on of the first request in r.
func pass(r io.Reader) (string, error) {
	in := bufio.NewReader(r)
	var m Message
	if err := m.ReadRequest(in); err != nil {
		return "", err
	}
	var out strings.Builder
	err := errors.Join(m.Copy(&out, in))
	return out.String(), err
}

var validRequests = []string{
	"GET / HTTP/1.0\r\n\r\n",
	post + "Cookie: " + strings.Repeat("c", 5000) + "\r\n\r\n",
	post + "content-LENGTH:\t3 \r\nContent-Length: 3\r\n\r\nabc",
	post + "Expect: 100-continue\r\nContent-Length: 3\r\n\r\nabc",
	chunks + "3;name=value\r\nabc\r\nA\r\n0123456789\r\n0\r\nSum: 1\r\n\r\n",
}

func TestOnlyACompleteRequestEnds(t *testing.T) {
	for _, request := range validRequests {
		const next = "GET /next HTTP/1.1\r\n\r\n"
		for _, r := range []io.Reader{strings.NewReader(request + next), iotest.OneByteReader(strings.NewReader(request + next))} {
			if got, err := pass(r); got != request || err != nil {
				t.Errorf("%.80q: got %.80q and %v", request, got, err)
			}
		}
		for size := max(0, len(request)-100); size < len(request); size++ {
			if _, err := pass(strings.NewReader(request[:size])); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%d bytes of %.80q: got %v", size, request, err)
			}
		}
	}
}

func TestAmbiguousRequestsAreRefused(t *testing.T) {
	for _, request := range []string{
		"GET /\r\n\r\n",
		"GET / HTTP/1.1\nHost: a\n\n",
		"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		post + "Content-Length: 3\r\nContent-Length: 4\r\n\r\nabcd",
		post + "Content-Length: +3\r\n\r\nabc",
		post + "Content-Length : 3\r\n\r\nabc",
		post + "A: b\r\n Content-Length: 3\r\n\r\nabc",
		post + "A: b\rContent-Length: 3\r\n\r\nabc",
		post + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		post + "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
		post + "Transfer-Encoding: gzip\r\n\r\n",
		post + strings.Repeat("A: b\r\n", MaxHead/6) + "\r\n",
		chunks + "-1\r\n\r\n",
		chunks + "1\r\nab\r\n0\r\n\r\n",
		chunks + "0\r\nGET / HTTP/1.1\r\n\r\n",
	} {
		if got, err := pass(strings.NewReader(request)); got != "" || !errors.Is(err, ErrMalformed) {
			t.Errorf("%.100q: got %.100q and %v", request, got, err)
		}
	}
}

func TestResponseBodies(t *testing.T) {
	for _, c := range []struct {
		method, head, body string
		keepAlive          bool
	}{
		{"GET", "HTTP/1.1 200 OK\r\nContent-Length: 2", "ab", true},
		{"GET", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: a, Close", "ab", false},
		{"GET", "HTTP/1.0 200\r\nContent-Length: 2", "ab", false},
		{"GET", "HTTP/1.0 200 OK\r\nContent-Length: 2\r\nConnection: keep-alive", "ab", true},
		{"GET", "HTTP/1.1 200 OK", "abcd", false},
		{"GET", "HTTP/1.1 304 Not Modified\r\nContent-Length: 2", "", true},
		{"GET", "HTTP/1.1 204 No Content", "", true},
		{"HEAD", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked", "", true},
	} {
		in := bufio.NewReader(strings.NewReader(c.head + "\r\n\r\nabcd"))
		var m Message
		var out strings.Builder
		err := m.ReadResponse(in, c.method)
		if err = errors.Join(err, errors.Join(m.Copy(&out, in))); err != nil || out.String() != c.head+"\r\n\r\n"+c.body || m.KeepAlive != c.keepAlive {
			t.Errorf("%+v: got %q, %t and %v", c, &out, m.KeepAlive, err)
		}
	}
}

// FuzzRequest checks that net/http ends a request where this package does.
func FuzzRequest(f *testing.F) {
	for _, request := range validRequests {
		f.Add([]byte(request + "rest"))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		passed, err := pass(bytes.NewReader(data))
		if err != nil {
			return
		}
		in := bufio.NewReader(strings.NewReader(passed + "rest"))
		request, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		if _, err := io.Copy(io.Discard, request.Body); err != nil {
			return
		}
		if rest, _ := io.ReadAll(in); string(rest) != "rest" {
			t.Errorf("%q leaves %q", passed, rest)
		}
	})
}

// FuzzResponse checks that a response passes unchanged, and that net/http ends it where this package does.
func FuzzResponse(f *testing.F) {
	f.Add("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nokrest")
	f.Add("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\nrest")
	f.Add("HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\nrest")
	f.Fuzz(func(t *testing.T, data string) {
		var m Message
		var passed strings.Builder
		r := bufio.NewReader(strings.NewReader(data))
		if m.ReadResponse(r, http.MethodGet) != nil || m.EndsWithConnection() {
			return
		}
		if err, _ := m.Copy(&passed, r); err != nil {
			return
		}
		if !strings.HasPrefix(data, passed.String()) {
			t.Fatalf("%q passes as %q", data, &passed)
		}
		in := bufio.NewReader(strings.NewReader(passed.String() + "rest"))
		response, err := http.ReadResponse(in, nil)
		if err != nil {
			return
		}
		if _, err := io.Copy(io.Discard, response.Body); err != nil {
			return
		}
		if rest, _ := io.ReadAll(in); string(rest) != "rest" {
			t.Errorf("%q leaves %q", &passed, rest)
		}
	})
}
