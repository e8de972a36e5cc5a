package ledger

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Page returns up to q.Limit of the jobs that q selects, newest first, and the number of those that follow.
// Loaded are the jobs in memory, which take the place of their archived versions. Page does not read the disk.
func (a *Archive) Page(loaded map[protocol.CID]*protocol.JobBrief, q *protocol.JobList) ([]*protocol.JobBrief, int) {
	a.mu.Lock()
	all := make([]*protocol.JobBrief, 0, len(a.index)+len(loaded))
	for job, entry := range a.index {
		if loaded[job] == nil {
			all = append(all, &entry.JobBrief)
		}
	}
	a.mu.Unlock()

	for _, b := range loaded {
		all = append(all, b)
	}
	return PageOf(all, q)
}

// match is a selected job with its position, which is too costly to compute for each comparison.
type match struct {
	*protocol.JobBrief
	at protocol.JobCursor
}

// PageOf is like Archive.Page for the given jobs.
func PageOf(all []*protocol.JobBrief, q *protocol.JobList) (page []*protocol.JobBrief, more int) {
	filter := q.Selection()
	matches := make([]match, 0, len(all))
	for _, b := range all {
		if filter.Matches(b) {
			matches = append(matches, match{b, b.Cursor()})
		}
	}
	if filter.PerName > 0 {
		slices.SortFunc(matches, newerFirst)
		matches = newestPerName(matches, filter)
	}

	skip := min(q.From, len(matches))
	if q.After != nil {
		skip = 0
		matches = slices.DeleteFunc(matches, func(m match) bool { return m.at.Compare(*q.After) <= 0 })
	}
	end := skip + min(q.Limit, len(matches)-skip)
	for _, m := range newest(matches, end)[skip:] {
		page = append(page, m.JobBrief)
	}
	return page, len(matches) - end
}

func newerFirst(a, b match) int { return a.at.Compare(b.at) }

// newest returns the n newest of at least n jobs, in order. It sorts only those that may be among them.
func newest(matches []match, n int) []match {
	var best []match
	var bound *protocol.JobCursor // n jobs are known to be newer
	for _, m := range matches {
		if bound == nil || m.at.Compare(*bound) < 0 {
			best = append(best, m)
		}
		if len(best) > 2*n {
			slices.SortFunc(best, newerFirst)
			bound = new(best[n].at)
			best = best[:n]
		}
	}
	slices.SortFunc(best, newerFirst)
	return best[:n]
}

// newestPerName applies protocol.JobFilter.PerName to sorted jobs, in place.
func newestPerName(matches []match, f *protocol.JobFilter) []match {
	type group struct {
		submitter peer.ID
		name      string
	}
	counts := map[group]int{}
	kept := matches[:0]
	for _, m := range matches {
		var g group // all jobs that match only by their IDs
		if slices.Contains(f.Names, m.Name) {
			g = group{m.Submitter, m.Name}
		}
		hasEnded := m.Phase != protocol.PhaseOpen
		if hasEnded && counts[g] == f.PerName {
			continue
		}
		if hasEnded && !m.Removed {
			counts[g]++
		}
		kept = append(kept, m)
	}
	return kept
}
