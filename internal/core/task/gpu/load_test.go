package gpu

import (
	"maps"
	"testing"
)

func TestParseLoads(t *testing.T) {
	got := parseLoads("0, 50, 2048\n1, [N/A], 10\n2, 100, [N/A]\nUnable to determine the device handle for GPU 3\n")
	if want := map[string]Load{"0": {0.5, 2 << 30}, "2": {1, 0}}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
