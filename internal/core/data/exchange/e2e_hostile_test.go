//go:build e2e

package exchange

import (
	"bufio"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

func TestTooManyStreamsOfOnePeer(t *testing.T) {
	server, client := newNode(t), newNode(t)
	c := server.add(t, noise(7, 64*mib)) // more than its streams' flow-control windows hold
	client.knows(server)
	failed := make(chan int, 100)
	ctx := timely(t)
	streams := maxServedPeer + maxQueuedPeer + 5
	held := make(chan network.Stream, streams)
	for range streams {
		s, err := client.NewStream(ctx, server.ID(), protocol.BlockProtocol)
		ok(t, err)
		held <- s
		ok(t, protocol.WriteFrame(s, protocol.Encode(request{Kind: reqDAG, CIDs: []protocol.CID{c}})))
		go func() {
			h, err := readHeader(bufio.NewReaderSize(s, 16))
			if err != nil {
				h.Kind = -1
			}
			failed <- h.Kind
		}()
	}
	count := map[int]int{}
	for range streams {
		count[<-failed]++
	}
	if count[respBlock] != maxServedPeer || count[respBusy] != streams-maxServedPeer {
		t.Fatalf("served %d, sent %d away, failed %d", count[respBlock], count[respBusy], count[-1])
	}
	for range streams {
		_ = (<-held).Reset()
	}
}
