//go:build e2e

package command

import (
	"testing"
)

func TestSandboxAllowsWhatIsInside(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		c.probe(t, c.policy, c.targets(t), "inside")
		c.wantNoFiles(t)
	})
}
