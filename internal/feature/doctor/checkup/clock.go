package checkup

import (
	"fmt"
	"time"
)

const (
	// warnSkew exceeds the error of any clock that is synchronized over the network.
	warnSkew = 5 * time.Second
	// badSkew is the offset at which a node starts to use the other members' time.
	badSkew = 30 * time.Second
	// skewPrecision is the precision of reported offsets, roughly one round trip.
	skewPrecision     = 10 * time.Millisecond
	compareClocksHint = "compare the clocks of both machines (date -u), and correct the one that is wrong"
	setClockHint      = "set this machine's clock and enable time synchronization (on most Linux systems: timedatectl set-ntp true)"
)

// clock compares the local clock with the median of the members' clocks. Ahead holds their offsets,
// sorted.
func clock(now time.Time, ahead []time.Duration) []Finding {
	if len(ahead) == 0 {
		return []Finding{ok("clock", "%s; no other member is available for comparison", now.UTC().Format(time.RFC3339))}
	}
	off := median(ahead)
	if off.Abs() < warnSkew {
		near := 0
		for _, a := range ahead {
			if (a - off).Abs() < warnSkew {
				near++
			}
		}
		text := fmt.Sprintf("within %s of %s", max(off.Abs().Round(skewPrecision), skewPrecision), count(near, "member"))
		if far := len(ahead) - near; far > 0 {
			text += fmt.Sprintf("; the clock differs on %s (run meshnode doctor there)", count(far, "other member"))
		}
		return []Finding{ok("clock", "%s", text)}
	}
	level, way := Warn, "behind"
	if off.Abs() >= badSkew {
		level = Bad
	}
	if off < 0 {
		way = "ahead of"
	}
	text := fmt.Sprintf("this machine's clock is %s %s that of most members", off.Abs().Round(time.Second), way)
	if len(ahead) == 1 {
		return []Finding{problem("clock", level,
			fmt.Sprintf("this machine's clock is %s %s that of the only other member: one of the two is wrong", off.Abs().Round(time.Second), way),
			"check which clock is right; if this one is wrong, "+setClockHint)}
	}
	return []Finding{problem("clock", level, text, setClockHint)}
}

// Future describes the paths, keys, pins and locks on this node that are dated in the future.
type Future struct {
	Names int
	Ahead time.Duration // of the latest
}

func future(f Future) []Finding {
	if f.Names == 0 {
		return nil
	}
	text := fmt.Sprintf("%s of files, keys, pins or locks dated up to %s in the future: a clock is or was wrong",
		count(f.Names, "record"), formatDuration(f.Ahead))
	return []Finding{problem("clock", Warn, text, "check the clocks of all members; the data stays readable and writable, "+
		"but until that time such a key wins over a write made offline")}
}

// median returns the median of a sorted list. Of two middle values it picks the one closer to zero.
func median(sorted []time.Duration) time.Duration {
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	if low.Abs() <= high.Abs() {
		return low
	}
	return high
}
