package scheduler

import (
	"maps"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// pageTasks is the number of tasks in one page of a table.
const pageTasks = 512

// table holds a value for each task of a job. Pages are allocated on their first write, because a
// worker sees only a few tasks of a large job.
type table[T any] struct {
	tasks []int   // by stage
	pages [][][]T // by stage
}

func newTable[T any](tasks []int) table[T] {
	t := table[T]{tasks: tasks, pages: make([][][]T, len(tasks))}
	for s, n := range tasks {
		t.pages[s] = make([][]T, ceilDiv(n, pageTasks))
	}
	return t
}

// tasksOf returns the number of tasks in each stage of a job.
func tasksOf(m *protocol.Manifest) []int {
	out := make([]int, len(m.Stages))
	for s := range m.Stages {
		out[s] = m.Stages[s].Tasks
	}
	return out
}

// contains reports whether k is a task of the job.
func (t *table[T]) contains(k protocol.Key) bool {
	if k.Stage < 0 || k.Stage >= len(t.tasks) {
		return false
	}
	return 0 <= k.Index && k.Index < t.tasks[k.Stage]
}

// at returns a pointer to the value of task k, for writing.
func (t *table[T]) at(k protocol.Key) *T {
	page := &t.pages[k.Stage][k.Index/pageTasks]
	if *page == nil {
		*page = make([]T, min(pageTasks, t.tasks[k.Stage]-k.Index/pageTasks*pageTasks))
	}
	return &(*page)[k.Index%pageTasks]
}

// get returns the value of task k, or the zero value.
func (t *table[T]) get(k protocol.Key) (v T) {
	if page := t.pages[k.Stage][k.Index/pageTasks]; page != nil {
		v = page[k.Index%pageTasks]
	}
	return v
}

// each calls f, in order, for the tasks in all allocated pages.
func (t *table[T]) each(f func(protocol.Key, *T)) {
	for s, pages := range t.pages {
		for p, page := range pages {
			for i := range page {
				f(protocol.Key{Stage: s, Index: p*pageTasks + i}, &page[i])
			}
		}
	}
}

// sortedKeys returns the tasks of a map in order, so that no decision depends on the map's order.
func sortedKeys[V any](m map[protocol.Key]V) []protocol.Key {
	return slices.SortedFunc(maps.Keys(m), protocol.Key.Compare)
}
