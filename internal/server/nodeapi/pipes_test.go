package nodeapi

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func TestPipesOverTheSocket(t *testing.T) {
	c, ctx := startNode(t)
	post := func(path, protocol string, want int) *http.Response {
		t.Helper()
		resp, err := c.Do(ctx, &route.Request{Method: http.MethodPost, URL: path, Upgrade: protocol})
		ok(t, err)
		t.Cleanup(func() { _ = resp.Body.Close() })
		if resp.StatusCode != want {
			t.Fatalf("%s: got %s, want status %d", path, resp.Status, want)
		}
		return resp
	}
	post("/v1/pipes", route.Calls.Protocol, http.StatusBadRequest)
	post("/v1/pipes/join?name=nonsense", route.OfferPipe.Protocol, http.StatusBadRequest)

	offered := post("/v1/pipes", route.OfferPipe.Protocol, http.StatusSwitchingProtocols)
	join := "/v1/pipes/join?name=" + url.QueryEscape(offered.Header.Get(route.PipeNameHeader))
	near := offered.Body.(io.ReadWriteCloser)
	_, err := io.WriteString(near, "early") // before the other end exists
	ok(t, err)
	far := post(join, route.OfferPipe.Protocol, http.StatusSwitchingProtocols).Body.(io.ReadWriteCloser)
	post(join, route.OfferPipe.Protocol, http.StatusNotFound)

	got := make([]byte, len("early"))
	_, err = io.ReadFull(far, got)
	ok(t, err)
	equal(t, "the request", string(got), "early")

	answer := bytes.Repeat([]byte("0123456789"), pipeBuffer)
	go func() {
		_, _ = far.Write(answer) // a failure truncates the answer
		_ = far.Close()
	}()
	if got, err = io.ReadAll(near); err != nil || !bytes.Equal(got, answer) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(answer), err)
	}
}

// closedEnd is a pipe whose other program has written some bytes and then closed it.
type closedEnd struct{ io.Reader }

func (closedEnd) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }
func (closedEnd) Close() error              { return nil }

func TestWritingToAClosedPipeLosesNoUnreadBytes(t *testing.T) {
	program, node := net.Pipe()
	go splice(t.Context(), node, node, closedEnd{strings.NewReader("last words")})
	for range 2 {
		if _, err := program.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := io.ReadAll(program); string(got) != "last words" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}
