package nodeapi

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func TestLeasesOverTheSocket(t *testing.T) {
	c, ctx := startNode(t)
	leases := c.Leases()
	for _, step := range []struct {
		op     api.LockOp
		holder string
		want   bool
	}{{api.LockAcquire, "a", true}, {api.LockAcquire, "b", false}, {api.LockRelease, "a", true}, {api.LockAcquire, "b", true}} {
		if ok, err := leases.Lock(ctx, api.LockRequest{Op: step.op, Path: "/x", Holder: step.holder}); ok != step.want || err != nil {
			t.Errorf("%+v: got %v, %v", step, ok, err)
		}
	}
	if _, err := leases.Lock(ctx, api.LockRequest{}); !errors.Is(err, node.ErrInput) {
		t.Errorf("an empty request: %v", err)
	}

	info, err := c.Tree().Write(ctx, node.FileInfo{Path: "/x"}, strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	for root, want := range map[protocol.CID]error{info.CID: nil, protocol.NewCID(protocol.CodecRaw, []byte("y")): node.ErrNotFound} {
		if err := leases.Retain(ctx, api.Retention{Holder: "a", Roots: []protocol.CID{root}}); !errors.Is(err, want) {
			t.Errorf("retaining %s: got %v, want %v", root, err, want)
		}
	}
}
