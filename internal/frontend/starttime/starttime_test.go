package starttime

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func zone(t *testing.T, name string) *time.Location {
	t.Helper()
	z, err := Zone(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func TestDaylightSaving(t *testing.T) {
	for _, c := range []struct{ zone, expression, from, want string }{
		{"Europe/Berlin", "30 2 * * *", "2027-03-27", "03-27T01:30 03-28T01:00 03-29T00:30"},
		{"Europe/Berlin", "30 2 * * *", "2027-10-30", "10-30T00:30 10-31T00:30 11-01T01:30"},
		{"America/New_York", "30 1 * * *", "2027-11-06", "11-06T05:30 11-07T05:30 11-08T06:30"},
		{"America/New_York", "0,30 2,3 14 3 *", "2027-03-13", "03-14T07:00 03-14T07:30"},
		{"America/Santiago", "@daily", "2027-09-04", "09-04T04:00 09-05T04:00 09-06T03:00"},
		{"Australia/Lord_Howe", "15 2 * * *", "2027-10-01", "10-01T15:45 10-02T15:30 10-03T15:15"},
		{"Europe/Berlin", "*/30 2 31 10 *", "2027-10-30", "10-31T00:00 10-31T00:30 10-31T01:00 10-31T01:30"},
		{"Europe/Berlin", "*/30 2 * * *", "2027-03-27", "03-27T01:00 03-27T01:30 03-29T00:00 03-29T00:30"},
		{"Europe/Berlin", "@every 25h", "2027-03-27", "03-27T00:00 03-28T01:00 03-29T02:00"},
	} {
		from, _ := time.Parse(time.DateOnly, c.from)
		s, err := Cron(c.expression, zone(t, c.zone), from, from.Add(3*day-time.Second), 1)
		var got []string
		for _, start := range s.Starts() {
			got = append(got, time.Unix(start, 0).UTC().Format("01-02T15:04"))
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s in %s: got %v and %v, want %s", c.expression, c.zone, got, err, c.want)
		}
	}
}

func TestWildcardsKeepTheirPaceAllYear(t *testing.T) {
	from := time.Date(2040, 6, 1, 0, 0, 0, 0, time.UTC)
	until := from.Add(359 * day)
	for _, name := range []string{"UTC", "Europe/Berlin", "America/Santiago"} {
		for expression, step := range map[string]time.Duration{"@hourly": time.Hour, "*/20 * * * *": 20 * time.Minute} {
			s, err := Cron(expression, zone(t, name), from, until, 1)
			if want := intervals(step, from, until); err != nil || !slices.Equal(s.Starts(), want) {
				t.Errorf("%s in %s: got %d runs and %v, want %d at equal distances", expression, name, len(s.Starts()), err, len(want))
			}
		}
	}
}

func TestTheLongestScheduleIsSmall(t *testing.T) {
	from := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, expression := range []string{"* * * * *", "0-7,11,13,17-40/3,59 * * * *", "@every 1s"} {
		s, err := Cron(expression, zone(t, "Europe/Berlin"), from, from.Add(359*day), 1)
		starts := s.Starts()
		if err != nil || len(starts) != protocol.MaxTasks || !slices.IsSorted(starts) || len(s.Gaps) > 1024 {
			t.Errorf("%s: got %d runs in %d bytes, and %v", expression, len(starts), len(s.Gaps), err)
		}
	}
}

func TestBadExpressions(t *testing.T) {
	now := time.Now()
	for expression, want := range map[string]string{
		"": "MINUTE HOUR", "* * * *": "5 fields", "61 * * * *": "above maximum", "0 0 30 2 *": "names no time",
		"TZ=UTC": "--timezone", "@every 1500ms": "whole seconds", "@every -1h": "positive", "@reboot": "@daily",
		"*/90 * * * *": "@every 90m", "0 1,2-9/25 * * *": "24 hours", "0 0 */45 * *": "31 days", "0 0 1 */13 *": "12 months",
		"0 0 * * 1-7/8": "7 weekdays", "0 0 * * 8": "above maximum", "0 0 * * 5-7/0": "positive", "0 0 * * 8-7": "maximum",
		"0 0 * * fri-mon": "beyond end", "@every 0d": "positive",
	} {
		if _, err := Cron(expression, time.UTC, now, now.Add(359*day), 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", expression, err, want)
		}
	}
}

func TestEquivalentExpressions(t *testing.T) {
	from := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for expression, same := range map[string]string{
		"0 0 * * 7": "0 0 * * 0", "0 0 * * 5-7": "0 0 * * 0,5,6", "0 0 * * Fri-SUN": "0 0 * * 0,5,6", "0 0 * * 2,6-0": "0 0 * * 0,2,6",
		"0 0 * * 1-7/2": "0 0 * * 0,1,3,5", "0 0 * * 2-7/2": "0 0 * * 2,4,6", "0 0 * * sun-sun": "0 0 * * 0", "0 0 13 * 0-7": "@daily",
		"0 9 1-7 * */7": "0 9 3 * *", "0 9 */2 * mon": "0 9 11,25 * *", "0 9 1-31/10 * mon": "0 9 1,4,11,18,21,25,31 * *",
		"0 9 */10 * */2": "0 9 21,31 * *", "0 0 *,5 * mon": "0 0 * * 1", "0 0 5,* * mon": "@daily", "0 0 ? JAN-mar mon": "0 0 * * 1",
		"7 7 7 * *": "07 07 07 * *", "*/60 */24 * * *": "@daily", "@every 1d": "@every 24h", "@every 2d12h": "@every 60h",
	} {
		got, err := Cron(expression, time.UTC, from, from.Add(30*day), 1)
		want, _ := Cron(same, time.UTC, from, from.Add(30*day), 1)
		if err != nil || !slices.Equal(got.Starts(), want.Starts()) {
			t.Errorf("%q: got %v and %v, want the times of %q", expression, got.Starts(), err, same)
		}
	}
}

func TestBegin(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	now := time.Date(2027, 3, 27, 14, 0, 0, 0, berlin)
	for text, want := range map[string]string{
		"now": "03-27 14:00", "now+60": "03-27 14:01", "now+2hours": "03-27 16:00", "+1h30m": "03-27 15:30", "now+1day": "03-28 15:00",
		"16:00": "03-27 16:00", "9:30": "03-28 09:30", "4 pm": "03-27 16:00", "teatime": "03-27 16:00", "noon": "03-28 12:00",
		"02:30": "03-28 03:00", "tomorrow": "03-28 00:00", "2027-05-01T08:00": "05-01 08:00", "05/01/27": "05-01 00:00",
		"2027-05-01T08:00:00Z": "05-01 10:00", "soon": "", "now+": "", "now+3fortnights": "", "25:00": "", "now+-1h": "",
	} {
		at, err := Begin(text, berlin, now)
		if got := at.In(berlin).Format("01-02 15:04"); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%s: got %s and %v, want %q", text, got, err, want)
		}
	}
}

func TestCronRefusesQuartzTerms(t *testing.T) {
	from := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for days, want := range map[string]bool{
		"* * sun#1": true, "L * *": true, "L-2 * *": true, "1,15W * *": true, "LW * *": true, "* * 5L": true, "* * friL": true,
		"* JUL WED": false, "* jul-9 wed-5": false, "1-7 * */7": false,
	} {
		_, err := Cron("0 9 "+days, time.UTC, from, from.AddDate(1, 0, 0), 1)
		if (err != nil) != want || want && !strings.Contains(err.Error(), "#, L and W") {
			t.Errorf("%s: got %v", days, err)
		}
	}
}
