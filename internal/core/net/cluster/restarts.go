package cluster

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler"
)

// maxRestartLead bounds how long an announcement may have left, so that a wrong clock holds up no job for long.
const maxRestartLead = 2 * time.Minute

// Restarts returns the announced restarts of members that have not expired, in any region, or nil.
func (c *Cluster) Restarts() (current map[peer.ID]scheduler.Restart) {
	for id, r := range c.Marks().Restarts() {
		left := time.Unix(r.Until, 0).Sub(c.Clock.Now())
		if removed, _ := c.Revoked(id); removed || left <= 0 || left > maxRestartLead {
			continue
		}
		if current == nil {
			current = map[peer.ID]scheduler.Restart{}
		}
		current[id] = scheduler.Restart{Boot: r.Boot, Done: r.Done}
	}
	return current
}
