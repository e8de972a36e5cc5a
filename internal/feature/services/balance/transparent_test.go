package balance

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/feature/services/balance/http1"
	"github.com/meshnode/meshnode/protocol"
)

// script describes both sides of an exchange. It follows from its seed, which is the request's path.
type script struct {
	seed   uint64
	method string
	upload body
	expect bool // the client waits for the server's consent

	early  string // "", or what the server does with the upload after its answer: "reads" or "closes"
	delay  time.Duration
	hints  bool // an interim response comes first
	status int
	answer body
	damage string // "", or where the answer breaks off: "start", "head" or "body"
}

// body is sent in bodyParts parts, each after a pause.
type body struct {
	framing  string // "length", "chunks" or "none"
	partSize int
	pause    time.Duration
}

const bodyParts = 4

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func newScript(seed uint64) script {
	r := rand.New(rand.NewPCG(seed, 0))
	newBody := func(framings ...string) body {
		return body{pick(r, framings...), pick(r, 1, 1500, http1.MaxWhole/3), pick(r, 0, 0, time.Millisecond, 12*time.Second)}
	}
	c := script{
		seed: seed, method: pick(r, "GET", "HEAD", "POST", "POST", "PUT"),
		delay: pick(r, 0, 0, time.Second, 8*time.Second), hints: r.IntN(8) == 0,
		status: pick(r, 200, 200, 200, 401, 413, 500), answer: newBody("length", "chunks", "none"),
	}
	if !isSafe(c.method) {
		c.upload = newBody("length", "chunks")
		c.expect = r.IntN(4) == 0
		c.early = pick(r, "", "", "reads", "closes")
	}
	if c.method != "HEAD" && r.IntN(4) == 0 {
		c.damage = pick(r, "start", "head", "body")
	}
	return c
}

func (b body) header() string {
	switch b.framing {
	case "length":
		return fmt.Sprintf("Content-Length: %d\r\n", bodyParts*b.partSize)
	case "chunks":
		return "Transfer-Encoding: chunked\r\n"
	}
	return ""
}

// send writes the first parts.
func (b body) send(w io.Writer, parts int) error {
	for i := range parts {
		part := strings.Repeat(strconv.Itoa(i), b.partSize)
		if b.framing == "chunks" {
			part = fmt.Sprintf("%x\r\n%s\r\n", len(part), part)
		}
		if b.framing == "chunks" && i == bodyParts-1 {
			part += "0\r\nLast: word\r\n\r\n"
		}
		time.Sleep(b.pause)
		if _, err := io.WriteString(w, part); err != nil {
			return err
		}
	}
	return nil
}

func digest(r io.Reader) (string, error) {
	sum := crc32.NewIEEE()
	n, err := io.Copy(sum, r)
	return fmt.Sprint(n, "/", sum.Sum32()), err
}

// serveScripts plays the server's side on a connection.
func serveScripts(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReaderSize(conn, 2*http1.MaxWhole) // in place of the kernel's buffer
	for {
		request, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		seed, _ := strconv.ParseUint(request.URL.Path[1:], 10, 64)
		if !newScript(seed).serve(conn, request) {
			return
		}
	}
}

// serve reports whether the connection stays open.
func (c script) serve(conn net.Conn, request *http.Request) bool {
	var received string
	if c.early == "" {
		if c.expect {
			fmt.Fprint(conn, "HTTP/1.1 100 Continue\r\n\r\n")
		}
		received, _ = digest(request.Body)
	}
	if c.hints {
		fmt.Fprint(conn, "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n")
	}
	time.Sleep(c.delay)

	head := fmt.Sprintf("HTTP/1.1 %d Seed %d\r\nGot: %v %s\r\n%s\r\n", c.status, c.seed, request.Header, received, c.answer.header())
	if c.damage != "" {
		c.breakOff(conn, head)
		return false
	}
	fmt.Fprint(conn, head)
	if c.method != "HEAD" {
		_ = c.answer.send(conn, bodyParts)
	}
	if c.answer.framing == "none" {
		_ = conn.(halfCloser).CloseWrite()
	}
	if c.early == "reads" {
		_, _ = digest(request.Body)
	}
	if c.status == http.StatusInternalServerError { // like uvicorn, it logs and then closes without notice
		time.Sleep(maxIdleTime / 2)
	}
	return c.staysOpen()
}

