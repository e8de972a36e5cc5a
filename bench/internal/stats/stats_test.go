package stats

import "testing"

func TestSpread(t *testing.T) {
	for _, c := range []struct {
		values []float64
		want   string
	}{{nil, "-"}, {[]float64{1}, "1.0"}, {[]float64{1, 2, 4}, "2.0 (1.0-4.0)"}, {[]float64{1, 2}, "1.5 (1.0-2.0)"}} {
		if got := Spread(c.values, "%.1f"); got != c.want {
			t.Errorf("Spread(%v) = %s, want %s", c.values, got, c.want)
		}
	}
}
