package region

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

const (
	// maxBridges is the number of other regions to which a node stays connected. In a larger mesh
	// each node picks some regions and learns of the rest through them. Inbound connections from
	// other regions are additional.
	maxBridges = 6
	// maxClients bounds the remote members that use this node as their contact. maxForeign bounds
	// other idle connections to remote members; the oldest are closed first. The total stays below
	// the host's allowance of spare connections.
	maxClients = 12
	maxForeign = 8
	// clientTTL is how long a silent client keeps its slot. When a large region looks for a small
	// one, many nodes find every contact full. They retry with fullBackoff,
	// and get updates from their own region meanwhile.
	clientTTL = 3 * quietInterval
	// summaryInterval is how often regions exchange summaries. A region also pushes its summary
	// when its member count has changed and then been stable for countSettleTime.
	summaryInterval = 5 * time.Second
	countSettleTime = time.Second
	// quietInterval replaces summaryInterval once no region has changed for quietAfter. The first
	// change after that is pushed.
	quietInterval = time.Minute
	quietAfter    = 2 * time.Minute
	// forwardInterval is how often an update for another region includes summaries of third
	// regions. It includes at most maxForwarded.
	forwardInterval = time.Minute
	maxForwarded    = 8
	// initialQueries is how many local members a starting node asks about other regions, one each
	// second, even if it knows of none. After that, members pass on what they learn.
	initialQueries = 4
	// watchInterval is how often a watched region's members are fetched. watchTTL is how long a
	// region stays watched after the last lookup.
	watchInterval = time.Second
	watchTTL      = time.Minute
	// bridgeTries is how many contacts of a region are tried in one round. bridgeDialTimeout bounds
	// each dial.
	bridgeTries       = 3
	bridgeDialTimeout = 5 * time.Second
	// bridgeTag protects connections to contacts from the connection manager.
	bridgeTag = "bridge"
)

// fullBackoff spaces the attempts to reach a region whose contacts were all full.
var fullBackoff = backoff.Policy{First: time.Minute, Max: 16 * time.Minute}

// Bridge connects this node to the other regions. It keeps a connection to one contact in each,
// exchanges summaries with it, and fetches the region's members while they are needed here.
type Bridge struct {
	self  peer.ID
	host  host.Host
	dir   *Directory
	book  AddressBook
	log   *slog.Logger
	local *localRegion
	wake  chan struct{}

	mu          sync.Mutex
	contactFor  map[string]peer.ID    // the contact in use for each region
	lastContact map[string]peer.ID    // like contactFor, but kept after a failure
	backoffs    map[string]retryPause // for regions whose contacts were all full
	clients     map[peer.ID]time.Time // when each client last sent a request
	queried     int                   // local members that have answered, up to initialQueries
	forwarded   map[peer.ID]time.Time // when each peer was last sent summaries of third regions
	contacted   bool                  // a member of another region has answered
	watched     map[string]*watchedRegion
}

// AddressBook stores the addresses and regions of peers across restarts.
type AddressBook interface {
	Addrs(p peer.ID) []ma.Multiaddr
	AddHint(p peer.ID, addrs []ma.Multiaddr, now time.Time)
	Region(p peer.ID) string
	SetRegion(p peer.ID, region string)
}

// Config configures a Bridge. All fields are required.
type Config struct {
	Host      host.Host
	Directory *Directory
	Book      AddressBook
	View      *view.View
	Roster    *auth.Roster
	// Self returns this node's metadata and load.
	Self func() (view.Meta, load.Load)
	// Members returns the members of this region, including this node.
	Members func() []view.Member
	// OnLocalContact is called for each member of this region that another region names.
	OnLocalContact func(peer.ID, []ma.Multiaddr)
	Logger         *slog.Logger
}

// NewBridge returns a Bridge that does nothing until Run.
func NewBridge(cfg Config) *Bridge {
	return &Bridge{
		self: cfg.Host.ID(), host: cfg.Host, dir: cfg.Directory, book: cfg.Book, log: cfg.Logger,
		local: &localRegion{cfg}, wake: make(chan struct{}, 1),
		contactFor: map[string]peer.ID{}, forwarded: map[peer.ID]time.Time{}, watched: map[string]*watchedRegion{},
		lastContact: map[string]peer.ID{}, backoffs: map[string]retryPause{}, clients: map[peer.ID]time.Time{},
	}
}

// retryPause is a period in which a region is not contacted.
type retryPause struct {
	until time.Time
	delay time.Duration
}

// next returns the pause that follows r.
func (r retryPause) next(now time.Time) retryPause {
	long := fullBackoff.Next(r.delay)
	return retryPause{until: now.Add(long/2 + rand.N(long/2)), delay: long}
}

