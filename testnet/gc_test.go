package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// collectAll runs garbage collection on all live nodes and returns the number of remaining blocks.
func collectAll(t *testing.T, ctx context.Context, net *testnet.Net) (left int64) {
	t.Helper()
	for i, s := range net.States() {
		if s.Life != testnet.Running {
			continue
		}
		if _, err := net.Node(i).Collect(ctx, node.CollectOptions{All: true}); err != nil {
			t.Fatal(err)
		}
		left += net.Node(i).Status().Blocks
	}
	return left
}

func largeFile(t *testing.T, seed int) (path string, content []byte) {
	t.Helper()
	for i := range 400_000 {
		content = fmt.Appendf(content, "%d %d\n", seed, i)
	}
	path = filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
	return path, content
}

// TestCollectionKeepsWhatIsPinned checks that an added file keeps all its replicas until it is
// unpinned.
func TestCollectionKeepsWhatIsPinned(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 6})
	path, content := largeFile(t, 1)
	added, err := net.Node(0).Add(ctx, path, nil)
	if err != nil || added.Copies != 3 {
		t.Fatalf("added %+v, %v", added, err)
	}
	collectAll(t, ctx, net)
	if n := len(net.Node(2).Holders(ctx, added.CID)); n < 3 {
		t.Fatalf("%d nodes hold it after a collection", n)
	}
	for i := range 6 {
		var got bytes.Buffer
		if err := net.Node(i).Cat(ctx, added.CID, &got); err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Fatalf("node %d reads %d bytes, %v", i, got.Len(), err)
		}
	}
	pins, err := net.Node(4).Pins(ctx, added.CID)
	if err != nil || len(pins) != 1 || pins[0].Copies != 3 {
		t.Errorf("pins: %+v, %v", pins, err)
	}
	if err := net.Node(5).Unpin(ctx, added.CID); err != nil {
		t.Fatal(err)
	}
	if err := net.Node(5).Unpin(ctx, added.CID); !errors.Is(err, node.ErrNotPinned) {
		t.Errorf("unpinned again: %v", err)
	}
	eventually(t, "all blocks are collected", func() bool { // a repair in progress may request the file once more
		for i := range 6 {
			//lint:ignore SA1019 leases must expire before collection can free blocks
			net.Node(i).EndLeases()
		}
		return collectAll(t, ctx, net) == 0
	})
	if err := net.Node(3).Cat(ctx, added.CID, &bytes.Buffer{}); !errors.Is(err, node.ErrNotFound) {
		t.Errorf("read after it was collected: %v", err)
	}
}
