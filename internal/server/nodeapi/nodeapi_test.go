package nodeapi

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func TestMain(m *testing.M) {
	node.ServeChild()
	if os.Getenv(echoVar) != "" {
		serveEcho()
	}
	goleak.VerifyTestMain(m)
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// declaredPatterns takes the routes from the reference, which another test compares with the table.
func declaredPatterns(t *testing.T) []string {
	page, err := os.ReadFile("../../../docs/reference/http-api.md")
	ok(t, err)
	var all []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([A-Z]+ /v1/\\S+)`").FindAllStringSubmatch(string(page), -1) {
		all = append(all, row[1])
	}
	if len(all) == 0 {
		t.Fatal("the reference lists no routes")
	}
	return all
}

func TestEveryRouteIsServed(t *testing.T) {
	mux := Handler(runNode(t), t.TempDir(), slog.New(slog.DiscardHandler))
	for _, pattern := range declaredPatterns(t) {
		method, path, _ := strings.Cut(pattern, " ")
		want := pattern
		if path == "/v1/restart" { // package daemon adds it, because an embedded node must not replace its program
			want = ""
		}
		if _, found := mux.Handler(httptest.NewRequest(method, path, nil)); found != want {
			t.Errorf("%s is served by %q", pattern, found)
		}
	}
}

// TestGateway checks that the socket also serves the IPFS gateway.
func TestGateway(t *testing.T) {
	c, ctx := startNode(t)
	file, err := c.Tree().Write(ctx, api.FileInfo{Path: "/x"}, strings.NewReader("some text"))
	ok(t, err)
	id, absent := file.CID, protocol.NewCID(protocol.CodecRaw, []byte("absent"))
	block, err := c.Blocks().Get(ctx, id)
	ok(t, err)
	equal(t, "the block", string(block), "some text")
	for _, want := range []struct {
		method, path, text string
		status             int
	}{
		{"GET", "/ipfs/" + id.String(), "some text", 200},
		{"GET", "/ipfs/" + id.String() + "?format=raw", "some text", 200},
		{"GET", "/ipfs/" + absent.String(), "no live node has it", 404},
		{"GET", "/ipfs/nonsense", "not a content identifier", 400},
		{"POST", "/ipfs/" + id.String(), "read only", 405},
	} {
		resp, err := c.Do(ctx, &route.Request{Method: want.method, URL: want.path})
		ok(t, err)
		b, err := io.ReadAll(resp.Body)
		ok(t, err)
		ok(t, resp.Body.Close())
		equal(t, fmt.Sprint(want.method, " ", want.path), resp.StatusCode, want.status)
		if !strings.Contains(string(b), want.text) {
			t.Errorf("%s: %q", want.path, b)
		}
	}
}

func TestInviteUnknownRole(t *testing.T) {
	c, ctx := startNode(t)
	if _, err := c.Invite(ctx, api.InviteOptions{Roles: []string{"zz"}}); !errors.Is(err, api.ErrInput) {
		t.Errorf("got %v, want %v", err, api.ErrInput)
	}
}
