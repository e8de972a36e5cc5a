//go:build e2e

package meshfs

import (
	"testing"

	"pgregory.net/rapid"
)

// TestRestoreFollowsAModelUnderSkew has three nodes take turns faster than their clocks differ.
func TestRestoreFollowsAModelUnderSkew(t *testing.T) {
	followUndoModel(t, func() (anyone func(*rapid.T) *Tree) {
		trees, _ := skewedTrees(t, 0, 0, skew)
		return func(t *rapid.T) *Tree {
			node := trees[rapid.IntRange(0, 2).Draw(t, "node")]
			return New(node.cfg) // it remembers no earlier step, and so does not take two steps for one save
		}
	})
}
