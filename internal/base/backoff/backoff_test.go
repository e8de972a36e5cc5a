package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelaysDoubleUpToTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		policy Policy
		want   []time.Duration
	}{
		"a limit between two delays": {Policy{First: 1, Max: 5}, []time.Duration{1, 2, 4, 5, 5}},
		"a limit that is a delay":    {Policy{First: 3, Max: 12}, []time.Duration{3, 6, 12, 12}},
		"a limit below the first":    {Policy{First: 10, Max: 4}, []time.Duration{4, 4}},
		"no limit":                   {Policy{First: 1 << 61}, []time.Duration{1 << 61, 1 << 62, math.MaxInt64, math.MaxInt64}},
	} {
		var previous time.Duration
		for n, want := range c.want {
			if got := c.policy.Delay(n); got != want {
				t.Errorf("%s: Delay(%d) = %d, want %d", name, n, got, want)
			}
			if got := c.policy.Next(previous); got != want {
				t.Errorf("%s: Next(%d) = %d, want %d", name, previous, got, want)
			}
			previous = want
		}
	}
}

func TestAnyCountGivesADelayWithinBounds(t *testing.T) {
	p := Policy{First: time.Second, Max: time.Minute}
	for n, want := range map[int]time.Duration{-1: p.First, 34: p.Max, 63: p.Max, 64: p.Max, math.MaxInt: p.Max} {
		if got := p.Delay(n); got != want {
			t.Errorf("Delay(%d) = %s, want %s", n, got, want)
		}
	}
}
