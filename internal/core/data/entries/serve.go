package entries

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// server answers the RPCs of this package from the local replica. It is safe for concurrent use.
//
// It stores only entries that it has verified. A listing names each shard that was young or incomplete
// while it was read, so that the caller does not take a missing entry for an absent name.
type server struct {
	cfg      *Config
	store    *storage.Entries
	local    *localReplica
	clocks   *clocks
	verifier *verifier
	watches  *semaphore.Weighted
	flush    func() error // the store's Sync
}

// Handle registers the RPCs of this package.
func (e *Entries) Handle(w *rpc.Wire) {
	rpc.Handle(w, protocol.LookCall, answering(e.server.look))
	rpc.Handle(w, protocol.PromiseCall, answering(e.server.promise))
	rpc.Handle(w, protocol.KeepCall, answering(e.server.keep))
	rpc.Handle(w, protocol.ListCall, answering(e.server.list))
	rpc.Handle(w, protocol.CompareCall, answering(e.server.compare))
	rpc.Handle(w, protocol.VersionsCall, answering(e.server.versions))
	rpc.Handle(w, protocol.WatchCall, answering(e.server.watch))
	rpc.Handle(w, protocol.SeveralCall, e.server.serveBatch)
}

// answering adapts a handler to the answer type that the RPCs share.
func answering[Q protocol.Question](
	f func(context.Context, peer.ID, *Q) (*protocol.Told, error),
) func(context.Context, peer.ID, *Q) (*protocol.EntryAnswer, error) {
	return func(ctx context.Context, from peer.ID, q *Q) (*protocol.EntryAnswer, error) {
		payload, err := f(ctx, from, q)
		return &protocol.EntryAnswer{Told: payload}, err
	}
}

// page collects records up to the size of one message.
type page struct {
	entries []protocol.Signed
	bytes   int
}

// add appends all records of a name, or none if they do not fit.
func (p *page) add(records protocol.Records) bool {
	bytes := p.bytes
	for _, r := range records {
		bytes += len(r.Signed.Body)
	}
	if len(p.entries) > 0 && (bytes > entryPage || len(p.entries)+len(records) > protocol.MaxEntries) {
		return false
	}
	for _, r := range records {
		p.entries = append(p.entries, r.Signed)
	}
	p.bytes = bytes
	return true
}

// reportCoverage runs read and lists in payload the shards that were not complete throughout. It checks
// twice because a bucket is marked after its entries arrive and unmarked before they are dropped.
func (srv *server) reportCoverage(payload *protocol.Told, shards []shard, read func() error) error {
	note := func() {
		for _, s := range shards {
			if srv.local.incomplete(s) && !slices.Contains(payload.Incomplete, s.bucket) {
				payload.Incomplete = append(payload.Incomplete, s.bucket)
			}
		}
	}
	note()
	defer note()
	return read()
}

// look returns the records of as many of the names as fit in a page.
func (srv *server) look(_ context.Context, _ peer.ID, l *protocol.Look) (*protocol.Told, error) {
	payload, shards := &protocol.Told{}, make([]shard, len(l.Names))
	for i, name := range l.Names {
		if srv.local.hasMoved(name.Space) {
			return nil, errMoved
		}
		shards[i] = shardOf(name)
		payload.Young = srv.local.young(shards[i]) || payload.Young
	}
	var p page
	err := srv.reportCoverage(payload, shards, func() error {
		for _, name := range l.Names {
			records, err := srv.store.Records(name)
			if err != nil {
				return err
			}
			if payload.More = !p.add(records); payload.More {
				break
			}
		}
		return nil
	})
	payload.Entries = p.entries
	return payload, err
}

