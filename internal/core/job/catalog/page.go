package catalog

import (
	"errors"
	"iter"
	"reflect"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
)

// Page returns up to q.Limit of the jobs that q selects, newest first, and the number of those that follow. Loaded are
// the jobs that have no current row.
//
// If q selects only by phase, Page reads no further than the page. Otherwise it reads all rows of those phases,
// except for a later page of a list by NamePrefix. Such a list is read to its end, so more is then at most 1.
func (c *Catalog) Page(loaded []protocol.JobBrief, q *protocol.JobList) (page []protocol.JobBrief, more int, err error) {
	filter := q.Selection()
	isLoaded := make(map[protocol.CID]bool, len(loaded))
	for i := range loaded {
		isLoaded[loaded[i].Job] = true
	}
	var from *protocol.JobCursor
	if filter.NamePrefix != "" && filter.PerName == 0 {
		from = q.After
	}
	stored := func(l list) iter.Seq[protocol.JobBrief] {
		return func(yield func(protocol.JobBrief) bool) {
			failure := c.eachListedFrom(l, from, func(r *Row) error {
				r.recognizeName(filter.Names)
				if filter.Matches(&r.JobBrief) && !isLoaded[r.Job] && !yield(r.JobBrief) {
					return errEnough
				}
				return nil
			})
			if !errors.Is(failure, errEnough) {
				err = errors.Join(err, failure)
			}
		}
	}

	selected := selectSorted(loaded, filter)
	jobs := slices.Values(selected)
	for _, l := range listsFor(filter) {
		jobs = merge(stored(l), jobs)
	}

	total := unknownTotal
	if reflect.DeepEqual(*filter, protocol.JobFilter{Phases: filter.Phases}) {
		total = c.Count(filter.Phases) + len(selected)
	}
	if from != nil {
		total = 0
	}
	page, more = cut(jobs, total, q)
	return page, more, err
}

// recognizeName gives an erased job its name back, if that is among the given ones.
func (r *Row) recognizeName(names []string) {
	for _, name := range names {
		if r.IsErased && r.Name == ledger.ErasedName(r.Job, name) {
			r.Name = name
		}
	}
}

// listsFor returns the lists in which a filter may select jobs. The longest come last.
func listsFor(filter *protocol.JobFilter) []list {
	return slices.DeleteFunc([]list{openList, endedList, backlogList, succeededList}, func(l list) bool {
		lacksPhases := filter.Phases != 0 && filter.Phases&l.phases == 0
		return lacksPhases || filter.SkipBacklog && l == backlogList
	})
}

// PageOf is like Catalog.Page for the given jobs alone.
func PageOf(jobs []protocol.JobBrief, q *protocol.JobList) (page []protocol.JobBrief, more int) {
	return cut(slices.Values(selectSorted(jobs, q.Selection())), unknownTotal, q)
}

// errEnough ends a scan early.
var errEnough = errors.New("the reader needs no more rows")

func (c *Catalog) eachListed(l list, f func(*Row) error) error { return c.eachListedFrom(l, nil, f) }

// eachListedFrom begins at a position, unless that is nil.
func (c *Catalog) eachListedFrom(l list, from *protocol.JobCursor, f func(*Row) error) error {
	first := l.prefix
	if from != nil {
		first = l.keyAt(*from)
	}
	var r Row
	return c.store.ListMetaFrom(l.prefix, first, func(key string, value []byte) (err error) {
		var isValid bool
		if r, isValid = decodeListRow(key[len(l.prefix):], value); isValid {
			err = f(&r)
		}
		return err
	})
}

// Count returns the number of rows in some phases, or for 0 in all.
func (c *Catalog) Count(phases protocol.Phases) (total int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for phase, n := range c.phases {
		if phases == 0 || phases&phase != 0 {
			total += n
		}
	}
	return total
}

func newerFirst(a, b protocol.JobBrief) int { return a.Cursor().Compare(b.Cursor()) }

func selectSorted(jobs []protocol.JobBrief, filter *protocol.JobFilter) []protocol.JobBrief {
	selected := slices.DeleteFunc(slices.Clone(jobs), func(b protocol.JobBrief) bool { return !filter.Matches(&b) })
	slices.SortFunc(selected, newerFirst)
	return selected
}

// merge merges two sequences that both have the newest job first.
func merge(a, b iter.Seq[protocol.JobBrief]) iter.Seq[protocol.JobBrief] {
	return func(yield func(protocol.JobBrief) bool) {
		next, stop := iter.Pull(b)
		defer stop()
		head, hasHead := next()
		for job := range a {
			for ; hasHead && newerFirst(head, job) < 0; head, hasHead = next() {
				if !yield(head) {
					return
				}
			}
			if !yield(job) {
				return
			}
		}
		for hasHead && yield(head) {
			head, hasHead = next()
		}
	}
}

// unknownTotal makes cut count the jobs after the page.
const unknownTotal = -1

// cut returns the page of a sorted list of total jobs, and the number of those that follow.
func cut(jobs iter.Seq[protocol.JobBrief], total int, q *protocol.JobList) (page []protocol.JobBrief, more int) {
	perName := nameLimit{filter: q.Selection(), counts: map[nameGroup]int{}}
	skipped := 0
	for job := range jobs {
		switch {
		case !perName.admits(&job):
		case q.After == nil && skipped < q.From, q.After != nil && job.Cursor().Compare(*q.After) <= 0:
			skipped++
		case len(page) < q.Limit:
			page = append(page, job)
		case total != unknownTotal: // jobs may have come or gone since they were counted
			return page, max(1, total-skipped-len(page))
		default:
			more++
		}
	}
	return page, more
}

// nameLimit applies protocol.JobFilter.PerName to a sorted list.
type nameLimit struct {
	filter *protocol.JobFilter
	counts map[nameGroup]int
}

// nameGroup is zero for all jobs that match only by their IDs.
type nameGroup struct {
	submitter peer.ID
	name      string
}

func (l nameLimit) admits(b *protocol.JobBrief) bool {
	if l.filter.PerName == 0 || b.Phase == protocol.PhaseOpen {
		return true
	}
	var g nameGroup
	if slices.Contains(l.filter.Names, b.Name) {
		g = nameGroup{b.Submitter, b.Name}
	}
	if l.counts[g] == l.filter.PerName {
		return false
	}
	if !b.Removed {
		l.counts[g]++
	}
	return true
}
