package swim

import (
	"log/slog"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// TestOneLongRoundTrip checks that one delayed ack barely changes the estimate, and that several
// do.
func TestOneLongRoundTrip(t *testing.T) {
	p := &activity{}
	for range 20 {
		p.addSample(time.Millisecond)
	}
	p.addSample(time.Minute)
	if got := p.rto(); got > 100*time.Millisecond {
		t.Errorf("after one long answer %s", got)
	}
	for range 20 {
		p.addSample(time.Second)
	}
	if got := p.smoothed(); got < 900*time.Millisecond {
		t.Errorf("after many answers of a second %s", got)
	}
}

// TestProbeLeavesTimeForNacks checks that indirect probers have time to send a nack. Without nacks
// a node would consider itself unhealthy whenever another one dies.
func TestProbeLeavesTimeForNacks(t *testing.T) {
	for _, p := range []struct{ interval, timeout time.Duration }{{probeInterval, probeTimeout}, {calmProbeInterval, calmProbeTimeout}} {
		if left := p.interval - 2*p.timeout; left < p.timeout/2 {
			t.Errorf("with a timeout of %v of %v, %v are left for two more messages", p.timeout, p.interval, left)
		}
	}
}

// startDetector runs a detector on h that treats every peer as a member.
func startDetector(t *testing.T, h host.Host) *Detector {
	t.Helper()
	everyone := func(peer.ID) bool { return true }
	d := New(Config{
		Self: h.ID(), Region: "here", View: view.New(h.ID(), everyone), Roster: auth.NewRoster(h.ID(), nil), Activity: &Activities{},
		Meta: func() view.Meta { return view.Meta{Boot: 1} }, IsLocal: everyone, CheckAlive: func(peer.ID) error { return nil },
		OnUp: func(peer.ID, []ma.Multiaddr) {}, OnDown: func(peer.ID) {}, Logger: slog.New(slog.DiscardHandler),
	})
	// The simulated hosts do not track their connections, so count packets as activity instead.
	if err := d.Start(trackingHost{h, d.cfg.Activity}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

type trackingHost struct {
	host.Host
	activity *Activities
}

type trackingStream struct {
	network.Stream
	activity *activity
}

func (h trackingHost) SetStreamHandler(id libp2pproto.ID, next network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { next(trackingStream{s, h.activity.of(s.Conn().RemotePeer())}) })
}

func (s trackingStream) Read(b []byte) (int, error) {
	n, err := s.Stream.Read(b)
	if n > 0 {
		s.activity.touch(time.Now())
	}
	return n, err
}

// TestSuspectRefutes checks that a suspected member answers the ping and refutes the suspicion.
func TestSuspectRefutes(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b := sim.NewHost(), sim.NewHost()
		d := startDetector(t, a)
		startDetector(t, b)
		sim.ConnectDirectly(a, b)
		if err := d.PushPull(b.ID()); err != nil {
			t.Fatal(err)
		}
		incarnation := func() uint32 { return d.cfg.View.Incarnation(b.ID()) }
		meshtest.Await(t, "the member's incarnation", func() bool { return incarnation() > 0 })
		known, asked := incarnation(), time.Now()
		d.prober.confront(b.ID(), stateBody{Incarnation: known, Node: b.ID().String(), From: a.ID().String()})
		meshtest.Await(t, "an answer", func() bool { return d.cfg.Activity.LastRead(b.ID()).After(asked) })
		meshtest.Await(t, "the refutation", func() bool { return incarnation() > known })
	})
}
