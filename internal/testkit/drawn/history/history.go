// Package history checks that nothing contradicts what a client was told, except an explicit conflict.
//
// A test records each answer about a subject whose value never changes, such as a job's result or a file that is written
// once. It reads every subject again after all nodes have met, and then calls Check.
package history

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// History holds the answers. The zero value is empty, and all methods are safe for concurrent use.
type History struct {
	mu       sync.Mutex
	subjects map[string]*subject
}

type subject struct {
	told     []answer
	conflict []string // the values that any conflict has listed
	chosen   *string
	faults   []error
}

type answer struct{ client, value string }

func (h *History) with(name string, f func(*subject)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.subjects == nil {
		h.subjects = map[string]*subject{}
	}
	if h.subjects[name] == nil {
		h.subjects[name] = &subject{}
	}
	f(h.subjects[name])
}

// Told records that a client has read a value, or that its write was acknowledged.
func (h *History) Told(name, client, value string) {
	h.with(name, func(s *subject) {
		if s.chosen != nil && value != *s.chosen {
			s.faults = append(s.faults, fmt.Errorf("%s got %.60q after %.60q was chosen", client, value, *s.chosen))
		}
		if !slices.ContainsFunc(s.told, func(a answer) bool { return a.value == value }) {
			s.told = append(s.told, answer{client, value})
		}
	})
}

// Conflict records that a client was shown a conflict between some values.
func (h *History) Conflict(name, client string, values []string) {
	h.with(name, func(s *subject) {
		if len(slices.Compact(slices.Sorted(slices.Values(values)))) < max(2, len(values)) {
			s.faults = append(s.faults, fmt.Errorf("%s got a conflict between values that do not all differ: %.60q", client, values))
		}
		s.conflict = append(s.conflict, values...)
	})
}

// Chose records that all nodes know of the choice of a value.
func (h *History) Chose(name, value string) { h.with(name, func(s *subject) { s.chosen = &value }) }

// Conflicts returns the sorted subjects that have had a conflict.
func (h *History) Conflicts() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.subjects)), func(name string) bool { return len(h.subjects[name].conflict) == 0 })
}

// Check returns the contradictions.
func (h *History) Check() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []error
	for _, name := range slices.Sorted(maps.Keys(h.subjects)) {
		if err := h.subjects[name].check(); err != nil {
			all = append(all, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(all...)
}

func (s *subject) check() error {
	faults := slices.Clone(s.faults)
	if len(s.conflict) == 0 && len(s.told) > 1 {
		first, second := s.told[0], s.told[1]
		faults = append(faults, fmt.Errorf("%s got %.60q, and %s then got %.60q without a conflict", first.client, first.value, second.client, second.value))
	}
	for _, a := range s.told {
		if len(s.conflict) > 0 && !slices.Contains(s.conflict, a.value) {
			faults = append(faults, fmt.Errorf("%s got %.60q, which the conflict does not list", a.client, a.value))
		}
	}
	return errors.Join(faults...)
}
