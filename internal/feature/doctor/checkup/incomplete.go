package checkup

import (
	"maps"
	"slices"
)

// Incomplete says, by name, which checks lack answers from other members. Silence must not pass for health.
type Incomplete map[string]bool

// Mark replaces the findings of incomplete checks that are OK with a warning. It keeps their problems.
func (in Incomplete) Mark(findings []Finding) []Finding {
	findings = slices.DeleteFunc(findings, func(f Finding) bool { return in[f.Check] && f.Level == OK })
	for _, check := range slices.Sorted(maps.Keys(in)) {
		if in[check] {
			findings = append(findings, problem(check, Warn, "this check is incomplete, because not all members answered in time",
				"they may be overloaded, or have just gone offline; run meshnode doctor again"))
		}
	}
	return findings
}
