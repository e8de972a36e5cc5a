package dial

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

const (
	// maxDials bounds the concurrent dials. It separately bounds the concurrent syncs with
	// connected members that were wrongly declared dead, because during a partition every dial
	// waits for its timeout.
	maxDials = 8
	// maxGreetings bounds the concurrent greetings, which are first dials to a live member. Every
	// member greets a new one, and on a loaded machine a storm of handshakes would delay the
	// failure detector's probes.
	maxGreetings = 1
	// After a greeting, a node waits greetGapFactor times as long as it took, up to maxGreetGap.
	// Otherwise greetings would use all the time in a mesh where every node is new.
	greetGapFactor = 3
	maxGreetGap    = time.Second
	// planInterval is the minimum time between two scans of all peers.
	planInterval = 25 * time.Millisecond
	// A failed dial is retried after a delay that doubles from minRetryDelay to nearRetryDelay.
	// farRetryDelay is the cap for members that left, and for peers on other networks that have not
	// been seen in this run.
	minRetryDelay  = 250 * time.Millisecond
	nearRetryDelay = 5 * time.Second
	farRetryDelay  = 30 * time.Second
	// redialHeadStart is how long the peer with the higher ID lets the other redial first, so that
	// they rarely end up with two connections. It delays the suspicion of a dead peer by as much.
	redialHeadStart = 100 * time.Millisecond
	// greetHeadStart is the same for a greeting, which is not urgent.
	greetHeadStart = 3 * time.Second
	// joinWait is how long gossip gets to reveal a connected member that the failure detector does
	// not consider alive.
	joinWait = time.Second
	// maxPokes is how often such a member is then asked to announce itself before a push/pull, and
	// pushPullGap is the minimum time between push/pulls. A push/pull carries every suspicion of
	// both sides, so many at once spread suspicions faster than they can be refuted.
	maxPokes    = 3
	pushPullGap = 2 * time.Second
	// warnInterval is how often an unreachable mesh is logged.
	warnInterval = 30 * time.Second
	// unreachableAfter is how long dials to a live member must fail before a relay is assumed to be
	// necessary. A dead member is detected sooner.
	unreachableAfter = 10 * time.Second
	// LookupTimeout bounds an address lookup.
	LookupTimeout = 3 * time.Second
	// deadDialGap is the spacing of dials across all dead members, so each waits longer the more
	// there are, up to maxRetryDelay. Other nodes dial them too, and they dial out when they
	// return. Without this, 50 nodes that dialed 60 dead members every few seconds used half a
	// machine.
	deadDialGap   = 500 * time.Millisecond
	maxRetryDelay = 2 * time.Minute
	// A peer that has been absent for long is dialed again after that time divided by absenceDivisor,
	// so backing off lengthens an outage by at most 5%.
	absenceDivisor = 20
	// A peer that may be unable to dial this node is dialed every farRetryDelay, until it has been
	// absent for farAbsenceDivisor times as long.
	farAbsenceDivisor = 200
	// A peer that has been absent for departedAfter has probably left permanently. It is dialed every departedRetryDelay.
	departedAfter      = 7 * 24 * time.Hour
	departedRetryDelay = time.Hour
	// Dials that wait for at least minBatchedDelay begin together, every batchEvery. Waking up and planning cost an
	// idle node more than a dial does.
	minBatchedDelay = 20 * time.Second
	batchEvery      = 5 * time.Second
)

// Dialer keeps this node connected to every member of its region. It redials forever, and
// introduces connected peers to the failure detector if that does not list them. A dropped
// connection or a partition therefore always heals.
type Dialer struct {
	cfg    Config
	self   peer.ID
	net    network.Network
	dials  dialLog
	wake   chan struct{}
	checks *lifetime.Group // the goroutines of checkOlder
	epoch  time.Time       // when the first batch of dials was due

	mu           sync.Mutex
	targets      map[peer.ID]*target
	dialing      int
	syncing      int
	redialing    int       // dials during an outage; see target.inOutage
	greeting     int       // the part of dialing that is greetings
	nextGreeting time.Time // the earliest time for the next greeting
	settled      bool      // the node is ready, so it now gives peers a head start
	lastWarning  time.Time
	nextPushPull time.Time // the earliest time for the next push/pull
}

