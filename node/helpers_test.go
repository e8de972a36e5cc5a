package node

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// testTimeout bounds every wait in these tests.
const testTimeout = time.Minute

var loopback = []string{"/ip4/127.0.0.1/tcp/0"}

// TestMain lets the nodes in these tests run commands in children of this binary.
func TestMain(m *testing.M) {
	ServeChild()
	needs.Parallel(4)
	os.Exit(m.Run())
}

// startNode runs a node on loopback until the test ends. The node joins the inviter's mesh, or founds
// one if inviter is nil. By default it has a new directory, one slot, and the functions upper and slow.
func startNode(t *testing.T, inviter *Node, cfg Config) *Node {
	t.Helper()
	cfg.Dir, cfg.Slots, cfg.Listen, cfg.Testing = cmp.Or(cfg.Dir, t.TempDir()), cmp.Or(cfg.Slots, 1), loopback, true
	if cfg.Funcs == nil {
		cfg.Funcs = map[string]Func{"upper": upper, "slow": slow}
	}
	var err error
	if inviter != nil {
		cfg.Join, err = inviter.Invite(InviteOptions{})
		must(t, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	defer time.AfterFunc(testTimeout, cancel).Stop()
	n, err := Start(ctx, cfg)
	must(t, err)
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("the node failed: %v", err)
		}
	})
	return n
}

// startMesh starts the nodes of one region and waits until they know each other.
func startMesh(t *testing.T, size int) []*Node {
	t.Helper()
	nodes := []*Node{startNode(t, nil, Config{})}
	for range size - 1 {
		nodes = append(nodes, startNode(t, nodes[0], Config{}))
	}
	for _, n := range nodes {
		waitFor(t, "all nodes know each other", func() bool { return n.Status().Peers == size-1 && len(n.core.Cluster.Storing()) == size })
	}
	return nodes
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// waitFor polls until a condition is true.
func waitFor(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// upper converts its input to upper case.
func upper(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, err := io.ReadAll(in)
	if err == nil {
		_, err = out.Write(bytes.ToUpper(text))
	}
	return err
}

// slow is upper with a delay.
func slow(ctx context.Context, in io.Reader, out, log io.Writer) error {
	select {
	case <-time.After(300 * time.Millisecond):
	case <-ctx.Done():
		return ctx.Err()
	}
	return upper(ctx, in, out, log)
}

// writeLines writes a file of n lines, and returns its path and the output of upper for it.
func writeLines(t *testing.T, n int) (path string, want []byte) {
	t.Helper()
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "line %d of the input\n", i)
	}
	path = filepath.Join(t.TempDir(), "input")
	must(t, os.WriteFile(path, []byte(text.String()), 0o600))
	return path, bytes.ToUpper([]byte(text.String()))
}

// bareMember has a valid certificate but runs no services. It sends only what a test tells it to.
type bareMember struct {
	*mesh.Mesh
	node *Node // the inviter
}

func joinBare(t *testing.T, n *Node, roles ...string) *bareMember {
	t.Helper()
	token, err := n.Invite(InviteOptions{Roles: roles})
	must(t, err)
	m, err := mesh.New(mesh.Config{Dir: t.TempDir(), Name: "bare", Listen: loopback, Join: token, NoDHTRefresh: true, Calm: 1})
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- m.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-ended
		_ = m.Close()
	})
	waitFor(t, "the member has joined", func() bool { return n.core.Mesh.IsMember(m.ID()) && m.IsMember(n.ID()) })
	return &bareMember{m, n}
}

// ask sends an RPC from a bare member to its inviter, and returns the response.
func ask[Q protocol.Question, A protocol.Answer](t *testing.T, m *bareMember, c protocol.Call[Q, A], q *Q) *A {
	t.Helper()
	w := rpc.New(rpc.Config{Host: m.Host()})
	defer w.Close()
	a, err := rpc.Ask(t.Context(), w, m.node.ID(), c, q, testTimeout)
	if a == nil {
		t.Fatal(err)
	}
	return a
}
