package engine

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/eventqueue"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// flood repeats b on as many streams as a peer may have, until stop is called. It reopens a stream
// that the node rejects because earlier ones have not closed yet.
func (p *testPeer) flood(t *testing.T, b []byte) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var streams sync.WaitGroup
	for range rpc.MaxStreams {
		streams.Go(func() {
			for ctx.Err() == nil {
				p.floodStream(ctx, b)
			}
		})
	}
	stop = func() {
		cancel()
		streams.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func (p *testPeer) floodStream(ctx context.Context, b []byte) {
	s, err := p.Host.NewStream(ctx, p.to, protocol.JobProtocol)
	if err != nil {
		return
	}
	defer s.Reset()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	for err == nil {
		_, err = s.Write(b)
	}
}

// While the loop is busy, another peer's messages queue behind only a few of the flooder's.
func TestFloodDoesNotDelayOtherPeers(t *testing.T) {
	n := startMesh(t, 1).nodes[0]
	flooder, other := n.addPeer(protocol.RoleWork), n.addPeer(protocol.RoleWork)
	busy, free := make(chan struct{}), make(chan struct{})
	defer close(free)
	n.loop.Post(t.Context(), func(time.Time) { close(busy); <-free })
	<-busy
	flooder.flood(t, frames(&protocol.Ping{Boot: 1}))
	await(t, "the flooder to block", func() bool { return n.received("ping") >= eventqueue.MaxPeerEvents+rpc.MaxStreams })
	ack := &protocol.Ack{Job: jobtest.JobID(0)}
	other.send(t, ack, ack)
	await(t, "the other peer's messages", func() bool { return n.received("ack") == 2 })
	if queued := len(n.loop.Events()); queued > eventqueue.MaxPeerEvents+16 { // a few are not from the flooder
		t.Errorf("%d events are queued", queued)
	}
}

func TestTooManyStreams(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		p := n.addPeer(protocol.RoleWork)
		for i := range rpc.MaxStreams + 1 {
			s, err := p.Host.NewStream(t.Context(), n.id, protocol.JobProtocol)
			must(t, err)
			defer s.Reset()
			_, _ = s.Write(frames(&protocol.Ping{Boot: 1})) // the last write may fail
			if i < rpc.MaxStreams {
				await(t, "a stream to be served", func() bool { return n.received("ping") == int64(i+1) })
			}
		}
		await(t, "the last stream to be refused", func() bool { return n.refused(api.RefusedFlood) == 1 })
	})
}
