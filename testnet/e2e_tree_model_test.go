//go:build e2e

package testnet_test

import "testing"

// TestTreeModelInLargerMeshes continues TestTreeModel until each size of mesh has had a seed.
func TestTreeModelInLargerMeshes(t *testing.T) {
	t.Parallel()
	runTreeModel(t, uint64(*treeSeeds), treeModelSizes)
}
