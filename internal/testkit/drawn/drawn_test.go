package drawn

import (
	"slices"
	"testing"
)

func TestParseSeeds(t *testing.T) {
	for text, want := range map[string][]uint64{
		"7": {7}, "2-4": {2, 3, 4}, "2,8-9,14": {2, 8, 9, 14},
		"": nil, "2,": nil, "4-2": nil, "2-": nil, "x": nil,
	} {
		var got []uint64
		if seeds, err := parseSeeds(text, 0); err == nil {
			got = slices.Collect(seeds)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q gives the seeds %v, want %v", text, got, want)
		}
	}
}
