package backlog

import (
	"cmp"
	"container/heap"
)

// entryHeap is a priority queue from which any entry can be removed.
type entryHeap struct {
	entries []*entry
	compare func(a, b *entry) int
	index   func(*entry) *int32 // returns the field that has the entry's position
}

func newQueueHeap() entryHeap {
	return entryHeap{compare: (*entry).compare, index: func(e *entry) *int32 { return &e.queueIndex }}
}

func newTimers() entryHeap {
	byTimer := func(a, b *entry) int { return cmp.Or(cmp.Compare(a.timer, b.timer), cmp.Compare(a.id, b.id)) }
	return entryHeap{compare: byTimer, index: func(e *entry) *int32 { return &e.timerIndex }}
}

func (h *entryHeap) first() *entry   { return h.entries[0] }
func (h *entryHeap) push(e *entry)   { heap.Push(h, e) }
func (h *entryHeap) remove(e *entry) { heap.Remove(h, int(*h.index(e))) }

// Len implements heap.Interface.
func (h *entryHeap) Len() int { return len(h.entries) }

// Less implements heap.Interface.
func (h *entryHeap) Less(i, j int) bool { return h.compare(h.entries[i], h.entries[j]) < 0 }

// Swap implements heap.Interface.
func (h *entryHeap) Swap(i, j int) {
	h.entries[i], h.entries[j] = h.entries[j], h.entries[i]
	*h.index(h.entries[i]) = int32(i)
	*h.index(h.entries[j]) = int32(j)
}

// Push implements heap.Interface.
func (h *entryHeap) Push(x any) {
	e := x.(*entry)
	*h.index(e) = int32(len(h.entries))
	h.entries = append(h.entries, e)
}

// Pop implements heap.Interface.
func (h *entryHeap) Pop() any {
	last := len(h.entries) - 1
	e := h.entries[last]
	h.entries[last] = nil
	h.entries = h.entries[:last]
	return e
}
