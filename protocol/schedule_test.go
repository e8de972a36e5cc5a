package protocol

import (
	"slices"
	"testing"
)

// FuzzScheduleStarts checks that any gaps yield ascending, bounded start times that encode again.
func FuzzScheduleStarts(f *testing.F) {
	f.Add(NewSchedule("@daily", []int64{0}, 1).Gaps)
	f.Add(NewSchedule("@daily", []int64{0, 86400, 169200}, 1).Gaps)
	f.Add(NewSchedule("@daily", []int64{0, 0}, 1).Gaps)
	f.Add([]byte("noise"))
	f.Fuzz(func(t *testing.T, gaps []byte) {
		starts := Schedule{Cron: "@daily", Gaps: gaps}.Starts()
		if starts == nil {
			return
		}
		ascends := slices.IsSorted(starts) && len(slices.Compact(slices.Clone(starts))) == len(starts)
		if !ascends || len(starts) > MaxTasks || !slices.Equal(NewSchedule("@daily", starts, 1).Starts(), starts) {
			t.Errorf("got the start times %v", starts)
		}
	})
}
