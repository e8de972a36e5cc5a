package load

import (
	"encoding/binary"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// counts tallies rejections by cause.
type counts struct {
	mu sync.Mutex
	by map[api.Refusal]int
}

func (c *counts) add(cause api.Refusal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.by == nil {
		c.by = map[api.Refusal]int{}
	}
	c.by[cause]++
}

func (c *counts) of(cause api.Refusal) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by[cause]
}

// rawSender is a member that writes gossipsub frames by hand to a receiver, which has two honest
// neighbors.
type rawSender struct {
	t        *testing.T
	host     host.Host
	receiver *Gossip
	honest   []*Gossip
	refused  counts
	stream   network.Stream
	seqno    uint64 // of the last message, for gossipsub
}

func newRawSender(t *testing.T, sim *meshtest.Net) *rawSender {
	t.Helper()
	s := &rawSender{t: t, host: sim.NewHost(), seqno: 1 << 62}
	all := gossipers(t, sim, 3, s.refused.add, s.host)
	s.receiver, s.honest = all[0], all[1:]
	sim.ConnectDirectly(s.host, s.receiver.host)
	s.open()
	return s
}

// open opens a new gossipsub stream to the receiver.
func (s *rawSender) open() {
	s.t.Helper()
	var err error
	if s.stream, err = s.host.NewStream(s.t.Context(), s.receiver.cfg.Self, pubsub.GossipSubID_v11); err != nil {
		s.t.Fatal(err)
	}
}

// send sends a message in its own frame. It fails once the receiver has reset the stream.
func (s *rawSender) send(m *pb.Message) error {
	b, err := proto.Marshal(&pb.RPC{Publish: []*pb.Message{m}})
	if err != nil {
		s.t.Fatal(err)
	}
	_, err = s.stream.Write(append(binary.AppendUvarint(nil, uint64(len(b))), b...))
	return err
}