func (c script) breakOff(conn net.Conn, head string) {
	switch c.damage {
	case "head":
		fmt.Fprint(conn, head[:len(head)/2])
	case "body":
		fmt.Fprint(conn, head)
		_ = c.answer.send(conn, bodyParts/2)
	}
	if c.answer.framing == "none" { // nothing else shows that it is incomplete
		sshclient.Reset(conn)
	}
}

func (c script) staysOpen() bool {
	skipsBody := c.early == "closes" || c.early != "" && c.expect
	isFramed := c.answer.framing != "none" && c.damage == ""
	return isFramed && !skipsBody && c.status != http.StatusInternalServerError
}

// broken stands for every failure. The balancer reports one with status 502 if it has passed nothing on yet.
const broken = "broken"

// ask plays the client's side, and returns what the client sees.
func (c script) ask(conn net.Conn) string {
	consent := make(chan bool, 2)
	sent := make(chan error)
	go func() { sent <- c.sendRequest(conn, consent) }()
	seen := c.readResponse(bufio.NewReader(conn), consent)
	consent <- false
	if err := <-sent; err != nil && c.early != "closes" && seen != broken {
		return "the upload failed"
	}
	return seen
}

func (c script) sendRequest(conn net.Conn, consent <-chan bool) error {
	head := fmt.Sprintf("%s /%d HTTP/1.1\r\nHost: a\r\n%s", c.method, c.seed, c.upload.header())
	if c.expect {
		head += "Expect: 100-continue\r\n"
	}
	if _, err := io.WriteString(conn, head+"\r\n"); err != nil || isSafe(c.method) {
		return err
	}
	if c.expect && !<-consent {
		return nil
	}
	return c.upload.send(conn, bodyParts)
}

func (c script) readResponse(in *bufio.Reader, consent chan<- bool) (seen string) {
	for {
		response, err := http.ReadResponse(in, &http.Request{Method: c.method})
		if err != nil {
			return broken
		}
		content, err := digest(response.Body)
		if err != nil || response.StatusCode == http.StatusBadGateway {
			return broken
		}
		seen += fmt.Sprintln(response.Status, response.Header, response.TransferEncoding, content, response.Trailer)
		if response.StatusCode == http.StatusContinue {
			consent <- true
		}
		if response.StatusCode >= http.StatusOK {
			return seen
		}
	}
}

// play runs scripts in a row, on as few connections as the server allows.
func play(scripts []script, connect func() net.Conn) (seen []string) {
	conn := connect()
	for _, c := range scripts {
		seen = append(seen, c.ask(conn))
		if !c.staysOpen() {
			_ = conn.Close()
			conn = connect()
		}
		synctest.Wait()
	}
	_ = conn.Close()
	return seen
}

func TestClientsSeeTheSameAsWithoutABalancer(t *testing.T) {
	const exchanges = 150
	for round, states := range []string{"ready", "ready ready", "late late", "busy late"} {
		var scripts []script
		for i := range exchanges {
			scripts = append(scripts, newScript(uint64(round*exchanges+i)))
		}
		withServers(t, len(strings.Fields(states)), acceptScripts, func(t *testing.T, s *fakeService) {
			for i, state := range strings.Fields(states) {
				s.set(i, protocol.ReplicaState(state))
			}
			direct := play(scripts, func() net.Conn {
				near, far := sshclient.Pipe()
				go serveScripts(far)
				return near
			})
			balanced := play(scripts, func() net.Conn { return s.connect("") })
			for i, c := range scripts {
				if balanced[i] != direct[i] || (direct[i] == broken) != (c.damage != "") {
					t.Errorf("%+v\ndirectly: %s\nbalanced: %s", c, direct[i], balanced[i])
				}
			}
			s.wantNothingOpen()
		})
	}
}

func acceptScripts(_ int, listener net.Listener) {
	sshclient.Accept(listener, serveScripts, func(string) {})
}

func TestAStalledUploadEndsAfterItsAnswer(t *testing.T) {
	deaf := func(_ int, w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(conn, "HTTP/1.1 413 No\r\nContent-Length: 0\r\n\r\n")
	}
	withService(t, 1, deaf, func(t *testing.T, s *fakeService) {
		want(t, <-s.start("POST", "/", strings.Repeat("x", 2*http1.MaxWhole)), "413")
		s.wantNothingOpen()
	})
}
