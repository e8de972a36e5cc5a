package model

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// Entry is a key or a file of the shared tree. Each region has its own.
type Entry struct {
	Verb story.Word // story.Set or story.Put
	Name string
	Far  bool
}

// Wrote records an attempt to give an entry a value. One that fails may still take effect. During a fault, either of
// two acknowledged values may win, but the entry exists.
func (m *Mesh) Wrote(e Entry, value string, acknowledged bool, began, now time.Time) {
	values, exists := m.values[e]
	if !exists {
		values = []string{""}
	}
	if acknowledged {
		values = filter(values, func(earlier string) bool { return earlier != "" && !m.IsCalm(began, now) })
	}
	m.values[e] = append(values, value)
}

// Entries returns the entries that anyone has tried to write.
func (m *Mesh) Entries() []Entry {
	return slices.SortedFunc(maps.Keys(m.values), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Verb, b.Verb), cmp.Compare(a.Name, b.Name))
	})
}

// CheckEntry checks the values that the members of an entry's region read, by member. A missing entry is "".
func (m *Mesh) CheckEntry(e Entry, reads map[string]string) []Failure {
	op := story.Op{Verb: e.Verb, Target: e.Name}
	distinct := slices.Compact(slices.Sorted(maps.Values(reads)))
	if len(distinct) > 1 {
		return []Failure{Fail(Disagreement, op, "the nodes read %q", reads)}
	}
	if len(distinct) == 1 && !slices.Contains(m.values[e], distinct[0]) {
		return []Failure{Fail(LostVersion, op, "it is %q, want one of %q", distinct[0], m.values[e])}
	}
	return nil
}
