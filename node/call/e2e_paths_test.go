//go:build e2e

package call_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/testnet"
)

func TestLargeValues(t *testing.T) {
	needs.NotShort(t, "it sends 200 MiB")
	const mib = 1 << 20
	zeros := node.MapFunc(func(_ context.Context, size int) ([]byte, error) { return make([]byte, size), nil })
	length := call.Define("length@1", func(_ context.Context, text string) (int, error) { return len(text), nil })
	cfg := testnet.Config{Nodes: 1, Funcs: call.Funcs(length)}
	cfg.Funcs["zeros"] = zeros
	simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		p := must(pool.New[int, []byte](net.Node(0), "zeros", pool.Options{Chunk: 3}))(t)
		defer p.Close()
		if got := must(p.Map(ctx, []int{mib, 65 * mib, mib}))(t); len(got[1]) != 65*mib || len(got[2]) != mib {
			t.Errorf("got %d and %d bytes", len(got[1]), len(got[2]))
		}

		got, err := length.Map(ctx, net.Node(0), []string{"a", strings.Repeat("x", 64*mib), "abc"}, call.Partial())
		if !slices.Equal(got, []int{1, 0, 3}) || !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), "item 1: ") {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
