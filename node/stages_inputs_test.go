package node

import "testing"

func TestHiddenBelow(t *testing.T) {
	for _, c := range []struct {
		pattern, file string
		want          bool
	}{
		{"/out", "/out/part-0", false},
		{"/out", "/out/_SUCCESS", true},
		{"/out/*", "/out/.part-0.crc", true},
		{"/out", "/out/_logs/history", true},
		{"/_staging", "/_staging/part-0", false},
		{"/out/_*", "/out/_SUCCESS", false},
	} {
		if got := hiddenBelow(c.pattern, c.file); got != c.want {
			t.Errorf("hiddenBelow(%q, %q) = %v", c.pattern, c.file, got)
		}
	}
}

func TestPortableSplitsIgnoreSlots(t *testing.T) {
	small, large := &capture{spec: &JobSpec{}, slots: 1}, &capture{spec: &JobSpec{}, slots: 4}
	if s := (&StageSpec{PortableSplits: true}); small.cutOf(s) != large.cutOf(s) {
		t.Errorf("the cuts differ: %+v and %+v", small.cutOf(s), large.cutOf(s))
	}
	if s := (&StageSpec{}); small.cutOf(s) == large.cutOf(s) {
		t.Error("the default cut ignores the number of slots")
	}
}
