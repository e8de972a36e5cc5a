package entries

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// roundEvery is the interval between rounds of anti-entropy while nothing changes.
	roundEvery = time.Minute
	// roundRetry is the delay before a round that left work undone is repeated.
	roundRetry = 2 * time.Second
	// roundDelay lets further changes accumulate before a round begins.
	roundDelay = 100 * time.Millisecond
	// handOverAfter is how long a node retains a shard that others hold now. A holder that is away
	// only briefly then causes no copying.
	handOverAfter = 30 * time.Second
	// roundPeers bounds the peers that are synchronized at once.
	roundPeers = 8
)

// antiEntropy synchronizes the local replica with the other holders of its shards, in rounds. Only the
// goroutine in run uses its state; others send to requested.
//
// It drops a shard only after a round in which all holders received it, and at least handOverAfter
// after the first such round. It advances the horizon of tombstones only after a round in which all
// storing members had identical copies.
type antiEntropy struct {
	cfg      *Config
	store    *storage.Entries
	local    *localReplica
	clocks   *clocks
	verifier *verifier
	client   *client

	requested chan chan bool // asks for a round now; the reply says whether nothing is left to send
	ranking   *scheduler.Keeping
	mirroring *scheduler.Keeping               // ranks the stationary nodes
	leaving   map[shard]time.Time              // shards that others hold now, and since when
	confirmed [protocol.EntryBuckets][]peer.ID // see shardState
	expiredAt time.Time                        // when expired entries were last dropped
}

func (ae *antiEntropy) run(ctx context.Context) {
	timer := time.NewTimer(roundEvery)
	defer timer.Stop()
	changed := ae.cfg.Mesh.Changed()
	backoff := roundRetry
	ae.local.wakeRounds()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			changed = ae.cfg.Mesh.Changed()
			ae.unsettle()
			backoff = roundRetry
			switch small := len(ae.cfg.Live()) <= SmallRegion; {
			case ae.local.count() > 0:
				ae.local.wakeRounds()
			case !small: // a large mesh may still be forming, and there is nothing to lose
				timer.Reset(roundRetry)
			case ae.local.coverage.hasAll():
				ae.local.wakeRounds()
			default: // this node has just joined, and its inviter may leave at any moment
				timer.Reset(ae.round(ctx))
			}
			continue
		case done := <-ae.requested:
			next := ae.round(ctx)
			timer.Reset(next)
			done <- next > roundRetry
			continue
		case <-ae.local.needsRound:
		case <-timer.C:
		}
		if !lifetime.Sleep(ctx, roundDelay) {
			return
		}
		next := ae.round(ctx)
		if next == roundRetry { // a peer that keeps failing, say with a full disk, must not keep this node busy
			next, backoff = backoff, min(backoff+roundRetry, roundEvery)
		} else {
			backoff = roundRetry
		}
		timer.Reset(next)
	}
}

