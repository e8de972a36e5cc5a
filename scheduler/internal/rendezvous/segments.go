package rendezvous

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// The pieces of spread content hash into buckets, and each bucket ranks the nodes, as Ceph's placement
// groups do. A node's repair state thus has a fixed size. And the mesh has at most SegmentBuckets sets of
// holders, so that most combinations of failures in a large one lose nothing (Cidon et al., "Copysets",
// 2013).

// SegmentBuckets is the number of buckets of pieces.
const SegmentBuckets = 256

const segmentKeyPrefix = "segments "

// SegmentBucket returns the bucket of a piece.
func SegmentBucket(piece protocol.CID) int { return int(piece[len(piece)-1]) }

// SegmentKey returns the placement key of a bucket of pieces.
func SegmentKey(bucket int) string { return segmentKeyPrefix + strconv.Itoa(bucket) }

// SegmentBucketOf reverses SegmentKey. It reports false for any other key.
func SegmentBucketOf(key string) (bucket int, ok bool) {
	text, ok := strings.CutPrefix(key, segmentKeyPrefix)
	if !ok {
		return 0, false
	}
	bucket, err := strconv.Atoi(text)
	return bucket, err == nil
}

// Capacities holds the sizes of the stores that can keep segments.
type Capacities map[peer.ID]int64

// Rank is like the function [Rank], except for the key of a bucket of pieces. It then leaves out the members
// without a capacity, and each of the others comes first with a probability in proportion to its own
// (Schindelhauer and Schomaker, "Weighted Distributed Hash Tables", 2005).
func (c Capacities) Rank(key string, members []peer.ID) []peer.ID {
	if _, weighted := SegmentBucketOf(key); !weighted {
		return Rank(key, members)
	}
	distance := map[peer.ID]float64{}
	for _, id := range members {
		if c[id] > 0 {
			sum := sha256.Sum256([]byte(key + "\x00" + string(id)))
			uniform := float64(binary.BigEndian.Uint64(sum[:])>>11+1) / (1 << 53)
			distance[id] = -math.Log(uniform) / float64(c[id])
		}
	}
	return slices.SortedFunc(maps.Keys(distance), func(a, b peer.ID) int { return cmp.Or(cmp.Compare(distance[a], distance[b]), cmp.Compare(a, b)) })
}
