package suite

import (
	"math"
	"slices"

	"github.com/meshnode/meshnode/bench/internal/stats"
)

// Figure is one measured value, and its target if it has one. A target applies to the median of a
// case's trials, and a trial that lacks the figure misses it.
type Figure struct {
	Of    string   `json:"of,omitempty"` // an entrant or another part of the case; empty for the whole
	Name  string   `json:"name"`
	Unit  string   `json:"unit"`
	Value float64  `json:"value"` // NaN if it is unknown
	Most  *float64 `json:"at_most"`
	Least float64  `json:"at_least,omitempty"`
	// Always means that the target applies to every trial.
	Always bool `json:"-"`
}

// AtMost sets the figure's target.
func (f *Figure) AtMost(limit float64) *Figure {
	f.Most = &limit
	return f
}

// Limit is like AtMost, but zero means no target.
func (f *Figure) Limit(limit float64) *Figure {
	if limit != 0 {
		f.Most = &limit
	}
	return f
}

// Meets reports whether a value meets the figure's target.
func (f *Figure) Meets(value float64) bool {
	lowEnough := f.Most == nil || value <= *f.Most
	highEnough := f.Least == 0 || value >= f.Least
	return lowEnough && highEnough
}

// target describes the target, or returns "" if there is none.
func (f *Figure) target() string {
	switch {
	case f.Most != nil:
		return "at most " + spread(*f.Most)
	case f.Least != 0:
		return "at least " + spread(f.Least)
	}
	return ""
}

// label returns the figure's name with its unit.
func (f *Figure) label() string {
	if f.Unit == "" {
		return f.Name
	}
	return f.Name + " (" + f.Unit + ")"
}

// Add records a figure of the whole case.
func (t *Trial) Add(name, unit string, value float64) *Figure { return t.AddOf("", name, unit, value) }

// Count records a number of things.
func (t *Trial) Count(name string, n int) *Figure { return t.Add(name, "", float64(n)) }

// AddOf records a figure of a part of the case.
func (t *Trial) AddOf(of, name, unit string, value float64) *Figure {
	f := &Figure{Of: of, Name: name, Unit: unit, Value: value}
	t.Figures = append(t.Figures, f)
	return f
}

// Value returns a figure, which is the mean if it was recorded several times, or NaN if never.
func (t *Trial) Value(of, name string) float64 {
	sum, n := 0.0, 0.0
	for _, f := range t.Figures {
		if f.Of == of && f.Name == name {
			sum, n = sum+f.Value, n+1
		}
	}
	return sum / n
}

// Trials is a list of trials.
type Trials []*Trial

// Of returns the trials of a case.
func (trials Trials) Of(name string) Trials {
	return slices.DeleteFunc(slices.Clone(trials), func(t *Trial) bool { return t.Case != name })
}

// Cases returns the names of the cases, in the order of their first trials.
func (trials Trials) Cases() []string {
	return distinct(trials, func(t *Trial) string { return t.Case })
}

// Values returns the known values of a figure, sorted.
func (trials Trials) Values(of, name string) (values []float64) {
	for _, t := range trials {
		if v := t.Value(of, name); !math.IsNaN(v) {
			values = append(values, v)
		}
	}
	slices.Sort(values)
	return values
}

// Largest returns the largest value of a figure, or 0 if it is unknown.
func (trials Trials) Largest(of, name string) float64 {
	return stats.Percentile(trials.Values(of, name), 100)
}

// Details returns the Detail of each trial.
func Details[T any](trials Trials) (details []T) {
	for _, t := range trials {
		details = append(details, t.Detail.(T))
	}
	return details
}

// figures returns the first figure of each kind.
func (trials Trials) figures() (kinds []*Figure) {
	for _, t := range trials {
		for _, f := range t.Figures {
			if !slices.ContainsFunc(kinds, func(k *Figure) bool { return k.Of == f.Of && k.Name == f.Name }) {
				kinds = append(kinds, f)
			}
		}
	}
	return kinds
}

// distinct returns the keys of a list's elements, each once and in order.
func distinct[T any](list []T, key func(T) string) (keys []string) {
	for _, v := range list {
		if k := key(v); !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	return keys
}
