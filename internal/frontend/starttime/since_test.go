package starttime

import (
	"testing"
	"time"
)

func TestSince(t *testing.T) {
	zone := time.FixedZone("east", 2*3600)
	now := time.Date(2030, 1, 31, 1, 0, 0, 0, zone)
	for text, want := range map[string]string{
		"90m": "01-30 23:30", "7d": "01-24 01:00", "2 weeks": "01-17 01:00", "today": "01-31 00:00", "yesterday": "01-30 00:00",
		"2030-01-02": "01-02 00:00", "2030-01-02T08:00": "01-02 08:00", "2030-01-02T08:00:00Z": "01-02 10:00",
		"": "", "7": "", "-1h": "", "08:00": "", "2030-13-01": "",
	} {
		got := ""
		if at, err := Since(text, zone, now); err == nil {
			got = at.In(zone).Format("01-02 15:04")
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
