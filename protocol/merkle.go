package protocol

import (
	"bytes"
	"crypto/sha256"
)

// These functions verify paths in the Merkle tree of a batch of receipts.
//
// Leaves and inner nodes are hashed with different prefixes (RFC 9162, section 2.1), and a node
// without a sibling moves up unchanged. The tree's shape follows from the number of leaves, so each
// leaf has exactly one valid index and path.

// merkleLeaf returns the hash of a leaf.
func merkleLeaf(b []byte) Digest { return sha256.Sum256(append([]byte{0}, b...)) }

// merkleNode returns the hash of an inner node.
func merkleNode(l, r Digest) Digest {
	return sha256.Sum256(bytes.Join([][]byte{{1}, l[:], r[:]}, nil))
}

// merkleRoot returns the root reached from leaf h at index by following path. It reports false if the index
// or path is impossible for that number of leaves.
func merkleRoot(h Digest, index, leaves int, path []Digest) (Digest, bool) {
	if index < 0 || index >= leaves {
		return h, false
	}
	for ; leaves > 1; index, leaves = index/2, (leaves+1)/2 {
		if index^1 >= leaves {
			continue
		}
		if len(path) == 0 {
			return h, false
		}
		if index%2 == 0 {
			h = merkleNode(h, path[0])
		} else {
			h = merkleNode(path[0], h)
		}
		path = path[1:]
	}
	return h, len(path) == 0
}