// Config configures a Dialer. All fields except GreetGap and Joining are required.
type Config struct {
	Host     host.Host
	View     *view.View
	Book     *Book
	LastSeen *LastSeen
	Detector Syncer
	// Lookup finds the addresses of a peer that has none in the view or the book.
	Lookup func(ctx context.Context, p peer.ID) ([]peer.AddrInfo, error)
	// Skip reports peers that must not be dialed, such as those of other regions.
	Skip func(p peer.ID) bool
	// OnRefused is called when a member refuses to admit this node.
	OnRefused func(err error)
	// GreetGap is the minimum pause between first dials to live members.
	GreetGap time.Duration
	// Joining delays the first warning about an unreachable mesh, so that the program that
	// started a joining node can report that first.
	Joining bool
	Logger  *slog.Logger
}

// Syncer is the part of the failure detector that learns of connected peers.
type Syncer interface {
	// Poke asks a connected peer to announce that it is alive.
	Poke(p peer.ID) error
	// PushPull exchanges the full membership with a connected peer.
	PushPull(p peer.ID) error
}

// New returns a Dialer that does nothing until Run.
func New(cfg Config) *Dialer {
	k := &Dialer{cfg: cfg, self: cfg.Host.ID(), net: cfg.Host.Network(), wake: make(chan struct{}, 1), targets: map[peer.ID]*target{}}
	k.checks = lifetime.NewGroup()
	k.epoch = time.Now()
	if cfg.Joining {
		k.lastWarning = time.Now()
	}
	return k
}

// target is the state of the attempts to reach one peer.
type target struct {
	next     time.Time // when to dial or sync next
	wait     time.Duration
	known    bool // the peer has been connected or tried before
	pokes    int
	busy     bool
	began    time.Time
	slots    *int                    // the count of attempts that includes the current one
	cancel   context.CancelCauseFunc // ends the current dial; nil between dials
	greeting bool
	failed   bool
	failing  time.Time // since when all attempts have failed; zero if the last one succeeded
	absent   time.Time // like failing, but also reset by news of the peer or a change of network

	// These describe the last connection, if there was one in this run.
	lastLink  api.LinkKind
	lostAt    time.Time
	dialedOut bool // this node had dialed it, and not through a relay
	refused   bool // the peer has refused a dial since

	// yielding is when the peer's head start began, and connected is whether it was connected then.
	// Events about the peer do not restart the head start, because frequent events would extend it
	// forever.
	yielding  time.Time
	connected bool
}

// Lost schedules an immediate redial of the peer of conn, which was its last connection.
func (k *Dialer) Lost(conn network.Conn) {
	p := conn.RemotePeer()
	k.mu.Lock()
	c := k.targets[p]
	if c == nil {
		c = &target{known: true}
		k.targets[p] = c
	}
	c.lastLink = LinkOf(conn).Kind
	c.lostAt = time.Now()
	c.dialedOut = conn.Stat().Direction == network.DirOutbound && !link.IsRelayed(conn.RemoteMultiaddr())
	c.refused = false
	k.mu.Unlock()
	k.Check(p)
}

// Check schedules an immediate check of p, which has joined, died or connected.
func (k *Dialer) Check(p peer.ID) {
	k.mu.Lock()
	if c := k.targets[p]; c != nil {
		c.resetBackoff()
	}
	k.mu.Unlock()
	lifetime.Signal(k.wake)
}

// NetworkChanged schedules an immediate dial of every absent peer, because this node's addresses have
// changed.
func (k *Dialer) NetworkChanged() {
	k.mu.Lock()
	for _, c := range k.targets {
		if !c.absent.IsZero() {
			c.resetBackoff()
		}
	}
	k.mu.Unlock()
	lifetime.Signal(k.wake)
}

// resetBackoff makes the next attempt due, unless one is in progress. The caller holds the dialer's lock.
func (c *target) resetBackoff() {
	c.absent = time.Time{}
	if !c.busy {
		c.next, c.wait = time.Time{}, 0
	}
}

// Run dials peers until ctx is done, and returns when all its dials have ended.
func (k *Dialer) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer k.checks.Wait()
	defer k.checks.Stop()
	var due []peer.ID
	for next := time.Now(); lifetime.Rest(ctx, time.Until(next), k.wake); {
		began := time.Now()
		due, next = k.plan(began)
		for _, p := range due {
			wg.Go(func() {
				k.attempt(ctx, p)
				lifetime.Signal(k.wake)
			})
		}
		if !lifetime.Sleep(ctx, time.Until(began.Add(planInterval))) {
			return
		}
	}
}

