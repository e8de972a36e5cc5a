package backlog

import (
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
)

// A job with a parent ends when that is canceled. A node learns of that at once if it coordinates the parent too, and
// otherwise by asking. It asks once for all children, and no more when the parent has ended in another way.

// askBackoff spaces the questions about an open parent. Most children have ended before the first.
var askBackoff = backoff.Policy{First: 5 * time.Second, Max: time.Minute}

// family has the open jobs with one parent.
type family struct {
	parent     protocol.CID
	children   map[*entry]bool
	isCanceled bool

	askAt time.Time // zero until Parents has seen the family
	pause time.Duration
}

type families struct {
	byParent map[protocol.CID]*family
	open     map[*family]bool // those whose parents are not known to have ended
}

func newFamilies() families {
	return families{byParent: map[protocol.CID]*family{}, open: map[*family]bool{}}
}

func (fs families) join(e *entry, parent protocol.CID) {
	if !parent.Defined() {
		return
	}
	f := fs.byParent[parent]
	if f == nil {
		f = &family{parent: parent, children: map[*entry]bool{}}
		fs.byParent[parent] = f
		fs.open[f] = true
	}
	f.children[e] = true
	e.family = f
}

func (fs families) leave(e *entry) {
	f := e.family
	if f == nil {
		return
	}
	delete(f.children, e)
	if len(f.children) == 0 {
		delete(fs.byParent, f.parent)
		delete(fs.open, f)
	}
}

func (e *entry) isOrphan() bool { return e.family != nil && e.family.isCanceled }

// IsOrphan reports whether a job's parent is known to be canceled.
func (b *Backlog) IsOrphan(id protocol.CID) bool {
	e := b.entries[id]
	return e != nil && e.isOrphan()
}

// Parents returns the parents about which the caller must ask now. It passes those that have ended to ParentEnded.
func (b *Backlog) Parents(now time.Time) (jobs []protocol.CID) {
	for f := range b.families.open {
		if now.Before(f.askAt) {
			continue
		}
		if !f.askAt.IsZero() {
			jobs = append(jobs, f.parent)
		}
		f.pause = askBackoff.Next(f.pause)
		f.askAt = now.Add(f.pause)
	}
	slices.Sort(jobs)
	return jobs
}

// ParentEnded records the end of a job, which need not be a parent. If it was canceled, ParentEnded visits its parked
// children, and returns the loaded ones. At is the mesh's time.
func (b *Backlog) ParentEnded(at time.Time, parent protocol.CID, isCanceled bool) (loaded []protocol.CID) {
	f := b.families.byParent[parent]
	if f == nil || f.isCanceled {
		return nil
	}
	delete(b.families.open, f)
	if !isCanceled {
		return nil
	}

	f.isCanceled = true
	for _, e := range slices.SortedFunc(maps.Keys(f.children), (*entry).compare) {
		if e.isParked {
			e.review = 0
			b.place(at.UnixMicro(), e)
		} else {
			loaded = append(loaded, e.id)
		}
	}
	return loaded
}
