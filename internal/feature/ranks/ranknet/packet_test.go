package ranknet

import (
	"net/netip"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
)

func TestQueueIsShortOnSlowLinks(t *testing.T) {
	large, small := make(packet, netns.MTU), make(packet, maxSmall)
	for _, tc := range []struct {
		interval time.Duration
		limit    int
	}{{0, maxQueue}, {maxDelay, minQueue}} {
		q := newQueue(2)
		for i := range 100 {
			q.add(time.Time{}.Add(time.Duration(i)*tc.interval), large)
		}
		full := len(q.frames)
		if full > tc.limit || full < tc.limit-2*len(large) {
			t.Errorf("with packets %v apart, the queue has %d bytes", tc.interval, full)
		}
		for range 10_000 {
			q.add(time.Time{}.Add(time.Hour), small)
		}
		if all := len(q.take(nil)); all < full+smallReserve-2*len(small) || all > maxQueue+smallReserve {
			t.Errorf("small packets have taken the queue from %d to %d bytes", full, all)
		}
	}
}

func FuzzUnreachable(f *testing.F) {
	from := netip.MustParseAddr("10.213.0.1")
	f.Add([]byte(newPacket(from, netip.MustParseAddr("192.0.2.1"), protocolICMP, []byte{icmpEcho, 0, 1})))
	f.Add([]byte(newPacket(from, netip.MustParseAddr("224.0.0.1"), 0, nil)))
	f.Fuzz(func(t *testing.T, b []byte) {
		p := packet(b)
		if !p.isValid() {
			return
		}
		answer := p.unreachable()
		switch {
		case answer == nil:
		case p.destination().IsMulticast() || answer.unreachable() != nil:
			t.Error("a multicast or an error was answered")
		case answer.destination() != p.source() || checksum(answer[:ipHeaderSize]) != 0 || checksum(answer[ipHeaderSize:]) != 0:
			t.Errorf("the answer is %x", answer)
		}
	})
}
