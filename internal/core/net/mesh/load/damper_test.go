package load

import (
	"testing"
	"time"
)

func TestDamper(t *testing.T) {
	idle, busy := Load{FreeMemory: 8}, Load{Running: 1, Queued: 1}
	long := interval(100, typicalReport)
	began := time.Unix(1_000_000, 0)
	var d damper
	for _, step := range []struct {
		name             string
		members          int
		at               time.Duration
		load, last, want Load
	}{
		{"a small region", promptMembers, 0, busy, idle, busy},
		{"a brief task", 100, 0, busy, idle, idle},
		{"its end", 100, long / 2, idle, idle, idle},
		{"another task", 100, long, busy, idle, idle},
		{"a brief gap", 100, long * 3 / 2, idle, idle, idle},
		{"more work", 100, long*3/2 + time.Second, busy, idle, idle},
		{"which lasts", 100, 2 * long, busy, idle, busy},
		{"and ends", 100, 2 * long, idle, busy, idle},
		{"a small result", 100, 2 * long, Load{Blocks: 2, Bytes: 100}, Load{}, Load{}},
		{"a large file", 100, 2 * long, Load{Bytes: notableBytes}, Load{}, Load{Bytes: notableBytes}},
		{"a filling disk", 100, 2 * long, Load{FreeDisk: 1}, Load{FreeDisk: 9}, Load{FreeDisk: 1}},
	} {
		now := began.Add(step.at)
		got, until := d.filter(step.load, step.last, step.members, now)
		hidesWork := got.Running != step.load.Running
		if !got.Equal(step.want) || until.After(now) != hidesWork {
			t.Errorf("%s: got %+v for %v, want %+v", step.name, got, until.Sub(now), step.want)
		}
	}
}
