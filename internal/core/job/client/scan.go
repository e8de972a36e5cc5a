package client

import (
	"maps"
	"slices"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxListed bounds the jobs of one list, so that it fits in a reply of the local API.
	maxListed = 40_000
	// maxListPages bounds the pages that are requested from each node.
	maxListPages = 200
)

// jobSet holds the merged views of jobs.
type jobSet map[protocol.CID]*protocol.JobState

func (s jobSet) add(st *protocol.JobState) { s[st.Job] = merge(s[st.Job], st) }

// sorted returns the jobs, newest first.
func (s jobSet) sorted() []*protocol.JobState {
	return slices.SortedFunc(maps.Values(s), func(a, b *protocol.JobState) int { return cursorOf(a).Compare(cursorOf(b)) })
}

func cursorOf(st *protocol.JobState) protocol.JobCursor { return st.Brief().Cursor() }

// jobSource pages through the lists of several nodes in step. Until it is done, every node that answers has listed
// all of its selected jobs from the newest to the horizon.
type jobSource struct {
	ask func(protocol.JobList) ([]*protocol.JobsAnswer, gaps)

	horizon *protocol.JobCursor
	done    bool

	missed gaps
	total  int // the most selected jobs that one node has announced
}

func (s *jobSource) request(q protocol.JobList) []*protocol.JobsAnswer {
	answers, missed := s.ask(q)
	s.missed.add(missed)
	return answers
}

// next returns each node's next page.
func (s *jobSource) next(filter protocol.JobFilter, size int) []*protocol.JobsAnswer {
	if s.done {
		return nil
	}
	answers := s.request(protocol.JobList{Filter: &filter, Limit: size, After: s.horizon})

	var ends []protocol.JobCursor // of the pages after which more jobs follow
	for _, a := range answers {
		s.total = max(s.total, len(a.Jobs)+a.More)
		if len(a.Jobs) > 0 && a.More > 0 {
			ends = append(ends, cursorOf(&a.Jobs[len(a.Jobs)-1]))
		}
	}

	if len(ends) == 0 {
		s.done = true
	} else if end := slices.MinFunc(ends, protocol.JobCursor.Compare); s.horizon == nil || end.Compare(*s.horizon) > 0 {
		s.horizon = &end
	}
	return answers
}

// dissent returns the views that the filter hides of the jobs in filter.Dissent.
func (s *jobSource) dissent(filter protocol.JobFilter) (answers []*protocol.JobsAnswer) {
	rest := jobSource{ask: func(q protocol.JobList) ([]*protocol.JobsAnswer, gaps) { return s.request(q), gaps{} }}
	for page := 0; !rest.done && page < maxListPages; page++ {
		answers = append(answers, rest.next(filter, len(filter.Dissent))...)
	}
	return answers
}

// scan finds the newest jobs that a query selects. Nodes know different jobs, and some know more about a job than
// others, so a job counts only once all sources have passed it.
type scan struct {
	query   jobquery.Query
	after   *protocol.JobCursor // where to start, or nil
	sources []*jobSource

	pending jobSet // listed by some nodes
	// found holds the selected jobs, of which live were not removed. Nodes list removed jobs too, so that one node
	// which knows of a removal hides the job on all.
	found   jobSet
	live    int
	decided map[protocol.CID]bool
	dropped int // the decided jobs that pass the nodes' filter, but are removed or not selected
}

// run reads pages until it has found enough jobs, or all. It returns false if
// it has reached a bound first.
func (s *scan) run() (complete bool) {
	s.pending = jobSet{}
	s.found = jobSet{}
	s.decided = map[protocol.CID]bool{}
	for _, source := range s.sources {
		source.horizon = s.after
	}

	limit := s.query.Limit
	size := protocol.MaxJobsListed
	if limit > 0 && limit < size {
		size = limit + 1
	}
	for range maxListPages {
		s.gather(func(source *jobSource) []*protocol.JobsAnswer { return source.next(s.query.Filter, size) })
		passed := s.passed()
		s.confirm(passed)
		s.decide(passed)

		if s.hasEnough() || !s.hasMore() {
			return true
		}
		if s.live >= maxListed {
			break
		}
		size = protocol.MaxJobsListed
	}

	// A node with an endless list must not hide the older jobs of the others.
	s.decide(slices.Collect(maps.Keys(s.pending)))
	return false
}

// hasEnough reports whether the limit is reached, and older jobs follow. The nodes' counts say so only if all that
// they have listed was selected.
func (s *scan) hasEnough() bool {
	limit := s.query.Limit
	if limit == 0 || s.live < limit {
		return false
	}
	announced := s.dropped == 0 && s.total() > limit
	return s.live > limit || announced
}

// hasMore reports whether some node has jobs that it has not listed.
func (s *scan) hasMore() bool {
	return slices.ContainsFunc(s.sources, func(source *jobSource) bool { return !source.done })
}

// gather asks all sources at once, and merges their answers.
func (s *scan) gather(ask func(*jobSource) []*protocol.JobsAnswer) {
	answers := make([][]*protocol.JobsAnswer, len(s.sources))
	fanout.Each(len(s.sources), s.sources, func(i int, source *jobSource) { answers[i] = ask(source) })
	for _, a := range slices.Concat(answers...) {
		for _, st := range a.Jobs { // a copy, which does not keep its page in memory
			switch {
			case !s.decided[st.Job]:
				s.pending.add(&st)
			case s.found[st.Job] != nil: // this node gives the job an earlier start
				s.found.add(&st)
			}
		}
	}
}

// passed returns the pending jobs that no source has yet to reach.
func (s *scan) passed() (jobs []protocol.CID) {
	for job, st := range s.pending {
		at := cursorOf(st)
		isBehind := func(source *jobSource) bool { return !source.done && source.horizon.Compare(at) < 0 }
		if !slices.ContainsFunc(s.sources, isBehind) {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// confirm adds the views of the nodes that have left out one of the jobs because they know another state of it.
func (s *scan) confirm(jobs []protocol.CID) {
	filter := s.query.Filter
	dependsOnState := filter.Phases != 0 || !filter.Since.IsZero()
	if !dependsOnState || len(filter.Dissent) > 0 {
		return
	}

	jobs = slices.DeleteFunc(slices.Clone(jobs), func(job protocol.CID) bool { return !filter.Matches(new(s.pending[job].Brief())) })
	slices.Sort(jobs)
	for some := range slices.Chunk(jobs, protocol.MaxJobsListed) {
		filter.Dissent = some
		s.gather(func(source *jobSource) []*protocol.JobsAnswer { return source.dissent(filter) })
	}
}

// decide applies the query to pending jobs.
func (s *scan) decide(jobs []protocol.CID) {
	for _, job := range jobs {
		st := s.pending[job]
		delete(s.pending, job)
		s.decided[job] = true

		isSkipped := s.after != nil && cursorOf(st).Compare(*s.after) <= 0
		if isSkipped || !s.query.Filter.Matches(new(st.Brief())) {
			continue
		}
		isSelected := s.query.Matches(new(statusOf(*st)))
		if isSelected {
			s.found[job] = st
		}
		if isSelected && st.Removal == nil {
			s.live++
		} else {
			s.dropped++
		}
	}
}

// total estimates the number of live jobs that the query selects without its limit.
func (s *scan) total() int {
	total := s.live
	for _, source := range s.sources {
		if !source.done {
			total = max(total, source.total-s.dropped)
		}
	}
	return total
}
