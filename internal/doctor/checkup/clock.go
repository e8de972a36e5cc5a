package checkup

import (
	"fmt"
	"time"
)

const (
	// warnSkew is more than any clock is off that sets itself by the network.
	warnSkew = 5 * time.Second
	// badSkew is from where on a node goes by the others' clocks.
	badSkew = 30 * time.Second
	// shown is how exactly a good clock is told of: answers take about as long.
	shown = 10 * time.Millisecond
	setIt = "set this machine's clock, and let it set itself (on most Linux systems: timedatectl set-ntp true)"
)

// clock compares this machine's clock with the median of members', by how much
// they are ahead, sorted.
func clock(now time.Time, ahead []time.Duration) []Finding {
	if len(ahead) == 0 {
		return []Finding{ok("clock", "%s; no member answers with whose clock it could be compared", now.UTC().Format(time.RFC3339))}
	}
	off := median(ahead)
	if off.Abs() < warnSkew {
		near := 0
		for _, a := range ahead {
			if (a - off).Abs() < warnSkew {
				near++
			}
		}
		text := fmt.Sprintf("within %s of %s", max(off.Abs().Round(shown), shown), count(near, "member"))
		if far := len(ahead) - near; far > 0 {
			text += fmt.Sprintf("; the time of %s is another one: see there with meshnode doctor", count(far, "other"))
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
		return []Finding{trouble("clock", level, fmt.Sprintf("this machine's clock is %s %s that of the one other member: one of the two is wrong", off.Abs().Round(time.Second), way),
			"see which of the two is right; "+setIt)}
	}
	return []Finding{trouble("clock", level, text, setIt)}
}

// median is the one in the middle of a sorted list, of two the nearer to zero.
func median(sorted []time.Duration) time.Duration {
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	if low.Abs() <= high.Abs() {
		return low
	}
	return high
}
