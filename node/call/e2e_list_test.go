//go:build e2e

package call_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func TestListHasEveryPage(t *testing.T) {
	const calls = 2*protocol.MaxJobsListed + 10
	f := newPicky()
	simulate(t, 1, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		for x := range calls {
			must(f.Submit(ctx, net.Node(0), x, call.After(time.Hour)))(t)
			time.Sleep(time.Millisecond) // so that the next one is newer
		}
		for i, c := range listed(t, ctx, f.Func, net.Node(0), calls, call.Open) {
			if c.Item != calls-1-i {
				t.Fatalf("call %d of the list has the item %d", i, c.Item)
			}
		}
		for _, err := range f.List(ctx, net.Node(0), "lost") {
			if !errors.Is(err, api.ErrInput) {
				t.Errorf("an unknown state gives %v", err)
			}
		}
	})
}