// promise serves the first phase of Paxos, or releases a promise.
func (srv *server) promise(_ context.Context, from peer.ID, p *protocol.Promise) (*protocol.Told, error) {
	if p.Ballot.By != from {
		return nil, errors.New("the ballot belongs to another node")
	}
	if err := srv.clocks.checkStamp(p.Ballot); err != nil {
		return nil, err
	}
	if srv.local.hasMoved(p.Name.Space) {
		return nil, errMoved
	}
	s := shardOf(p.Name)
	k := &srv.local.buckets[s.bucket]
	k.mu.Lock()
	defer k.mu.Unlock()
	if p.Over {
		k.promises.Free(p.Name, p.Ballot)
		return &protocol.Told{}, nil
	}
	payload := &protocol.Told{Young: srv.local.young(s)}
	var current protocol.Stamp
	err := srv.reportCoverage(payload, []shard{s}, func() error {
		records, err := srv.store.Records(p.Name)
		if len(records) > 0 {
			var all page
			all.add(records)
			current, payload.Entries = records[0].Entry.Stamp, all.entries
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	held := k.promises.Promise(time.Now(), p.Name, p.Ballot, current)
	if held.IsZero() {
		return nil, errors.New("too many entries are being written at once")
	}
	payload.Promised = &held
	return payload, nil
}

// storeFrom verifies, stores and flushes entries from a peer, which counts the answer as a copy.
// Kept and accept are as for mergeAll.
func (srv *server) storeFrom(ctx context.Context, from peer.ID, signed []protocol.Signed, accept bool) (opened []storage.Merging, kept []bool, err error) {
	if !srv.cfg.stores(srv.cfg.ID) {
		return nil, nil, errors.New("this node does not have the store role")
	}
	if opened, err = srv.verifier.open(ctx, from, signed, nil); err != nil {
		return nil, nil, err
	}
	if kept, err = srv.local.mergeAll(opened, accept); err != nil {
		return nil, nil, err
	}
	return opened, kept, srv.flush()
}

// keep serves the second phase of Paxos, or stores entries that another replica has.
func (srv *server) keep(ctx context.Context, from peer.ID, k *protocol.Keep) (*protocol.Told, error) {
	opened, kept, err := srv.storeFrom(ctx, from, k.Entries, k.Accept)
	if err != nil {
		return nil, err
	}
	if len(opened) == 1 { // an access may be waiting for this answer
		return srv.acceptReply(opened[0].Entry, kept[0]), nil
	}
	return &protocol.Told{Deferred: slices.Contains(kept, false)}, nil
}

// acceptReply tells the writer of an entry that it was stored, or which promise prevented that.
func (srv *server) acceptReply(entry *protocol.Entry, kept bool) *protocol.Told {
	s := shardOf(entry.EntryName)
	payload, held := &protocol.Told{Young: srv.local.young(s), Deferred: !kept}, entry.Stamp
	if !kept {
		k := &srv.local.buckets[s.bucket]
		k.mu.Lock()
		held = k.promises.Held(time.Now(), entry.EntryName)
		k.mu.Unlock()
	}
	if !held.IsZero() {
		payload.Promised = &held
	}
	return payload
}

// shardsOf returns the shards that a listing reads.
func shardsOf(q protocol.List) []shard {
	if q.InFolder {
		return []shard{shardOf(protocol.EntryName{Space: q.Space, Key: q.Prefix})}
	}
	shards := make([]shard, protocol.EntryBuckets)
	for bucket := range shards {
		shards[bucket] = shard{bucket, q.Space.IsNamespace()}
	}
	return shards
}

// list returns one page of a listing.
func (srv *server) list(_ context.Context, _ peer.ID, q *protocol.List) (*protocol.Told, error) {
	if srv.local.hasMoved(q.Space) {
		return nil, errMoved
	}
	payload, shards := &protocol.Told{}, shardsOf(*q)
	for _, s := range shards {
		if srv.local.young(s) {
			payload.Buckets = append(payload.Buckets, s.bucket)
		}
	}
	var p page
	err := srv.reportCoverage(payload, shards, func() error {
		return srv.store.Scan(*q, func(records protocol.Records) (bool, error) {
			if q.Live && records.Entry().Deleted {
				return true, nil
			}
			payload.More = !p.add(records)
			return !payload.More, nil
		})
	})
	payload.Entries = p.entries
	return payload, err
}

// compare reports which shards differ from a peer's, and records those that the peer has made
// complete here.
func (srv *server) compare(_ context.Context, from peer.ID, c *protocol.Compare) (*protocol.Told, error) {
	payload, completed := &protocol.Told{}, slices.Clone(c.Delivered)
	before := srv.local.coverage.state.Load()
	for _, s := range c.Sums {
		if sum, _ := srv.store.PartSum(s.Bucket, c.Namespace); sum != s.Sum {
			payload.Buckets = append(payload.Buckets, s.Bucket)
		} else if slices.Contains(c.Complete, s.Bucket) {
			completed = append(completed, s.Bucket)
		}
	}
	if !c.Namespace {
		return payload, nil
	}
	if srv.cfg.stores(from) && srv.cfg.stores(srv.cfg.ID) {
		horizon := min(c.Horizon, srv.local.latestHorizon())
		if err := errors.Join(srv.local.complete(completed, horizon), srv.local.coverage.advance(horizon)); err != nil {
			return nil, err
		}
	} else {
		completed = nil
	}
	for _, s := range c.Sums {
		if !before.Complete[s.Bucket] && !slices.Contains(completed, s.Bucket) {
			payload.Incomplete = append(payload.Incomplete, s.Bucket)
		}
	}
	return payload, nil
}

// versions returns one page of the versions in a shard.
func (srv *server) versions(_ context.Context, _ peer.ID, q *protocol.Versions) (*protocol.Told, error) {
	payload, s := &protocol.Told{}, shard{q.Bucket, q.Namespace}
	return payload, srv.reportCoverage(payload, []shard{s}, func() error {
		return srv.local.eachVersion(s, q.After, func(v protocol.Version) bool {
			if payload.More = len(payload.Versions) == protocol.MaxVersions; !payload.More {
				payload.Versions = append(payload.Versions, v)
			}
			return !payload.More
		})
	})
}
