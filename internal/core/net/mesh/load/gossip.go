package load

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// The gossipsub overlay has few neighbors and offers no old messages, because the next report
// supersedes a lost one. Offering old messages would also send a restarted node its own earlier
// reports, which look like forgeries.
const (
	gossipD       = 4
	gossipDlo     = 3
	gossipDhi     = 6
	gossipDscore  = 2
	gossipDout    = 1
	gossipDlazy   = 0
	gossipHistory = 2
	seenTTL       = 30 * time.Second
	// gossipQueue holds one neighbor's share of the burst that occurs when a job makes the whole
	// mesh busy.
	gossipQueue = 128
	// maxFrame bounds a gossipsub frame, which may hold several reports.
	maxFrame   = 8 * maxReport
	maxControl = 4 * maxReport
	// topicBytes is the length of the hash in the topic name, which is sent with every report.
	topicBytes = 8
	// recheckInterval is how soon a node notices a change that does not wake it, such as a new member.
	recheckInterval = 10 * time.Second
)

// Members is the part of the membership view that stores load reports.
type Members interface {
	// Live returns the live members of the region, including this node.
	Live() []peer.ID
	// State returns a member's state and when it came up, or "" for an unknown peer.
	State(p peer.ID) (state string, since time.Time)
	// ApplyReport stores a report. If a newer one is stored, since is when that arrived.
	ApplyReport(p peer.ID, r Report, now time.Time) (fresh bool, since time.Time)
}

// Config configures a Gossip. Only Refused is optional.
type Config struct {
	Self    peer.ID
	Boot    uint64 // identifies this run of the node
	Slots   int
	Members Members
	// IsMember reports whether a peer has a valid certificate.
	IsMember func(peer.ID) bool
	// Refused is called with the cause of each rejected message. It must not block.
	Refused func(cause api.Refusal)
	Logger  *slog.Logger
}

// Gossip publishes this node's load and receives that of the other members.
type Gossip struct {
	cfg       Config
	validator *validator
	wake      chan struct{}
	topicName string
	topic     *pubsub.Topic
	host      host.Host
	ctx       context.Context // the lifetime of gossipsub
	bytes     atomic.Int64    // received, including gossipsub's control messages
	missed    atomic.Bool     // see Repeat
	heldMu    sync.Mutex
	held      map[peer.ID]network.Stream // unread streams of ignored peers

	mu      sync.Mutex
	load    Load
	hasLoad bool // a load has been announced
}

// New returns a Gossip that does nothing until Start.
func New(cfg Config) *Gossip {
	if cfg.Refused == nil {
		cfg.Refused = func(api.Refusal) {}
	}
	return &Gossip{
		cfg: cfg, wake: make(chan struct{}, 1), held: map[peer.ID]network.Stream{},
		validator: &validator{cfg: cfg, reputation: newReputation(), replayAfter: replayAfter},
	}
}

// loadTopic returns the topic for a mesh, or for the named part of it. It hashes the names because
// they are long.
func loadTopic(mesh peer.ID, parts ...string) string {
	sum := sha256.Sum256(protocol.Encode([]any{mesh.String(), parts}))
	return "load/1/" + base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:topicBytes])
}

// Start runs gossipsub among the members of a region until ctx is done.
func (g *Gossip) Start(ctx context.Context, h host.Host, mesh peer.ID, region string, near func(peer.ID) bool) error {
	name := loadTopic(mesh, region)
	g.host, g.ctx, g.topicName = h, ctx, name
	h.SetStreamHandler(protocol.LastingLoadProtocol, func(s network.Stream) { _ = s.Reset() })
	ps, err := pubsub.NewGossipSub(ctx, guardedHost{Host: h, gossip: g}, g.options(name, near)...)
	if err != nil {
		return fmt.Errorf("starting gossip: %w", err)
	}
	if err := ps.RegisterTopicValidator(name, g.validator.validate, pubsub.WithValidatorInline(true)); err != nil {
		return fmt.Errorf("starting gossip: %w", err)
	}
	if g.topic, err = ps.Join(name); err != nil {
		return fmt.Errorf("starting gossip: %w", err)
	}
	// Only subscribers and relays join the overlay. The validator consumes the reports.
	if _, err = g.topic.Relay(); err != nil {
		return fmt.Errorf("starting gossip: %w", err)
	}
	return nil
}

