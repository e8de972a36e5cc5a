package entries

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// MissingFrom returns the keys and paths of which this node has a later version than all of some nodes.
func (e *Entries) MissingFrom(ctx context.Context, nodes []peer.ID) ([]protocol.EntryName, error) {
	q := &protocol.Compare{Namespace: true}
	for bucket := range protocol.EntryBuckets {
		if sum, count := e.store.PartSum(bucket, true); count > 0 {
			q.Sums = append(q.Sums, protocol.BucketSum{Bucket: bucket, Sum: sum})
		}
	}
	for _, id := range nodes {
		if len(q.Sums) == 0 {
			break
		}
		answer, err := askEntries(ctx, e.client, id, protocol.CompareCall, q, rpc.CallWait)
		if err != nil {
			return nil, err
		}
		isEqual := func(s protocol.BucketSum) bool { return !slices.Contains(answer.Told.Buckets, s.Bucket) }
		q.Sums = slices.DeleteFunc(q.Sums, isEqual)
	}

	var names []protocol.EntryName
	for _, differing := range q.Sums {
		s, later := shard{differing.Bucket, true}, map[protocol.EntryName]protocol.Stamp{}
		err := e.local.eachVersion(s, protocol.EntryName{}, func(v protocol.Version) bool {
			later[v.Name] = v.Stamp
			return true
		})
		for i := 0; i < len(nodes) && len(later) > 0 && err == nil; i++ {
			err = e.client.removeStored(ctx, nodes[i], s, later)
		}
		if err != nil {
			return nil, err
		}
		for name := range later {
			names = append(names, name)
		}
	}
	return names, nil
}

// Changes returns the number of records that this node has stored since it started.
func (e *Entries) Changes() uint64 {
	log := &e.local.changes
	log.mu.Lock()
	defer log.mu.Unlock()
	return log.upTo
}

// removeStored removes from stamps the names of a shard of which a node has that version or a later one.
func (c *client) removeStored(
	ctx context.Context, id peer.ID, s shard, stamps map[protocol.EntryName]protocol.Stamp,
) error {
	q := &protocol.Versions{Bucket: s.bucket, Namespace: s.namespace}
	for seen := 0; seen <= maxShard; seen += protocol.MaxVersions {
		answer, err := askEntries(ctx, c, id, protocol.VersionsCall, q, rpc.CallWait)
		if err != nil {
			return err
		}
		for _, v := range answer.Told.Versions {
			if v.Stamp.Compare(stamps[v.Name]) >= 0 {
				delete(stamps, v.Name)
			}
			q.After = v.Name
		}
		if !answer.Told.More {
			return nil
		}
	}
	return errors.New("the bucket has too many names")
}
