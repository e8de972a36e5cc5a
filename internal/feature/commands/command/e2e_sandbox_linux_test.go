//go:build e2e

package command

import (
	"testing"
)

func TestSandboxAllowsWhatIsInside(t *testing.T) {
	asFirstAndLater(t, func(t *testing.T, c *confinedPool) {
		c.probe(t, c.policy, c.targets(t), "inside")
		c.wantNoFiles(t)
	})
}

func TestSandboxPassesDatagramsWithinATask(t *testing.T) {
	asFirstAndLater(t, func(t *testing.T, c *confinedPool) {
		if !c.policy.Layers.Supervisor {
			return // TestSandboxDeniesWhatIsOutside checks that it gets no such socket
		}
		env := c.targets(t)
		for _, network := range []bool{false, true} {
			c.policy.Network = network
			c.probe(t, withGPU(c.policy), env, "datagrams")
		}
	})
}
