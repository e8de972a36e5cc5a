package swim

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// Timing of memberlist, which is the fallback for members from which nothing is expected. An idle
// node's traffic consists mostly of these probes.
//
// After the probe timeout a node asks others to probe indirectly. Any ack counts until the probe
// interval ends. Helpers that get no ack send a nack after the same timeout, so the interval must
// exceed twice the timeout. A node that gets no nacks considers itself unhealthy, probes more
// slowly and suspects later.
const (
	probeInterval = 4 * time.Second
	probeTimeout  = 1600 * time.Millisecond
	// Nodes that share a process use these for each step of Config.Calm. The prober's times are
	// multiplied by calmScale.
	calmProbeInterval = 2 * time.Second
	calmProbeTimeout  = 800 * time.Millisecond
	calmScale         = 10
	// maxAwareness is the largest factor by which an unhealthy node slows down.
	maxAwareness = 8
	// indirectChecks is how many members are asked to probe before a silent member is suspected.
	indirectChecks = 3
	// Memberlist's own suspicion timeout is a multiple of the probe interval, and up to maxSuspicion
	// times longer while unconfirmed. With less than 3, it would not pass confirmations on.
	suspicionMult = 3
	maxSuspicion  = 4
	// gossipInterval spreads broadcasts faster than probes alone would. It costs nothing without any.
	gossipInterval = 200 * time.Millisecond
	// pushPullInterval is how often two members exchange their full state, which repairs lost
	// gossip. Gossip is lost mostly in outages, after which the mesh asks for an exchange itself.
	pushPullInterval = 10 * time.Minute
	// pushPullTimeout bounds that exchange.
	pushPullTimeout = 5 * time.Second
	// packetSize is the size up to which memberlist fills a packet, excluding the label.
	packetSize = maxPacket - 1<<10
	// leaveTimeout bounds how long a leaving node waits for its broadcasts to go out.
	leaveTimeout = time.Second
)

// Config configures a Detector. All fields except Calm are required. The callbacks run with
// memberlist's locks held, so they must not call the Detector.
type Config struct {
	Self   peer.ID
	Region string
	// Calm, unless it is zero, slows down verdicts for nodes that share a process, the more the larger it is.
	Calm int
	// View receives the verdicts, and Roster the certificates that other members send.
	View   *view.View
	Roster *auth.Roster
	// Activity must track all of the host's connections.
	Activity *Activities
	// Meta returns the metadata that this node publishes.
	Meta func() view.Meta
	// IsLocal reports whether a peer is a member of this region.
	IsLocal func(peer.ID) bool
	// CheckAlive returns an error if a peer must not count as alive, for example because the region has no room for it.
	CheckAlive func(peer.ID) error
	// OnUp is called when another member comes up or changes its metadata.
	OnUp func(peer.ID, []ma.Multiaddr)
	// OnDown is called when another member is declared dead, even if this node contests that.
	OnDown func(peer.ID)
	Logger *slog.Logger
}

// Detector runs the SWIM failure detector for one region. Announce, HealthScore, Admitted, Watch,
// Expect, Suspects, Connected and Disconnected may be called at any time, and the other methods only after Start has
// succeeded.
type Detector struct {
	cfg        Config
	broadcasts *broadcasts
	prober     *prober
	contests   chan struct{} // signaled when a contest begins

	transport *streamTransport                      // set by Start
	list      atomic.Pointer[memberlist.Memberlist] // nil before Start
}

// New returns a Detector that does nothing until Start.
func New(cfg Config) *Detector {
	return &Detector{
		cfg: cfg, broadcasts: newBroadcasts(cfg.Self, cfg.Roster, cfg.View, cfg.Logger), contests: make(chan struct{}, 1),
		prober: &prober{
			self: cfg.Self.String(), label: cfg.Region, scale: time.Duration(max(1, calmScale*cfg.Calm)),
			view: cfg.View, activity: cfg.Activity, wake: make(chan struct{}, 1), watches: map[peer.ID]*watch{},
		},
	}
}

// Start starts memberlist. Its streams stay open until Close.
func (d *Detector) Start(h host.Host) error {
	w := newTransport(h, d.cfg.IsLocal, d.cfg.View.MarkHeard, d.cfg.Logger)
	d.transport = w
	c := memberlist.DefaultLANConfig()
	c.Name = d.cfg.Self.String()
	c.Label = d.cfg.Region // packets from other regions are dropped
	c.Transport, c.RequireNodeNames = w, true
	w.label = c.Label
	c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = probeInterval, probeTimeout, gossipInterval
	c.SuspicionMult = suspicionMult
	if slowdown := time.Duration(d.cfg.Calm); slowdown > 0 {
		c.ProbeInterval, c.ProbeTimeout = slowdown*calmProbeInterval, slowdown*calmProbeTimeout
		c.GossipInterval = slowdown * gossipInterval
		w.dialDelay, w.idleTimeout = slowDialDelay, sharedIdleTimeout
	}
	c.IndirectChecks, c.SuspicionMaxTimeoutMult = indirectChecks, maxSuspicion
	c.PushPullInterval, c.TCPTimeout = pushPullInterval, pushPullTimeout
	c.AwarenessMaxMultiplier = maxAwareness
	c.UDPBufferSize = packetSize
	c.EnableCompression = false // packets fit without it
	c.DisableTcpPings = true    // packets already travel over TCP
	// Everything important in memberlist's log also arrives as an event.
	c.Logger = slog.NewLogLogger(d.cfg.Logger.With("from", "failure detector").Handler(), slog.LevelDebug)
	callbacks := &delegate{d}
	c.Delegate, c.Events, c.Alive, c.Ping = callbacks, callbacks, callbacks, callbacks
	w.observe = observeStates(d.cfg.View, c)
	w.onSend, w.onReceive = d.prober.sent, d.prober.received
	d.prober.net = h.Network()
	d.prober.inject = func(packet []byte) { w.deliver(d.cfg.Self, packet) }
	d.prober.send = func(p peer.ID, packet []byte) {
		_, _ = w.WriteToAddress(packet, memberlist.Address{Addr: dummyAddr, Name: p.String()}) // packets may be lost anyway
	}
	w.serve()
	ml, err := memberlist.Create(c)
	if err != nil {
		_ = w.Shutdown()
		return fmt.Errorf("starting the failure detector: %w", err)
	}
	d.list.Store(ml)
	return nil
}

