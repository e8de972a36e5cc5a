package swim

import (
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// tap is a memberlist transport and ping delegate that records what the library sends.
type tap struct {
	memberlist.NodeAwareTransport
	in chan *memberlist.Packet

	mu      sync.Mutex
	silent  string // the member whose pings go unanswered
	packets [][]byte
	acks    []string // the payloads of completed probes
}

const tapLabel = "here"

func (c *tap) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.ParseIP(dummyIP), dummyPort, nil
}
func (c *tap) PacketCh() <-chan *memberlist.Packet { return c.in }
func (c *tap) StreamCh() <-chan net.Conn           { return nil }
func (c *tap) Shutdown() error                     { return nil }
func (c *tap) AckPayload() []byte                  { return nil }

func (c *tap) NotifyPingComplete(_ *memberlist.Node, _ time.Duration, payload []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acks = append(c.acks, string(payload))
}

func (c *tap) WriteToAddress(b []byte, _ memberlist.Address) (time.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.packets = append(c.packets, b)
	for _, m := range splitPacket(b) {
		var ping pingBody
		if m[0] == pingMessage && decodeMessage(m, &ping) == nil && ping.Node != c.silent {
			c.inject(syntheticAckPacket(ping.SeqNo, tapLabel))
		}
	}
	return time.Now(), nil
}

func (c *tap) inject(b []byte) {
	c.in <- &memberlist.Packet{Buf: b, From: address("peer"), Timestamp: time.Now()}
}

// expect waits until memberlist has sent a message of the given type whose body satisfies ok.
func expect[Body any](t *testing.T, c *tap, what string, kind byte, ok func(Body) bool) {
	t.Helper()
	meshtest.Await(t, what+"; has memberlist's packet format changed?", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, b := range c.packets {
			for _, m := range splitPacket(b) {
				var body Body
				if m[0] == kind && decodeMessage(m, &body) == nil && ok(body) {
					return true
				}
			}
		}
		return false
	})
}

// TestMemberlistFormat pins this package's dependence on memberlist's private packet format. It
// runs the real library, parses every message type that the package reads, and checks that the
// library acts on every message type that the package forges. If it fails after an upgrade,
// compare packet.go with the library's net.go.
func TestMemberlistFormat(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, _ *meshtest.Net) {
		c := &tap{in: make(chan *memberlist.Packet, inboxSize)}
		cfg := memberlist.DefaultLANConfig()
		cfg.Name, cfg.Label, cfg.Transport, cfg.Ping, cfg.LogOutput = "self", tapLabel, c, c, io.Discard
		cfg.EnableCompression, cfg.DisableTcpPings, cfg.PushPullInterval = false, true, 0
		cfg.ProbeInterval, cfg.ProbeTimeout = 200*time.Millisecond, 80*time.Millisecond
		list, err := memberlist.Create(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = list.Shutdown() }()
		for _, name := range []string{"a", "b", "c"} {
			c.inject(buildPacket(tapLabel, message{aliveMessage, map[string]any{
				"Incarnation": 3, "Node": name, "Addr": []byte(net.ParseIP(dummyIP)), "Port": dummyPort, "Vsn": cfg.BuildVsnArray(),
			}}))
		}
		expect(t, c, "an alive message", aliveMessage, func(s stateBody) bool { return s.Node == "a" && s.Incarnation == 3 })
		expect(t, c, "a ping", pingMessage, func(p pingBody) bool { return p.Node == "a" && p.SeqNo > 0 && p.SeqNo < ownSeqBit })
		meshtest.Await(t, "a forged ack to complete a probe", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return slices.Contains(c.acks, syntheticAck)
		})

		// This is the compound packet that a confirmer sends to a suspect.
		c.inject(buildPacket(tapLabel,
			message{pingMessage, fullPingBody{ownSeqBit | 7, "self", net.ParseIP(dummyIP), dummyPort, "a"}},
			message{suspectMessage, stateBody{Incarnation: 9, Node: "self", From: "a"}}))
		expect(t, c, "an ack of a forged ping", ackMessage, func(a ackBody) bool { return a.SeqNo == ownSeqBit|7 })
		expect(t, c, "a refutation", aliveMessage, func(s stateBody) bool { return s.Node == "self" && s.Incarnation > 9 })

		if err := list.SendToAddress(memberlist.Address{Addr: dummyAddr, Name: "a"}, []byte{42}); err != nil {
			t.Fatal(err)
		}
		expect(t, c, "a user message", userMessage, func(n int) bool { return n == 42 }) // 42 is its own msgpack encoding

		c.mu.Lock()
		c.silent = "b"
		c.mu.Unlock()
		expect(t, c, "an indirect ping", indirectMessage, func(p pingBody) bool { return p.Node == "b" && p.SeqNo > 0 })
		expect(t, c, "a suspicion", suspectMessage, func(s stateBody) bool { return s == stateBody{3, "b", "self"} })
		suspected := time.Now()
		expect(t, c, "a death", deadMessage, func(s stateBody) bool { return s.Node == "b" })
		if took, limit := time.Since(suspected), maxSuspicionTime(cfg, 4)+cfg.GossipInterval; took > limit {
			t.Errorf("the suspicion lasted %s, want at most %s", took, limit)
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		if !slices.ContainsFunc(c.packets, func(b []byte) bool {
			b, _, _ = memberlist.RemoveLabelHeaderFromPacket(b)
			return b[0] == crcMessage && b[crcHeaderSize] == compoundMessage
		}) {
			t.Error("memberlist sent no compound packet with a checksum")
		}
	})
}
