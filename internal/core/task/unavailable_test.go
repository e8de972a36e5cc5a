package task

import (
	"slices"
	"strings"
	"testing"
)

func TestLiveLogLacksUnavailableLines(t *testing.T) {
	const before, after = "report\n\na reporter:unavailable:b\n", "reporter:status:c\n10%\r20%"
	log := []byte(before + "reporter:unavailable:no Python\n" + after)
	for size := 1; size <= len(log); size++ {
		var got strings.Builder
		filter := &unavailableFilter{to: &got}
		for part := range slices.Chunk(log, size) {
			if n, err := filter.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		if got.String() != before+after {
			t.Errorf("writes of %d bytes gave %q", size, got.String())
		}
	}
}
