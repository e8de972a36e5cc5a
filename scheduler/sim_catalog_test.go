package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// simRecheck is how long after a node has joined an end that it may have voided is compared again.
const simRecheck = 15 * time.Second

// simCompareBackoff spaces the repetitions of a comparison that did not agree.
var simCompareBackoff = backoff.Policy{First: time.Second, Max: 30 * time.Minute}

// simCatalog stands in for the comparison of the nodes' catalogs. A node compares its version of the ended job with
// each coordinator until they agree. The zero value has an open job.
type simCatalog struct {
	hasEnded    bool
	version     protocol.Digest
	isVoidable  bool
	members     []peer.ID
	comparisons map[peer.ID]*simComparison
}

type simComparison struct {
	agreed bool
	next   time.Time
	wait   time.Duration
}

// end records the node's version of the job's end.
func (c *simCatalog) end(version protocol.Digest, isVoidable bool) {
	if !c.hasEnded || c.version != version {
		c.comparisons = nil
	}
	c.hasEnded = true
	c.version = version
	c.isVoidable = isVoidable
}

// reopen undoes end.
func (c *simCatalog) reopen() { *c = simCatalog{members: c.members} }

// due returns the coordinators to compare with now. Each is returned again later, unless it has agreed.
func (c *simCatalog) due(now time.Time, members, coordinators []peer.ID) (due []peer.ID) {
	hasNewMember := len(lists.Without(members, c.members...)) > 0
	c.members = slices.Clone(members)
	if !c.hasEnded {
		return nil
	}

	before := c.comparisons
	c.comparisons = map[peer.ID]*simComparison{}
	for _, id := range coordinators {
		with := before[id]
		switch {
		case with == nil:
			with = &simComparison{}
		case with.agreed && hasNewMember && c.isVoidable:
			with = &simComparison{next: now.Add(simRecheck)}
		}
		c.comparisons[id] = with
		if !with.agreed && !now.Before(with.next) {
			with.wait = simCompareBackoff.Next(with.wait)
			with.next = now.Add(with.wait)
			due = append(due, id)
		}
	}
	return due
}

// agree records that a coordinator has the given version.
func (c *simCatalog) agree(id peer.ID, version protocol.Digest) {
	if with := c.comparisons[id]; with != nil && c.version == version {
		with.agreed = true
	}
}
