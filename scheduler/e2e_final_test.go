//go:build e2e

package scheduler

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestLargeJobConverges(t *testing.T) {
	t.Parallel()
	checkConvergence(t, simManifest(maxCatchUp+10, 0, false), 2, 0, 20, func(protocol.Key) bool { return false })
}
