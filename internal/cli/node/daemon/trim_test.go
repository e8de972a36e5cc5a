package daemon

import "testing"

func TestTrimmerReleasesOnlyWhenIdleAndGrown(t *testing.T) {
	const mib = 1 << 20
	var usage heapUsage
	released := false
	trim := trimmer{
		read:    func() heapUsage { return usage },
		release: func() { released, usage.resident = true, 50*mib },
	}
	for _, step := range []struct {
		name             string
		allocs, resident uint64
		want             bool
	}{
		{"small and idle", mib, 15 * mib, false},
		{"busy", 500 * mib, 300 * mib, false},
		{"idle after work", mib, 300 * mib, true},
		{"idle with little garbage", mib, 55 * mib, false},
		{"idle with much garbage", mib, 90 * mib, true},
	} {
		usage, released = heapUsage{allocated: usage.allocated + step.allocs, resident: step.resident}, false
		if trim.step(); released != step.want {
			t.Errorf("%s: released = %v, want %v", step.name, released, step.want)
		}
	}
}

func TestReadHeapUsage(t *testing.T) {
	if usage := readHeapUsage(); usage.allocated == 0 || usage.resident == 0 {
		t.Errorf("got %+v, want nonzero counts", usage)
	}
}