// plan returns the peers to try now, and when to plan again.
func (k *Dialer) plan(now time.Time) (due []peer.ID, next time.Time) {
	peers := map[peer.ID]bool{}
	for _, p := range append(k.cfg.View.Peers(), k.cfg.Book.Peers()...) {
		if !k.cfg.Skip(p) {
			peers[p] = p != k.self
		}
	}
	for _, p := range k.net.Peers() {
		if !k.cfg.Skip(p) {
			peers[p] = true
		}
	}
	next = now.Add(farRetryDelay)
	k.mu.Lock()
	defer k.mu.Unlock()
	for p, c := range k.targets {
		if c.inOutage(now) && k.net.Connectedness(p) != network.Connected {
			peers[p] = true // even a contact in another region
		}
	}
	maps.DeleteFunc(k.targets, func(p peer.ID, c *target) bool { return !peers[p] && !c.busy })
	for _, p := range k.order(peers) {
		other := peers[p]
		state, _ := k.cfg.View.State(p)
		connected := k.net.Connectedness(p) == network.Connected
		c := k.targets[p]
		inOrder := connected && isUp(state) && !k.cfg.View.Contested(p)
		if !other || inOrder {
			if c != nil && !c.busy {
				delete(k.targets, p) // nothing is left to do
			}
			continue
		}
		if c == nil {
			c = &target{}
			k.targets[p] = c
		}
		if c.next.IsZero() {
			if c.yielding.IsZero() || c.connected != connected {
				c.yielding, c.connected = now, connected
			}
			c.next = c.yielding.Add(k.headStart(p, connected, c.known))
		}
		switch {
		case c.busy:
		case c.next.After(now):
			next = earlier(next, c.next)
		case k.begin(c, connected, !connected && !c.known && state == view.StateAlive, now):
			due = append(due, p)
		case k.nextGreeting.After(now):
			next = earlier(next, k.nextGreeting)
		}
	}
	return due, next
}

// begin takes a slot for an attempt on c, if one is free. The caller holds k.mu.
func (k *Dialer) begin(c *target, sync, greeting bool, now time.Time) bool {
	slots, limit := &k.dialing, maxDials
	switch {
	case sync:
		slots = &k.syncing
	case c.inOutage(now):
		slots, limit = &k.redialing, maxRedials
	}
	mayGreet := k.greeting < maxGreetings && !k.nextGreeting.After(now)
	if *slots >= limit || greeting && !mayGreet {
		return false // the end of another attempt wakes the dialer
	}
	c.busy, c.slots, c.greeting, c.began = true, slots, greeting, now
	*slots++
	if greeting {
		k.greeting++
	}
	return true
}

// end frees the slot of c. The caller holds k.mu.
func (k *Dialer) end(c *target, now time.Time) {
	*c.slots--
	c.cancel = nil
	if c.greeting {
		k.greeting--
		k.nextGreeting = now.Add(max(k.cfg.GreetGap, min(maxGreetGap, greetGapFactor*now.Sub(c.began))))
	}
	c.busy, c.greeting, c.known, c.yielding = false, false, true, time.Time{}
}

// headStart returns how long this node leaves a new target to the peer or to gossip. A lone node
// joins the first peer that it reaches without delay.
func (k *Dialer) headStart(p peer.ID, connected, known bool) time.Duration {
	switch {
	case connected && k.cfg.View.NumUp() > 1:
		return joinWait
	case connected:
		return 0
	case k.self > p && k.settled && known:
		return redialHeadStart
	case k.self > p && k.settled:
		return greetHeadStart
	}
	return 0
}

func isUp(state string) bool { return state == view.StateAlive || state == view.StateSuspect }

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// order returns the peers in the order in which to try them. During startup the most recently seen
// come first: many others may be permanently gone, and each silent one holds a slot for seconds.
func (k *Dialer) order(peers map[peer.ID]bool) []peer.ID {
	out := slices.Collect(maps.Keys(peers))
	if k.settled || len(peers) <= maxDials {
		return out
	}
	seen := k.cfg.LastSeen.times()
	slices.SortFunc(out, func(a, b peer.ID) int { return cmp.Compare(seen[b], seen[a]) })
	return out
}

// Settle ends the startup phase, in which the node dials all peers without a head start.
func (k *Dialer) Settle() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.settled = true
}
