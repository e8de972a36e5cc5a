package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

var oneGPU = protocol.Require{MilliGPUs: protocol.WholeGPU}

// cards gives each device an ID that is unique in the mesh.
func cards(node int, gibibytes ...int64) (gpus []protocol.GPU) {
	for i, size := range gibibytes {
		gpus = append(gpus, protocol.GPU{ID: fmt.Sprintf("%d.%d", node, i), Memory: size << 30})
	}
	return gpus
}

// cardUse records which devices the functions of a mesh are using.
type cardUse struct {
	t       *testing.T
	mu      sync.Mutex
	busy    map[string]bool
	release chan struct{} // each value ends one use
}

func newCardUse(t *testing.T) *cardUse {
	return &cardUse{t: t, busy: map[string]bool{}, release: make(chan struct{})}
}

func (u *cardUse) set(card string, busy bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if card == "" || busy && u.busy[card] {
		u.t.Errorf("the card %q is shared or missing", card)
	}
	if u.busy[card] = busy; !busy {
		delete(u.busy, card)
	}
}

func (u *cardUse) count() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.busy)
}

func (u *cardUse) funcs() map[string]node.Func {
	return map[string]node.Func{
		"hold": func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
			card := node.Getenv(ctx, "CUDA_VISIBLE_DEVICES")
			u.set(card, true)
			defer u.set(card, false)
			select {
			case <-u.release:
			case <-ctx.Done():
			}
			return ctx.Err()
		},
		"print": func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
			_, err := io.WriteString(out, node.Getenv(ctx, "CUDA_VISIBLE_DEVICES"))
			return err
		},
		"card": node.MapFunc(func(ctx context.Context, _ int) (string, error) { return node.Getenv(ctx, "CUDA_VISIBLE_DEVICES"), nil }),
	}
}

func awaitCondition(t *testing.T, ctx context.Context, what string, yes func() bool) {
	t.Helper()
	for !yes() {
		if ctx.Err() != nil {
			t.Fatalf("timed out waiting until %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func oneTask(t *testing.T, name string, require protocol.Require, policy protocol.Policy) node.JobSpec {
	in := filepath.Join(t.TempDir(), "in")
	if err := os.WriteFile(in, []byte("x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return node.JobSpec{Map: function(name), Inputs: []string{in}, Require: require, Policy: policy}
}

func mustSubmit(t *testing.T, ctx context.Context, n *node.Node, spec node.JobSpec) protocol.CID {
	t.Helper()
	job, err := n.Submit(ctx, spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func outputOf(t *testing.T, ctx context.Context, n *node.Node, job protocol.CID) string {
	t.Helper()
	var out strings.Builder
	if _, err := n.Wait(ctx, job, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Result(ctx, job, &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// TestIdlePoolYieldsGPU passes the only card from a pool to a job and back.
func TestIdlePoolYieldsGPU(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 2, Slots: 2, Funcs: newCardUse(t).funcs(), GPUs: map[int][]protocol.GPU{1: cards(1, 8)}})
	n := net.Node(0)
	p, err := pool.New[int, string](n, "card", pool.Options{Reserve: &oneGPU})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if workers, _ := p.Staff(); workers != 1 {
		t.Errorf("the pool has %d workers for one card", workers)
	}
	for range 2 {
		if got, err := p.Apply(ctx, 0); got != "1.0" || err != nil {
			t.Fatalf("the pool's worker got the card %q: %v", got, err)
		}
		if got := outputOf(t, ctx, n, mustSubmit(t, ctx, n, oneTask(t, "print", oneGPU, protocol.Policy{}))); got != "1.0" {
			t.Fatalf("the job got the card %q", got)
		}
	}
	if _, err := pool.New[int, string](n, "card", pool.Options{Reserve: &protocol.Require{MilliGPUs: 2000}}); !errors.Is(err, node.ErrNoCapableNode) {
		t.Errorf("a pool that needs two cards: %v", err)
	}
}
