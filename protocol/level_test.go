package protocol

import (
	"slices"
	"testing"
)

// Stored jobs require these labels, and nodes of 0.6.0 look for them.
func TestLevelHasTheReleasedLabels(t *testing.T) {
	released := []string{
		"meshnode/level-3", "meshnode/level-2", "meshnode/preemption", "meshnode/checkpoints", "meshnode/schedules",
		"meshnode/sealed-env", "meshnode/places", "meshnode/environments", "meshnode/filesets", "meshnode/resident",
	}
	announced := CurrentLevel.Labels()
	for _, label := range released {
		if !slices.Contains(announced, label) || !IsCapability(label) {
			t.Errorf("%s is not among the automatic labels %q", label, announced)
		}
	}
}
