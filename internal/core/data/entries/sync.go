package entries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxShard bounds the names in a shard, and so the work that a peer can cause with one.
const maxShard = 1 << 22

var errDeferred = errors.New("a write in progress deferred an entry")

// exchange is the outcome of synchronizing one shard with one peer.
type exchange struct {
	err      error
	differed bool // the two copies were different
	complete bool // the peer's copy is complete
}

// syncPeer synchronizes shards, which must all be of the same kind, with a peer.
func (ae *antiEntropy) syncPeer(ctx context.Context, id peer.ID, tasks []*task) []exchange {
	q := &protocol.Compare{Namespace: tasks[0].namespace}
	for _, t := range tasks {
		sum, _ := ae.store.PartSum(t.bucket, t.namespace)
		q.Sums = append(q.Sums, protocol.BucketSum{Bucket: t.bucket, Sum: sum})
		if t.complete {
			q.Complete = append(q.Complete, t.bucket)
		}
	}
	if q.Namespace {
		q.Horizon = ae.local.coverage.horizon()
	}
	out := make([]exchange, len(tasks))
	answer, err := askEntries(ctx, ae.client, id, protocol.CompareCall, q, rpc.CallWait)
	var delivered []int
	for i, t := range tasks {
		x := &out[i]
		x.err = err
		if err != nil {
			continue
		}
		x.complete = t.namespace && !slices.Contains(answer.Told.Incomplete, t.bucket)
		if x.differed = slices.Contains(answer.Told.Buckets, t.bucket); x.differed {
			x.complete, x.err = ae.syncShard(ctx, id, t.shard, t.holder)
		}
		if x.err == nil && t.complete && !x.complete {
			delivered = append(delivered, t.bucket)
		}
	}
	if len(delivered) > 0 {
		q := &protocol.Compare{Namespace: true, Delivered: delivered, Horizon: q.Horizon}
		_, err := askEntries(ctx, ae.client, id, protocol.CompareCall, q, rpc.CallWait)
		for i, t := range tasks {
			if slices.Contains(delivered, t.bucket) {
				out[i].complete, out[i].err = err == nil, err
			}
		}
	}
	return out
}

// syncShard sends a peer the records that it lacks and, with pull, fetches those that this node
// lacks. It walks both copies a page at a time, so memory does not grow with the shard. It reports
// whether the peer's copy was complete throughout.
func (ae *antiEntropy) syncShard(ctx context.Context, id peer.ID, s shard, pull bool) (complete bool, err error) {
	complete = s.namespace
	q := &protocol.Versions{Bucket: s.bucket, Namespace: s.namespace}
	var deferred error
	for seen := 0; seen <= maxShard; seen += protocol.MaxVersions {
		answer, err := askEntries(ctx, ae.client, id, protocol.VersionsCall, q, rpc.CallWait)
		if err != nil {
			return false, err
		}
		theirs, more := answer.Told.Versions, answer.Told.More && len(answer.Told.Versions) > 0
		if err := checkPage(s, q.After, theirs); err != nil {
			return false, rpc.WithCause(api.RefusedBounds, err)
		}
		complete = complete && len(answer.Told.Incomplete) == 0
		wanted, err := ae.pushPage(ctx, id, s, q.After, theirs, more)
		wanted = slices.DeleteFunc(wanted, func(name protocol.EntryName) bool { return ae.local.hasMoved(name.Space) })
		if pull && (err == nil || errors.Is(err, errDeferred)) {
			err = errors.Join(err, ae.pull(ctx, id, wanted))
		}
		if errors.Is(err, errDeferred) {
			deferred = err // one busy name must not hold up the rest
		} else if err != nil {
			return false, err
		}
		if !more {
			return complete, deferred
		}
		q.After = theirs[len(theirs)-1].Name
	}
	return false, rpc.WithCause(api.RefusedBounds, fmt.Errorf("bucket %d has more than %d names", s.bucket, maxShard))
}

// checkPage verifies that a page of versions is sorted, follows after, and belongs to s.
func checkPage(s shard, after protocol.EntryName, versions []protocol.Version) error {
	for _, v := range versions {
		if shardOf(v.Name) != s || v.Name.Compare(after) <= 0 {
			return fmt.Errorf("%q is out of place in bucket %d", v.Name.Key, s.bucket)
		}
		after = v.Name
	}
	return nil
}

// supersedes reports whether the replica that has a needs nothing from the replica that has b. For
// a path, a higher stamp does not prove that: the other replica may hold a concurrent version.
func supersedes(a, b protocol.Version) bool {
	return a.Sum == b.Sum || a.Name.Space != protocol.SpaceFiles && a.Stamp.Compare(b.Stamp) > 0
}

// pushPage compares a page of a peer's versions with the same range of the local shard. It sends
// what the peer needs and returns the names that this node needs.
func (ae *antiEntropy) pushPage(
	ctx context.Context, id peer.ID, s shard, after protocol.EntryName, theirs []protocol.Version, more bool,
) (wanted []protocol.EntryName, err error) {
	out := &page{}
	var failed, deferred error
	flush := func() {
		if err := ae.client.send(ctx, id, out); errors.Is(err, errDeferred) {
			deferred = err
		} else {
			failed = err
		}
		out = &page{}
	}
	err = ae.local.eachVersion(s, after, func(mine protocol.Version) bool {
		for len(theirs) > 0 && theirs[0].Name.Compare(mine.Name) < 0 {
			wanted, theirs = append(wanted, theirs[0].Name), theirs[1:]
		}
		if len(theirs) == 0 && more {
			return false // the rest belongs to the next page
		}
		isShared := len(theirs) > 0 && theirs[0].Name == mine.Name
		if isShared {
			other := theirs[0]
			theirs = theirs[1:]
			if !supersedes(mine, other) {
				wanted = append(wanted, mine.Name)
			}
			if supersedes(other, mine) {
				return true
			}
		}
		var records protocol.Records
		records, failed = ae.store.Records(mine.Name)
		switch {
		case failed != nil || len(records) == 0:
		case !isShared && ae.local.expired(records.Entry()): // the peer would refuse it in every round
			failed = ae.store.Drop(storage.VersionOf(records))
		case !out.add(records):
			flush()
			out.add(records)
		}
		return failed == nil
	})
	if err == nil && failed == nil && len(out.entries) > 0 {
		flush()
	}
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	for _, v := range theirs {
		wanted = append(wanted, v.Name)
	}
	return wanted, deferred
}

// pull fetches the records of names, which must be sorted, from a peer.
func (ae *antiEntropy) pull(ctx context.Context, id peer.ID, names []protocol.EntryName) error {
	var deferred error
	err := ae.client.lookUp(ctx, id, names, func(page []protocol.Signed) error {
		var all []storage.Merging
		for _, signed := range page {
			entry, err := protocol.ReadEntry(signed)
			if err != nil {
				return err
			}
			all = append(all, storage.Merging{Signed: signed, Entry: entry})
		}
		kept, err := ae.local.mergeAll(all, false)
		if slices.Contains(kept, false) {
			deferred = errDeferred
		}
		return err
	})
	return cmp.Or(err, deferred)
}
