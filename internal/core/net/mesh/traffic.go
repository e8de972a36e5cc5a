package mesh

import (
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/api"
)

// traffic is the host's metrics.Reporter. libp2p's own counter also keeps averages, with a
// goroutine that outlives its host. The map stays small, because it holds only protocols that this
// node supports.
type traffic struct {
	metrics.BandwidthCounter          // only completes the interface
	protocols                sync.Map // protocol.ID -> *byteCount
}

type byteCount struct{ received, sent atomic.Int64 }

func (t *traffic) of(id protocol.ID) *byteCount {
	if c, ok := t.protocols.Load(id); ok {
		return c.(*byteCount)
	}
	c, _ := t.protocols.LoadOrStore(id, &byteCount{})
	return c.(*byteCount)
}

// all returns the current counts. Bytes sent before protocol negotiation are under "".
func (t *traffic) all() map[string]api.Traffic {
	out := map[string]api.Traffic{}
	t.protocols.Range(func(id, c any) bool {
		n := c.(*byteCount)
		out[string(id.(protocol.ID))] = api.Traffic{ReceivedBytes: n.received.Load(), SentBytes: n.sent.Load()}
		return true
	})
	return out
}

// LogSentMessageStream counts what was sent on a stream.
func (t *traffic) LogSentMessageStream(n int64, id protocol.ID, _ peer.ID) { t.of(id).sent.Add(n) }

// LogRecvMessageStream counts what was received on a stream.
func (t *traffic) LogRecvMessageStream(n int64, id protocol.ID, _ peer.ID) { t.of(id).received.Add(n) }

// LogSentMessage and LogRecvMessage do nothing, so that the embedded counter stays idle.
func (t *traffic) LogSentMessage(int64) {}
func (t *traffic) LogRecvMessage(int64) {}

// Traffic returns the bytes exchanged with members since the start, by libp2p protocol.
func (m *Mesh) Traffic() map[string]api.Traffic { return m.traffic.all() }