// Run probes the watched members and settles contested verdicts, until ctx is done.
func (d *Detector) Run(ctx context.Context) {
	defer lifetime.Start(ctx, d.settleContests, d.broadcasts.repeatFarewells)()
	d.prober.run(ctx)
}

// Watch probes p quickly until release is called, because the caller is waiting for it.
func (d *Detector) Watch(p peer.ID) (release func()) { return d.prober.hold(p, time.Now()) }

// Expect probes p quickly for a moment, because it owes this node an answer or a heartbeat.
func (d *Detector) Expect(p peer.ID) { d.prober.expect(p, time.Now()) }

// Suspects reports whether this node has accused p, and has received nothing from it since.
func (d *Detector) Suspects(p peer.ID) bool {
	act := d.cfg.Activity.of(p)
	d.prober.mu.Lock()
	defer d.prober.mu.Unlock()
	return act.accusedAt != 0 && act.accusedAt == act.reads.Load()
}

// Connected measures the round trip to p, which has a new connection or has come up.
func (d *Detector) Connected(p peer.ID) {
	if d.prober.measures() {
		d.prober.sample(p, rttSamples, time.Now())
	}
}

// Disconnected probes p at once, because its last connection has closed.
func (d *Detector) Disconnected(p peer.ID) { d.prober.sample(p, 1, time.Now()) }

// Close stops memberlist and closes its streams.
func (d *Detector) Close() error { return d.list.Load().Shutdown() }

// Leave tells the other members that this run of the node is leaving, and waits briefly for the
// connected ones to read that. key signs the farewell.
func (d *Detector) Leave(key crypto.PrivKey, boot uint64) {
	farewell, err := d.broadcasts.announceLeave(key, boot)
	if err != nil {
		d.cfg.Logger.Warn("failed to sign the farewell", "err", err)
	}
	for _, p := range d.transport.host.Network().Peers() {
		if err := d.send(p, farewell); err != nil {
			d.cfg.Logger.Debug("failed to send the farewell", "err", err)
		}
	}
	if err := d.list.Load().Leave(leaveTimeout); err != nil {
		d.cfg.Logger.Debug("failed to broadcast the departure", "err", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	d.transport.flush(ctx)
}

// Announce broadcasts that this node is alive, with its current metadata, and waits up to timeout
// for the broadcast to go out. It does nothing before Start.
func (d *Detector) Announce(timeout time.Duration) error {
	if list := d.list.Load(); list != nil {
		return list.UpdateNode(timeout)
	}
	return nil
}

// HealthScore returns memberlist's awareness score, or 0 before Start.
func (d *Detector) HealthScore() int {
	if list := d.list.Load(); list != nil {
		return list.GetHealthScore()
	}
	return 0
}

// PushPull exchanges the full membership with a connected peer.
func (d *Detector) PushPull(p peer.ID) error {
	if _, err := d.list.Load().Join([]string{p.String() + "/" + dummyAddr}); err != nil {
		return fmt.Errorf("joining %s: %w", p, err)
	}
	return nil
}

// Poke asks a connected peer to announce that it is alive.
func (d *Detector) Poke(p peer.ID) error { return d.send(p, encodePoke()) }

// Poked reports whether a peer has poked this node since the previous call.
func (d *Detector) Poked() bool {
	select {
	case <-d.broadcasts.poked:
		return true
	default:
		return false
	}
}

// Admitted broadcasts the chain of a new member, so that its token is spent everywhere. local
// means that the member is in this region.
func (d *Detector) Admitted(p peer.ID, chain []byte, local bool) {
	d.broadcasts.admitted(p, chain, local)
}

// Overdue reports whether a member that was admitted a while ago is still missing from the view.
func (d *Detector) Overdue(now time.Time) bool { return d.broadcasts.overdue(now) }

// CloseIdle closes the packet streams that have not been used recently.
func (d *Detector) CloseIdle(now time.Time) { d.transport.closeIdle(now) }

// send sends a broadcast item directly to p. It may be lost.
func (d *Detector) send(p peer.ID, b []byte) error {
	if err := d.list.Load().SendToAddress(memberlist.Address{Addr: dummyAddr, Name: p.String()}, b); err != nil {
		return fmt.Errorf("sending to %s: %w", p, err)
	}
	return nil
}
