package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// askAgainAfter is the pause after a live node has failed to return a page.
	askAgainAfter = 200 * time.Millisecond
	// regionOutlives is how long a region may have gone on taking jobs after its last summary.
	regionOutlives = time.Minute
)

// region returns the live members of this region as a source.
func (l *lister) region(ctx context.Context) *jobSource {
	return &jobSource{ask: func(q protocol.JobList) ([]*protocol.JobsAnswer, gaps) {
		asked := l.cluster.Alive()
		pages := make([]*protocol.JobsAnswer, len(asked))
		fanout.Each(len(asked), asked, func(i int, id peer.ID) { pages[i] = l.askMember(ctx, id, &q) })

		answered := map[peer.ID]bool{}
		for i, id := range asked {
			answered[id] = pages[i] != nil
		}
		return slices.DeleteFunc(pages, func(a *protocol.JobsAnswer) bool { return a == nil }), l.gapsOf(answered)
	}}
}

// askMember returns a member's page, or nil. A killed node refuses the connection before it counts as offline, so
// the request is repeated until the failure detector has decided.
func (l *lister) askMember(ctx context.Context, id peer.ID, q *protocol.JobList) *protocol.JobsAnswer {
	ctx, cancel := context.WithTimeout(ctx, pageWait)
	defer cancel()
	for {
		a, err := rpc.Ask(ctx, l.cluster.Wire, id, protocol.JobsCall, q, pageWait)
		if err == nil {
			return a
		}
		mayAnswer := id != l.cluster.ID() && l.group.Err() == nil && slices.Contains(l.cluster.Alive(), id)
		if !mayAnswer || !lifetime.Sleep(ctx, askAgainAfter) {
			return nil
		}
	}
}

// gapsOf returns what a request to this region has missed. answered has the members that were asked.
func (l *lister) gapsOf(answered map[peer.ID]bool) (missed gaps) {
	now := time.Now()
	for _, id := range l.cluster.Alive() {
		if hasAnswered, wasAsked := answered[id]; hasAnswered || !wasAsked {
			continue
		}
		missed.silent++
		if l.cluster.HasRole(id, protocol.RoleStore) {
			missed.before = now
		}
	}

	reached := slices.DeleteFunc(slices.Collect(maps.Keys(answered)), func(id peer.ID) bool { return !answered[id] })
	missed.add(gaps{before: l.lastWipeOut(reached)})
	return missed
}

// lastWipeOut is like the function, for this region if only some of its members are reached.
func (l *lister) lastWipeOut(reached []peer.ID) time.Time {
	turned := map[peer.ID]time.Time{}
	for _, m := range slices.Concat(l.cluster.Members(), l.cluster.Away()) {
		turned[m.ID] = m.Turned
	}
	var stores []store
	all := l.cluster.Stores()
	for _, id := range slices.Concat(all.Stationary, all.Portable) {
		s := store{isPortable: l.cluster.Portable(id)}
		if !slices.Contains(reached, id) {
			s.left = cmp.Or(turned[id], l.started)
		}
		stores = append(stores, s)
	}
	return lastWipeOut(stores)
}

// otherRegions returns a source in which one node answers for each other region.
func (l *lister) otherRegions(ctx context.Context) *jobSource {
	return &jobSource{ask: func(q protocol.JobList) (pages []*protocol.JobsAnswer, missed gaps) {
		q.Wide = true
		answers := cluster.AskRegions(ctx, l.cluster, protocol.JobsCall, &q)
		for region := range l.cluster.RegionContacts() {
			if a := answers[region]; a != nil {
				pages = append(pages, a)
				missed.add(gaps{before: a.MissingBefore})
			} else {
				missed.silent++
				missed.add(gaps{before: l.lastActive(region)})
			}
		}
		return pages, missed
	}}
}

// lastActive returns the latest time at which a region that does not answer may have taken a job.
func (l *lister) lastActive(region string) time.Time {
	heard := l.started
	for _, r := range l.cluster.Regions() {
		if r.Name == region && r.Heard.After(heard) {
			heard = r.Heard
		}
	}
	return slices.MinFunc([]time.Time{heard.Add(regionOutlives), time.Now()}, time.Time.Compare)
}
