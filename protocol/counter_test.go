package protocol

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestControlCountersAlwaysFit(t *testing.T) {
	program := rapid.Custom(func(t *rapid.T) Counter {
		return Counter{Group: rapid.StringMatching("[a-z]{2}").Draw(t, "group"), N: 1}
	})
	control := rapid.SampledFrom([]Counter{FailedCommands(1), SkippedTasks(), ReusedTasks(), BytesRead(1)})
	rapid.Check(t, func(t *rapid.T) {
		added := slices.Concat(rapid.SliceOfN(program, MaxCounters, 2*MaxCounters).Draw(t, "program"), rapid.SliceOf(control).Draw(t, "control"))
		var list []Counter
		want := map[Counter]int64{}
		for _, c := range rapid.Permutation(added).Draw(t, "order") {
			list, _ = AddCounter(list, c)
			want[c]++
		}
		if !countersBounded(list) {
			t.Fatalf("a receipt cannot hold %v", list)
		}
		for c, n := range want {
			if got := counted(list, c); c.IsControl() && got != n {
				t.Fatalf("%s is %d, want %d", c.Name, got, n)
			}
		}
	})
}