// sign returns a message from author that is signed with key, in gossipsub's format.
func (s *rawSender) sign(key crypto.PrivKey, author peer.ID, data []byte) *pb.Message {
	s.t.Helper()
	s.seqno++
	m := &pb.Message{From: []byte(author), Data: data, Seqno: binary.BigEndian.AppendUint64(nil, s.seqno), Topic: &s.receiver.topicName}
	b, err := proto.Marshal(m)
	if err == nil {
		m.Signature, err = key.Sign(append([]byte(pubsub.SignPrefix), b...))
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return m
}

// own returns a correctly signed message from the sender itself.
func (s *rawSender) own(data []byte) *pb.Message { return s.sign(keyOf(s.host), s.host.ID(), data) }

func keyOf(h host.Host) crypto.PrivKey { return h.Peerstore().PrivKey(h.ID()) }

// encodedReport returns a report with the given number of running tasks.
func encodedReport(seq, running int) []byte {
	return Report{Boot: 1, Seq: uint64(seq), TTL: 600, Load: Load{Running: running}}.encode(Capabilities{}, true)
}

// TestInvalidGossipPenalizesSender checks that each kind of invalid gossip is dropped and counted,
// that its sender is ignored, and that honest members still hear each other and are not penalized.
func TestInvalidGossipPenalizesSender(t *testing.T) {
	for name, c := range map[string]struct {
		cause api.Refusal
		times int
		make  func(s *rawSender, i int) *pb.Message
	}{
		"forged author": {api.RefusedSignature, 20, func(s *rawSender, i int) *pb.Message {
			return s.sign(keyOf(s.host), s.honest[0].cfg.Self, encodedReport(1000+i, 66))
		}},
		"bad signature": {api.RefusedSignature, 20, func(s *rawSender, i int) *pb.Message {
			m := s.own(encodedReport(i+1, 66))
			m.Signature[0] ^= 1
			return m
		}},
		"no signature": {api.RefusedSignature, 20, func(s *rawSender, i int) *pb.Message {
			m := s.own(encodedReport(i+1, 66))
			m.Signature = nil
			return m
		}},
		"malformed":     {api.RefusedMalformed, 20, func(s *rawSender, _ int) *pb.Message { return s.own([]byte("not CBOR")) }},
		"oversized":     {api.RefusedBounds, 20, func(s *rawSender, _ int) *pb.Message { return s.own(make([]byte, maxReport+1)) }},
		"out of bounds": {api.RefusedBounds, 20, func(s *rawSender, _ int) *pb.Message { return s.own(encodedReport(1, -1)) }},
		"replay": {api.RefusedReplay, 20, func(s *rawSender, _ int) *pb.Message {
			return s.sign(keyOf(s.honest[0].host), s.honest[0].cfg.Self, encodedReport(1, 66))
		}},
		"flood": {api.RefusedFlood, reportBurst + reportFlood + 100, func(s *rawSender, i int) *pb.Message { return s.own(encodedReport(i+1, 66)) }},
		"not a member": {api.RefusedStranger, 2 * unknownBurst, func(s *rawSender, _ int) *pb.Message {
			key, id := meshtest.NewKey(s.t)
			return s.sign(key, id, encodedReport(1, 66))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
				s := newRawSender(t, sim)
				s.receiver.validator.replayAfter = time.Nanosecond // idle reports repeat sooner than the real delay
				for _, running := range []int{10, 20} {            // the second report is newer than the replayed one
					s.honest[0].Announce(Load{Running: running})
					meshtest.Await(t, "an honest report", func() bool { return loadAt(s.receiver, s.honest[0].cfg.Self).Running == running })
				}

				for i := 0; i < c.times && s.send(c.make(s, i)) == nil; i++ {
					time.Sleep(100 * time.Microsecond) // do not overflow the validation queue
				}
				standing := s.receiver.validator.reputation
				meshtest.Await(t, "the sender to be ignored", func() bool { return standing.ignored(s.host.ID(), time.Now()) })
				if s.refused.of(c.cause) == 0 {
					t.Errorf("nothing was refused as %s", c.cause)
				}
				meshtest.Await(t, "its stream to be reset", func() bool { return s.send(s.own(encodedReport(9000, 77))) != nil })
				s.open()
				_ = s.send(s.own(encodedReport(9001, 77))) // valid, but it stays unread
				s.honest[1].Announce(Load{Running: 30})
				for _, g := range []*Gossip{s.receiver, s.honest[0]} {
					meshtest.Await(t, "a later honest report", func() bool { return loadAt(g, s.honest[1].cfg.Self).Running == 30 })
					if loadAt(g, s.host.ID()).Running == 77 || loadAt(g, s.honest[0].cfg.Self).Running == 66 {
						t.Errorf("%s accepted a report from the ignored sender", g.cfg.Self)
					}
				}
				for _, g := range s.honest {
					if f := g.validator.reputation.faults(s.receiver.cfg.Self, time.Now()); f != 0 {
						t.Errorf("an honest member counts %v faults for the receiver", f)
					}
					if f := standing.faults(g.cfg.Self, time.Now()); f != 0 {
						t.Errorf("the receiver counts %v faults for an honest member", f)
					}
				}
			})
		})
	}
}

func TestIgnoredPeerRecovers(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		s := newRawSender(t, sim)
		meshtest.Await(t, "the stream to be reset", func() bool { return s.send(s.own([]byte("not CBOR"))) != nil })
		s.open()
		if err := s.send(s.own(encodedReport(1, 77))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(faultHalfLife)
		meshtest.Await(t, "the valid report to be read", func() bool { return loadAt(s.receiver, s.host.ID()).Running == 77 })
	})
}

func FuzzDecodeReport(f *testing.F) {
	f.Add(Report{Boot: 1, Seq: 1, Load: Load{Running: 1}}.encode(Capabilities{Has: protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}}}, true))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := decodeReport(b); err == nil && !r.Load.Bounded() {
			t.Fatal("unbounded load")
		}
	})
}
