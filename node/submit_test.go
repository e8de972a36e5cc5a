//go:build e2e

package node

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// TestSubmitSkipsUnresponsiveNode checks that no submission waits for a node that responds to
// heartbeats but not to RPCs.
func TestSubmitSkipsUnresponsiveNode(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 5)
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	hang := func(s network.Stream) {
		<-release
		_ = s.Reset()
	}
	host := nodes[4].core.Mesh.Host()
	host.SetStreamHandler(protocol.CallProtocol, hang)
	host.SetStreamHandler(protocol.CallProtocol2, hang)
	for _, conn := range host.Network().Conns() {
		for _, s := range conn.GetStreams() {
			if s.Protocol() == protocol.CallProtocol2 {
				_ = s.Reset() // it would still be served
			}
		}
	}
	path, _ := writeLines(t, 1)
	// The node keeps fetching small blocks, as a worker would. That must not pass for progress.
	ctx, stop := context.WithCancel(t.Context())
	var fetcher sync.WaitGroup
	defer fetcher.Wait()
	defer stop()
	fetcher.Go(func() {
		for i := 0; lifetime.Sleep(ctx, 50*time.Millisecond); i++ {
			from := nodes[i%4]
			if c, err := from.core.Store.Add(ctx, protocol.CodecRaw, fmt.Append(nil, i)); err == nil {
				_ = nodes[4].core.Replicas.FetchBlocks(ctx, []protocol.CID{c}, from.ID())
			}
		}
	})
	for i, n := range nodes[:4] {
		began := time.Now()
		_, err := n.Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "upper"}, Inputs: []string{path}}, nil)
		must(t, err)
		took := time.Since(began)
		t.Logf("accepted at node %d after %s", i, took)
		if took > 10*time.Second {
			t.Errorf("a job submitted at node %d was accepted after %s: it waited for the unresponsive node", i, took)
		}
	}
}