// HandAll returns once other nodes have every entry that is stored here. A node calls it before it
// leaves.
func (e *Entries) HandAll(ctx context.Context) error {
	for {
		done := make(chan bool, 1)
		select {
		case e.antiEntropy.requested <- done:
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case all := <-done:
			if all {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if !lifetime.Sleep(ctx, roundDelay) {
			return ctx.Err()
		}
	}
}

func (ae *antiEntropy) membership() membership {
	m := membership{self: ae.cfg.ID, live: ae.cfg.Live()}
	var stationary []peer.ID
	if portables := ae.cfg.Portables(); len(portables) > 0 {
		stationary = portables.Stationary(m.live)
	}
	m.mirrors = new(ae.mirroring.Of(stationary, entryCopies))

	m.storing, m.known = ae.cfg.Region.Storing()
	alive := ae.cfg.Region.Alive()
	m.online = slices.DeleteFunc(slices.Clone(m.storing), func(id peer.ID) bool { return !slices.Contains(alive, id) })
	return m
}

// unsettle notes the shards for which this node is no longer a replica, because it misses their
// latest writes from now on.
func (ae *antiEntropy) unsettle() {
	settled := false
	for i := range ae.local.buckets {
		settled = settled || ae.local.buckets[i].namespace.settled.Load() || ae.local.buckets[i].other.settled.Load()
	}
	if !settled {
		return
	}
	for bucket, replicas := range ae.ranking.Of(ae.cfg.Live(), entryCopies) {
		if !slices.Contains(replicas, ae.cfg.ID) {
			ae.local.buckets[bucket].namespace.settled.Store(false)
			ae.local.buckets[bucket].other.settled.Store(false)
		}
	}
}

// outcome is what a round learned about one shard.
type outcome struct {
	*task
	isReplica bool
	had       []protocol.Version // of a shard that is handed over: its names when the round began
	failed    bool
	differed  bool
	sources   []peer.ID // peers with a complete copy that were synchronized successfully
}

// round synchronizes every shard with its other holders, and returns the delay until the next round.
func (ae *antiEntropy) round(ctx context.Context) time.Duration {
	changed, m := ae.cfg.Mesh.Changed(), ae.membership()
	ae.restampOwn(ctx, m)
	horizon := ae.local.latestHorizon()
	expire := time.Since(ae.expiredAt) > expireEvery && ae.local.count() > 0
	shards := ae.planRound(m, expire)
	ae.syncAll(ctx, shards)
	stable := true
	select {
	case <-changed: // the holders may be others by now
		stable = false
	default:
	}
	next := ae.conclude(m, shards, stable)
	ae.local.expirePromises()
	if expire {
		// If all members have identical copies, each has seen every tombstone.
		allCompared := m.small() && m.isEveryone(m.live) && ae.local.coverage.hasAll()
		if allCompared && !slices.ContainsFunc(shards, (*outcome).mayDiffer) {
			ae.cfg.warn(ae.local.coverage.advance(horizon))
		}
		ae.expiredAt = time.Now()
		ae.local.dropExpired()
	}
	return next
}

// mayDiffer reports whether the round failed to show that all copies of the namespace were complete and identical.
func (o *outcome) mayDiffer() bool {
	lacksSource := len(o.sources) < len(o.peers)
	namesMayDiffer := o.differed || lacksSource
	return o.failed || o.namespace && namesMayDiffer
}

// planRound returns the work of a round. With everything, it also compares empty namespace shards.
func (ae *antiEntropy) planRound(m membership, everything bool) (shards []*outcome) {
	for bucket, ranked := range ae.ranking.Of(m.live, formerRanks) {
		for _, s := range []shard{{bucket, true}, {bucket, false}} {
			_, count := ae.store.PartSum(bucket, s.namespace)
			f := ae.local.freshness(s)
			compareIfEmpty := everything && s.namespace && m.small()
			t := m.plan(s, ranked, shardState{
				empty:     count == 0 && !compareIfEmpty,
				complete:  s.namespace && ae.local.coverage.has(bucket),
				settled:   f.settled.Load(),
				wanted:    f.wanted.Load(),
				confirmed: ae.confirmed[bucket],
			})
			if t == nil {
				delete(ae.leaving, s)
				continue
			}
			o := &outcome{task: t, isReplica: slices.Contains(ranked[:min(entryCopies, len(ranked))], m.self)}
			if !t.holder && !t.retain {
				o.failed = ae.local.eachVersion(s, protocol.EntryName{}, func(v protocol.Version) bool {
					o.had = append(o.had, v)
					return true
				}) != nil
			}
			shards = append(shards, o)
		}
	}
	return shards
}

// syncAll synchronizes the shards with their peers and records the outcomes.
func (ae *antiEntropy) syncAll(ctx context.Context, shards []*outcome) {
	type target struct {
		id        peer.ID
		namespace bool
	}
	byPeer := map[target][]*outcome{}
	for _, o := range shards {
		for _, id := range o.peers {
			byPeer[target{id, o.namespace}] = append(byPeer[target{id, o.namespace}], o)
		}
	}
	var mu sync.Mutex
	fanout.Each(roundPeers, slices.Collect(maps.Keys(byPeer)), func(_ int, to target) {
		some := byPeer[to]
		ctx, tasks := ctx, make([]*task, len(some))
		for i, o := range some {
			tasks[i] = o.task
		}
		if !slices.ContainsFunc(tasks, func(t *task) bool { return !t.idle }) {
			ctx = network.WithNoDial(ctx, "an empty shard is not worth a relayed connection")
		}
		results := ae.syncPeer(ctx, to.id, tasks)
		mu.Lock()
		defer mu.Unlock()
		for i, x := range results {
			o := some[i]
			if x.err != nil {
				o.failed = true
			}
			if x.differed {
				o.differed = true
			}
			if x.err == nil && x.complete {
				o.sources = append(o.sources, to.id)
			}
			if x.err != nil && x.differed {
				ae.cfg.Logger.Debug("failed to synchronize a bucket", "bucket", o.bucket, "peer", to.id, "error", x.err)
			}
		}
	})
}

// conclude applies the outcomes of a round and returns the delay until the next one. Stable
// reports that the membership did not change during the round.
func (ae *antiEntropy) conclude(m membership, shards []*outcome, stable bool) time.Duration {
	next := roundEvery
	var completed []int
	withheld := ae.local.withheld.buckets()
	for _, o := range shards {
		if o.namespace {
			confirmed := slices.DeleteFunc(ae.confirmed[o.bucket], func(id peer.ID) bool {
				return !slices.Contains(m.live, id) || slices.Contains(o.peers, id)
			})
			ae.confirmed[o.bucket] = append(confirmed, o.sources...)
		}
		awaitsHorizon := len(o.sources) > 0 && slices.Contains(withheld, o.bucket) // only a source's own round brings that
		holdsNames := o.namespace && o.holder
		if holdsNames && o.receivedEverything(m) && !awaitsHorizon {
			completed = append(completed, o.bucket)
		}
		holdersInDoubt := !stable || o.namespace && !m.known
		switch f := ae.local.freshness(o.shard); {
		case o.failed || holdersInDoubt:
			next = min(next, roundRetry)
		case o.holder:
			if o.isReplica && !o.idle {
				f.settled.Store(true)
				f.wanted.Store(false)
			}
			delete(ae.leaving, o.shard)
		case len(m.live) == 0:
			if !o.idle {
				next = min(next, roundRetry)
			}
		case !o.retain:
			next = min(next, ae.handOver(o))
		}
	}
	ae.cfg.warn(ae.local.complete(completed, 0))
	return next
}

// receivedEverything reports whether the shard was synchronized with a complete copy, or with every
// storing member.
func (o *outcome) receivedEverything(m membership) bool {
	return len(o.sources) > 0 || !o.failed && m.isEveryone(o.peers)
}

// handOver drops a shard some time after its holders have received it.
func (ae *antiEntropy) handOver(o *outcome) time.Duration {
	since, waiting := ae.leaving[o.shard]
	if !waiting {
		ae.leaving[o.shard] = time.Now()
		return handOverAfter
	}
	if left := handOverAfter - time.Since(since); left > 0 {
		return max(left, roundRetry+roundDelay)
	}
	var err error
	if o.namespace {
		err = ae.local.coverage.set([]int{o.bucket}, false)
		ae.confirmed[o.bucket] = nil
	}
	for _, v := range o.had {
		if err != nil {
			break
		}
		if _, entry, missing := ae.store.Get(v.Name); missing == nil && !entry.Deleted {
			ae.cfg.HandedOver(entry)
		}
		err = ae.store.Drop(v)
	}
	ae.cfg.warn(err)
	delete(ae.leaving, o.shard)
	return roundEvery
}
