package backlog

import (
	"container/list"
	"slices"
	"time"

	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxSeats is about how many jobs all windows hold together. With many queues, each has a smaller window. With more
	// queues than that, they take turns.
	maxSeats = 2048
	// A queue's turn lasts for longTurn if parked jobs wait for it, and for shortTurn if new jobs have been seated.
	longTurn  = 30 * time.Second
	shortTurn = 3 * time.Second
	// resizeEvery is how often the size of the windows follows the number of queues.
	resizeEvery = time.Second
)

// queue has the jobs of one class that wait for room.
type queue struct {
	class    Class
	function string // see Place.Func
	members  int    // the entries of the class, in any state
	window   []seat
	behind   entryHeap

	isDirty  bool
	turn     *list.Element // in queues.serving or queues.starved, or nil while the queue is empty
	hasTurn  bool
	turnFrom time.Time
}

// seat is a job in a window.
type seat struct {
	*entry
	need  scheduler.Need
	since time.Time // of that need
}

// note records the job's need, and returns for how long it has had it.
func (s *seat) note(now time.Time, need scheduler.Need) time.Duration {
	if need != s.need {
		s.need, s.since = need, now
	}
	return now.Sub(s.since)
}

func (q *queue) seatOf(e *entry) *seat {
	return &q.window[slices.IndexFunc(q.window, func(s seat) bool { return s.entry == e })]
}

// last returns the last job in the window among those that still wait for room, or nil.
func (q *queue) last() (last *entry) {
	for _, s := range q.window {
		if s.need == scheduler.NeedsRoom && (last == nil || s.compare(last) > 0) {
			last = s.entry
		}
	}
	return last
}

// queues holds the queues of all classes.
type queues struct {
	byClass map[Class]*queue
	dirty   []*queue  // those whose windows may have to change
	serving list.List // the queues that have a window, in the order in which they got it
	starved list.List // the other queues with jobs

	window  int // the size of a window while there are few queues
	size    int
	resized time.Time
}

func newQueues(window int) queues {
	return queues{byClass: map[Class]*queue{}, window: window, size: window}
}

// SetWindow sets how many jobs of one queue offer their tasks at once.
func (b *Backlog) SetWindow(jobs int) { b.queues.window = jobs }

// Window returns what SetWindow has set.
func (b *Backlog) Window() int { return b.queues.window }

// join returns the queue for a new entry, and quit undoes that.
func (qs *queues) join(class Class) *queue {
	q := qs.byClass[class]
	if q == nil {
		q = &queue{class: class, behind: newQueueHeap()}
		qs.byClass[class] = q
	}
	q.members++
	return q
}

func (qs *queues) quit(q *queue) {
	if q.members--; q.members == 0 {
		delete(qs.byClass, q.class)
	}
}

// enter puts a job into its queue, behind the window.
func (qs *queues) enter(e *entry) {
	e.state = queued
	e.queue.behind.push(e)
	qs.touch(e.queue)
}

// leave takes a job out of its queue, if it is in it.
func (qs *queues) leave(e *entry) {
	q := e.queue
	switch e.state {
	case queued:
		q.behind.remove(e)
	case seated:
		q.window = slices.DeleteFunc(q.window, func(s seat) bool { return s.entry == e })
	default:
		return
	}
	e.state = aside
	qs.touch(q)
}

func (qs *queues) touch(q *queue) {
	if !q.isDirty {
		q.isDirty = true
		qs.dirty = append(qs.dirty, q)
	}
}

// fill brings the windows up to date, and returns the jobs that have entered or left one. Each parked job that it
// seats takes one of room.
func (qs *queues) fill(now time.Time, room *int) (moved []*entry) {
	qs.resize(now)
	moved = qs.rotate(now)

	dirty := qs.dirty
	qs.dirty = nil
	for _, q := range dirty {
		q.isDirty = false
		if qs.arrangeTurn(now, q) {
			moved = qs.fillWindow(q, room, moved)
		}
	}
	return moved
}

func (qs *queues) resize(now time.Time) {
	if now.Sub(qs.resized) < resizeEvery {
		return
	}
	qs.resized = now
	size := min(qs.window, max(1, maxSeats/max(1, qs.serving.Len())))
	if size == qs.size {
		return
	}
	qs.size = size
	for at := qs.serving.Front(); at != nil; at = at.Next() {
		qs.touch(at.Value.(*queue))
	}
}

// rotate ends the turns that are over, and gives free ones to the starved queues. It returns the jobs that lose seats.
func (qs *queues) rotate(now time.Time) (unseated []*entry) {
	for waiting := qs.starved.Len(); qs.serving.Len() > 0; {
		q := qs.serving.Front().Value.(*queue)
		lasted := now.Sub(q.turnFrom)
		yieldsToNew := qs.serving.Len() > maxSeats && lasted >= shortTurn
		yieldsToStarved := waiting > maxSeats-qs.serving.Len() && lasted >= longTurn
		if !yieldsToNew && !yieldsToStarved {
			break
		}
		for e := q.last(); e != nil; e = q.last() {
			qs.unseat(e)
			unseated = append(unseated, e)
		}
		qs.setTurn(now, q, false)
	}

	for qs.starved.Len() > 0 && qs.serving.Len() < maxSeats {
		q := qs.starved.Front().Value.(*queue)
		qs.setTurn(now, q, true)
		qs.touch(q)
	}
	return unseated
}

// arrangeTurn follows a change of a queue, and reports whether it has a turn. A new queue gets one at once if its
// first job is loaded anyway.
func (qs *queues) arrangeTurn(now time.Time, q *queue) bool {
	switch {
	case len(q.window)+q.behind.Len() == 0:
		qs.dropTurn(q)
	case q.turn == nil:
		isLoaded := q.behind.Len() > 0 && !q.behind.first().isParked
		qs.setTurn(now, q, isLoaded || qs.serving.Len() < maxSeats)
	}
	return q.hasTurn
}

func (qs *queues) setTurn(now time.Time, q *queue, hasTurn bool) {
	qs.dropTurn(q)
	q.hasTurn, q.turnFrom = hasTurn, now
	if hasTurn {
		q.turn = qs.serving.PushBack(q)
	} else {
		q.turn = qs.starved.PushBack(q)
	}
}

func (qs *queues) dropTurn(q *queue) {
	if q.turn != nil { // a list ignores the elements of another
		qs.serving.Remove(q.turn)
		qs.starved.Remove(q.turn)
	}
	q.turn, q.hasTurn = nil, false
}

// fillWindow seats the first jobs of a queue, in place of later ones if necessary. It adds them all to moved.
func (qs *queues) fillWindow(q *queue, room *int, moved []*entry) []*entry {
	for last := q.last(); last != nil && len(q.window) > qs.size; last = q.last() {
		qs.unseat(last)
		moved = append(moved, last)
	}

	for q.behind.Len() > 0 {
		next, last := q.behind.first(), q.last()
		isFull := len(q.window) >= qs.size
		if isFull && (last == nil || last.compare(next) < 0) {
			break
		}
		if next.isParked && *room <= 0 {
			qs.touch(q)
			break
		}

		if isFull {
			qs.unseat(last)
			moved = append(moved, last)
		}
		if next.isParked {
			*room--
		}
		q.behind.remove(next)
		next.state = seated
		q.window = append(q.window, seat{entry: next, need: scheduler.NeedsRoom})
		moved = append(moved, next)
	}
	return moved
}

func (qs *queues) unseat(e *entry) {
	qs.leave(e)
	qs.enter(e)
}
