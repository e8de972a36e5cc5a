package rendezvous

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Keepers returns the members in rank order for a bucket. The first ones are its replicas.
func Keepers(bucket int, members []peer.ID) []peer.ID { return Rank(KeepKey(bucket), members) }

// KeepKey returns the placement key of a bucket.
func KeepKey(bucket int) string { return "entries " + strconv.Itoa(bucket) }

// Keeping computes the replicas of all buckets. It caches each member's hashes, so that recomputing
// after a membership change is cheap.
type Keeping struct {
	weights map[peer.ID]*[protocol.EntryBuckets]uint64
}

// NewKeeping returns a Keeping with an empty cache.
func NewKeeping() *Keeping {
	return &Keeping{weights: map[peer.ID]*[protocol.EntryBuckets]uint64{}}
}

// Of returns the first n nodes of [Keepers] for each bucket.
func (k *Keeping) Of(members []peer.ID, n int) [protocol.EntryBuckets][]peer.ID {
	var out [protocol.EntryBuckets][]peer.ID
	weights := make([]*[protocol.EntryBuckets]uint64, len(members))
	for i, id := range members {
		if k.weights[id] == nil {
			k.weights[id] = bucketWeights(id)
		}
		weights[i] = k.weights[id]
	}
	for id := range k.weights {
		if len(k.weights) > 2*len(members) && !slices.Contains(members, id) {
			delete(k.weights, id)
		}
	}
	var top []int // indexes into members
	for bucket := range out {
		heavierFirst := func(a, b int) int { return cmp.Compare(weights[b][bucket], weights[a][bucket]) }
		top = top[:0]
		for i := range members {
			if at, _ := slices.BinarySearchFunc(top, i, heavierFirst); at < n {
				top = slices.Insert(top, at, i)
				top = top[:min(n, len(top))]
			}
		}
		for _, i := range top {
			out[bucket] = append(out[bucket], members[i])
		}
	}
	return out
}

// bucketWeights returns, for each bucket, a prefix of the hash that Rank uses. The prefix is long
// enough to give the same order.
func bucketWeights(id peer.ID) *[protocol.EntryBuckets]uint64 {
	var out [protocol.EntryBuckets]uint64
	for bucket := range out {
		sum := sha256.Sum256([]byte(KeepKey(bucket) + "\x00" + string(id)))
		out[bucket] = binary.BigEndian.Uint64(sum[:])
	}
	return &out
}
