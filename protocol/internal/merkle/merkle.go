// Package merkle verifies paths in a Merkle tree.
//
// Leaves and inner nodes are hashed with different prefixes (RFC 9162, section 2.1), and a node
// without a sibling moves up unchanged. The tree's shape follows from the number of leaves, so each
// leaf has exactly one valid index and path. The functions are pure.
package merkle

import (
	"bytes"
	"crypto/sha256"
)

// Leaf returns the hash of a leaf.
func Leaf(b []byte) [sha256.Size]byte { return sha256.Sum256(append([]byte{0}, b...)) }

// Node returns the hash of an inner node.
func Node[H ~[sha256.Size]byte](l, r H) H {
	return sha256.Sum256(bytes.Join([][]byte{{1}, l[:], r[:]}, nil))
}

// Root returns the root reached from leaf h at index by following path. It reports false if the index
// or path is impossible for that number of leaves.
func Root[H ~[sha256.Size]byte](h H, index, leaves int, path []H) (H, bool) {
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
			h = Node(h, path[0])
		} else {
			h = Node(path[0], h)
		}
		path = path[1:]
	}
	return h, len(path) == 0
}
