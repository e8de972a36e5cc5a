//go:build e2e

package mesh

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestTraffic checks that both sides count their traffic by protocol.
func TestTraffic(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		name := string(protocol.GossipProtocol)
		meshtest.Await(t, "both sides to have counted", func() bool {
			x, y := a.Traffic()[name], b.Traffic()[name]
			return x.SentBytes > 0 && x.ReceivedBytes > 0 && y.SentBytes > 0 && y.ReceivedBytes > 0
		})
		before := a.Traffic()[name]
		meshtest.Await(t, "more to be counted", func() bool {
			now := a.Traffic()[name]
			return now.SentBytes > before.SentBytes && now.ReceivedBytes > before.ReceivedBytes
		})
	})
}

// TestIdleNodesSendLittle bounds the bytes of streams. Headers and acknowledgments make them about three
// times as many on the wire.
func TestIdleNodesSendLittle(t *testing.T) {
	for _, region := range []string{protocol.DefaultRegion, "attic"} {
		t.Run(region, func(t *testing.T) { simulate(t, func(t *testing.T) { checkIdleTraffic(t, region) }) })
	}
}

func checkIdleTraffic(t *testing.T, region string) {
	const minutes, perMinute = 20, 2500
	a := start(t, testConfig(t))
	cfg := joining(t, a)
	cfg.Region = region
	b := start(t, cfg)
	a.Announce(load.Load{})
	b.Announce(load.Load{})
	sent := func() (sum int64) {
		for _, traffic := range b.Traffic() {
			sum += traffic.SentBytes
		}
		return sum
	}
	time.Sleep(3 * time.Minute)
	before := sent()
	time.Sleep(minutes * time.Minute)
	if got := (sent() - before) / minutes; got == 0 || got > perMinute {
		t.Errorf("a node in the region %s sends %d bytes a minute, want at most %d: %v", region, got, perMinute, b.Traffic())
	}
}
