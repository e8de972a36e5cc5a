package entries

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// localReplica is this node's copy of the entries, and its state as a Paxos acceptor. It sends no
// messages, and is safe for concurrent use.
//
//   - A record is stored under the lock of its bucket, so no promise is given between the check of the
//     promises and the write.
//   - A bucket is marked as complete after its entries have arrived, and unmarked before they are dropped.
//   - Promises and freshness are not stored. After a restart the replica reports itself as young, until it
//     has been synchronized and its earlier promises have expired.
type localReplica struct {
	cfg        *Config
	store      *storage.Entries
	clocks     *clocks
	coverage   *coverage
	withheld   *withheld
	started    time.Time
	buckets    [protocol.EntryBuckets]acceptor
	changes    changeLog
	needsRound chan struct{} // signals anti-entropy
	hasLeft    func() bool   // see Voted.LeaveWhen
}

func openReplica(cfg *Config, c *clocks) (*localReplica, error) {
	r := &localReplica{cfg: cfg, store: cfg.Store, clocks: c, started: time.Now(), needsRound: make(chan struct{}, 1)}
	for i := range r.buckets {
		r.buckets[i].promises = scheduler.NewPromises()
	}
	var err error
	if r.coverage, err = openCoverage(*cfg, r.count() > 0); err != nil {
		return nil, err
	}
	if storing, _ := cfg.Region.Storing(); cfg.Restored && len(storing) > 1 {
		if err := r.withholdOldNames(); err != nil {
			return nil, fmt.Errorf("setting aside the names of an old backup: %w", err)
		}
	}
	r.withheld, err = readWithheld(cfg.WithheldFile, r.coverage)
	return r, err
}

// acceptor is this node's Paxos state for a bucket.
type acceptor struct {
	mu               sync.Mutex // orders promises and stores
	promises         *scheduler.Promises
	namespace, other freshness
}

// shard is the unit of anti-entropy: either the namespace entries of a bucket, or its other ones.
type shard struct {
	bucket    int
	namespace bool
}

func shardOf(name protocol.EntryName) shard { return shard{name.Bucket(), name.Space.IsNamespace()} }

// freshness is what this run of the node knows about a shard.
type freshness struct {
	settled atomic.Bool // synchronized with its current and previous holders since this node holds it
	wanted  atomic.Bool // requested while it was unsettled or incomplete
}

func (r *localReplica) freshness(s shard) *freshness {
	if s.namespace {
		return &r.buckets[s.bucket].namespace
	}
	return &r.buckets[s.bucket].other
}

// young reports whether this node may lack recent entries of a shard or may have forgotten its
// promises. A young replica counts toward a quorum only if all replicas respond.
func (r *localReplica) young(s shard) bool {
	if !r.freshness(s).settled.Load() {
		r.want(s)
		return true
	}
	return time.Since(r.started) < scheduler.PromiseFor
}

// incomplete reports whether a shard of the namespace may lack entries of any age.
func (r *localReplica) incomplete(s shard) bool {
	if !s.namespace || r.coverage.has(s.bucket) {
		return false
	}
	r.want(s)
	return true
}

// want schedules a round that synchronizes s even if it is empty here.
func (r *localReplica) want(s shard) {
	if !r.freshness(s).wanted.Swap(true) {
		r.wakeRounds()
	}
}

func (r *localReplica) count() (n int) {
	for bucket := range r.buckets {
		_, in := r.store.Sum(bucket)
		n += in
	}
	return n
}

// wakeRounds asks for a round of anti-entropy soon.
func (r *localReplica) wakeRounds() { lifetime.Signal(r.needsRound) }

// eachVersion calls fn for each local name of a shard after the given one, until fn returns false.
func (r *localReplica) eachVersion(s shard, after protocol.EntryName, fn func(protocol.Version) bool) error {
	return r.store.Versions(s.bucket, after, func(v protocol.Version) (bool, error) {
		return v.Name.Space.IsNamespace() != s.namespace || r.hasMoved(v.Name.Space) || fn(v), nil
	})
}