// Run exchanges updates until ctx is done, and returns when its requests have ended.
func (b *Bridge) Run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var lastSync time.Time
	var pop memberCount
	var news newsWatch
	for {
		woken := false
		select {
		case <-ctx.Done():
			return
		case <-b.wake:
			woken = true
		case <-timer.C:
		}
		now := time.Now()
		var round sync.WaitGroup
		stirred := news.observe(b.Regions(), now)
		if woken { // a contact has come or gone
			news.changed = now
		}
		querying := b.isStarting() && len(b.local.View.Live()) > 1
		if woken || querying || now.Sub(lastSync) >= news.interval(now) {
			lastSync = now
			for _, region := range b.targets() {
				if b.backingOff(region, now) {
					continue
				}
				round.Go(func() { b.syncRegion(ctx, region) })
			}
			round.Go(func() { b.syncLocal(ctx) })
			b.trim()
		}
		if pop.settled(len(b.local.View.Live()), now) || stirred {
			round.Go(func() { b.push(ctx) })
		}
		for _, region := range b.watchedRegions(now) {
			round.Go(func() { b.refresh(ctx, region) })
		}
		round.Wait()
		// Rounds do not overlap. An unresponsive region delays the next round by at most
		// bridgeTries dials.
		timer.Reset(watchInterval/2 + rand.N(watchInterval/2))
	}
}

// newsWatch tracks when the figures of any region last changed.
type newsWatch struct {
	regions []Info
	changed time.Time
}

// observe records the current figures, and reports whether they end a quiet period.
func (w *newsWatch) observe(regions []Info, now time.Time) (stirred bool) {
	for i := range regions {
		regions[i].Heard = time.Time{}
		regions[i].Answered = time.Time{}
	}
	if slices.Equal(regions, w.regions) {
		return false
	}
	stirred = w.isQuiet(now)
	w.regions, w.changed = regions, now
	return stirred
}

func (w *newsWatch) isQuiet(now time.Time) bool { return now.Sub(w.changed) >= quietAfter }

// interval returns the time between two exchanges of summaries.
func (w *newsWatch) interval(now time.Time) time.Duration {
	if w.isQuiet(now) {
		return quietInterval
	}
	return summaryInterval
}

// memberCount tracks the number of live local members and when it last changed.
type memberCount struct {
	count     int
	since     time.Time
	announced int
}

// settled reports, once for each new count, that the count has been stable for a while.
func (p *memberCount) settled(count int, now time.Time) bool {
	if p.count != count {
		p.count, p.since = count, now
	}
	if p.count == p.announced || now.Sub(p.since) < countSettleTime {
		return false
	}
	p.announced = p.count
	return true
}

// targets returns the regions that this node stays connected to. If there are too many it picks by
// rendezvous hashing, so that every region is covered by some node.
func (b *Bridge) targets() []string {
	names := b.dir.Names()
	if len(names) <= maxBridges {
		return names
	}
	weight := func(name string) string {
		sum := sha256.Sum256([]byte(string(b.self) + "\x00" + name))
		return string(sum[:])
	}
	slices.SortFunc(names, func(x, y string) int { return cmp.Compare(weight(x), weight(y)) })
	return names[:maxBridges]
}

// syncRegion exchanges updates with the region's current contact, or else with the next contact
// that answers.
func (b *Bridge) syncRegion(ctx context.Context, region string) {
	full := false
	for _, p := range b.candidates(region) {
		if ctx.Err() != nil {
			return
		}
		err := b.exchange(ctx, region, p)
		if err == nil {
			b.setContact(region, p)
			return
		}
		full = full || errors.Is(err, errContactFull)
		b.log.Debug("failed to reach a contact in another region", "region", region, "peer", p, "err", err)
	}
	b.clearContact(region)
	if full {
		b.mu.Lock()
		b.backoffs[region] = b.backoffs[region].next(time.Now())
		b.mu.Unlock()
	}
}

// backingOff reports whether the search for a contact in the region is suspended.
func (b *Bridge) backingOff(region string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.contactFor[region] == "" && now.Before(b.backoffs[region].until)
}

// syncLocal exchanges knowledge of other regions with a random local member. A node that joined
// through its own region has no other way to learn of them.
func (b *Bridge) syncLocal(ctx context.Context) {
	if len(b.dir.Names()) == 0 && !b.isStarting() {
		return
	}
	peers := slices.DeleteFunc(b.local.View.Live(), func(p peer.ID) bool { return p == b.self || !b.connected(p) })
	if len(peers) == 0 {
		return
	}
	p := peers[rand.IntN(len(peers))]
	if err := b.exchange(ctx, b.dir.own, p); err != nil {
		b.log.Debug("failed to exchange region summaries with a local member", "peer", p, "err", err)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queried = min(b.queried+1, initialQueries)
}

// isStarting reports whether the initial queries are still outstanding.
func (b *Bridge) isStarting() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.queried < initialQueries
}
