package starttime

import (
	"testing"
	"time"
)

// FuzzCron checks that an accepted expression has start times, all within the job's life.
func FuzzCron(f *testing.F) {
	for _, seed := range []string{"30 2 * * *", "*/20 9-17 * jan mon-fri", "0 0 * * 7", "@daily", "@every 90m", "61 * * *"} {
		f.Add(seed)
	}
	from := time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)
	until := from.Add(7 * day)
	f.Fuzz(func(t *testing.T, expression string) {
		schedule, err := Cron(expression, time.UTC, from, until, 1)
		if err != nil {
			return
		}
		starts := schedule.Starts()
		if len(starts) == 0 {
			t.Fatalf("%q has no start times", expression)
		}
		if starts[0] < from.Unix() || starts[len(starts)-1] > until.Unix() {
			t.Errorf("%q runs from %d to %d, outside the job's life", expression, starts[0], starts[len(starts)-1])
		}
	})
}