// options configures gossipsub with signed reports, a small overlay, and peer scores based on
// reputation.
func (g *Gossip) options(topic string, near func(peer.ID) bool) []pubsub.Option {
	params := pubsub.DefaultGossipSubParams()
	params.D, params.Dlo, params.Dhi, params.Dscore, params.Dout = gossipD, gossipDlo, gossipDhi, gossipDscore, gossipDout
	params.Dlazy, params.GossipFactor = gossipDlazy, 0
	params.HistoryGossip, params.HistoryLength = gossipHistory, gossipHistory+1
	// Gossipsub prunes and never grafts a peer with any fault, and ignores one with more than
	// maxFaults. Its other scores are disabled: an honest node that is starved or restarts also
	// violates the rules on message rates, shared addresses and early grafts.
	worst := -float64(maxFaults * maxFaults)
	return []pubsub.Option{
		pubsub.WithGossipSubParams(params),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictSign),
		pubsub.WithMessageIdFn(shortID),
		pubsub.WithPeerFilter(func(p peer.ID, _ string) bool { return near(p) }),
		pubsub.WithSubscriptionFilter(pubsub.NewAllowlistSubscriptionFilter(topic)),
		pubsub.WithMaxMessageSize(maxFrame),
		pubsub.WithMaxControlMessageSize(maxControl),
		pubsub.WithSeenMessagesTTL(seenTTL),
		pubsub.WithPeerOutboundQueueSize(gossipQueue),
		pubsub.WithValidateQueueSize(gossipQueue),
		pubsub.WithValidateWorkers(1),
		pubsub.WithRawTracer(rejectionTracer{g: g}),
		pubsub.WithAppSpecificRpcInspector(g.inspect),
		pubsub.WithPeerScore(&pubsub.PeerScoreParams{
			AppSpecificScore:  func(p peer.ID) float64 { return g.validator.reputation.score(p, time.Now()) },
			AppSpecificWeight: 1,
			DecayInterval:     pubsub.DefaultDecayInterval, DecayToZero: pubsub.DefaultDecayToZero,
		}, &pubsub.PeerScoreThresholds{GossipThreshold: worst, PublishThreshold: worst, GraylistThreshold: worst}),
	}
}

// shortID returns a message ID that is unique for as long as messages are remembered.
func shortID(msg *pb.Message) string {
	from := msg.GetFrom()
	return string(from[max(0, len(from)-8):]) + string(msg.GetSeqno())
}

// Announce sets the load that this node reports.
func (g *Gossip) Announce(l Load) {
	l = l.Clone()
	g.mu.Lock()
	same := g.hasLoad && g.load.Equal(l)
	g.load, g.hasLoad = l, true
	g.mu.Unlock()
	if same {
		return
	}
	lifetime.Signal(g.wake)
}

// Repeat makes the node report again soon, because a member has connected and may lack its last report.
func (g *Gossip) Repeat() {
	g.missed.Store(true)
	lifetime.Signal(g.wake)
}

// ReceivedBytes returns the bytes received, including control messages.
func (g *Gossip) ReceivedBytes() int64 { return g.bytes.Load() }

// Latest returns the load that was announced last. The caller must not modify it.
func (g *Gossip) Latest() Load {
	l, _ := g.announced()
	return l
}

// announced returns the latest announced load, and whether there is one.
func (g *Gossip) announced() (Load, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.load, g.hasLoad
}

// Run publishes this node's load until ctx is done.
func (g *Gossip) Run(ctx context.Context) {
	var p pacer
	var d damper
	var seq uint64
	timer := time.NewTimer(0)
	defer timer.Stop()
	regain := time.NewTicker(reannounceInterval)
	defer regain.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-regain.C:
			g.reannouncePeers()
			continue
		case <-g.wake:
		case <-timer.C:
		}
		now := time.Now()
		g.validator.reputation.sweep(now)
		actual, announced := g.announced()
		if !announced {
			continue
		}
		if g.missed.Swap(false) {
			p.forgetMembers()
		}
		live, a := g.cfg.Members.Live(), capabilitiesOf(actual)
		n := len(live)
		l, hiddenUntil := actual, time.Time{}
		if p.started {
			l, hiddenUntil = d.filter(actual, p.lastLoad, n, now)
		}
		p.lasting = p.resting && !slices.ContainsFunc(live, g.forgetsReports)
		id := string(a.id())
		whole, news := p.needsCapabilities(id, len(protocol.Encode(a)), n)
		r := Report{Boot: g.cfg.Boot, Seq: seq + 1, TTL: int(reportTTL(n, 0) / time.Second), Load: l}
		r.Load.Blocks, r.Load.Bytes = actual.Blocks, actual.Bytes // they cause no report, but cost nothing in one
		if p.rests(l, news) {
			r.TTL = int(maxReportTTL / time.Second)
		}
		b := r.encode(a, whole)
		ok, again := p.due(l, n, len(b), g.cfg.Slots, news, now)
		if ok {
			seq++
			g.publish(ctx, r.Seq, b)
			p.sent(l, n, len(b), id, whole, rand.Float64(), now)
			again = now.Add(minReportGap)
		}
		if !hiddenUntil.IsZero() && hiddenUntil.Before(again) {
			again = hiddenUntil
		}
		timer.Reset(min(time.Until(again), recheckInterval))
	}
}

// forgetsReports reports whether a member may be without a lasting report. One whose protocols are unknown has
// no connection to this node, so its restart would not cause a call of Repeat.
func (g *Gossip) forgetsReports(p peer.ID) bool {
	return p != g.cfg.Self && !link.Lists(g.host, p, protocol.LastingLoadProtocol)
}

func (g *Gossip) publish(ctx context.Context, seq uint64, b []byte) {
	if err := g.topic.Publish(ctx, b); err != nil && ctx.Err() == nil {
		g.cfg.Logger.Debug("failed to publish a load report", "seq", seq, "err", err)
	}
}
