package checkup

import (
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Level is how bad a finding is.
type Level string

const (
	OK   Level = "ok"
	Warn Level = "warn" // it works, and not as it should
	Bad  Level = "bad"  // something does not work
)

// Finding is what one check has found.
type Finding struct {
	Check string `json:"check"` // peers, port, clock, ...
	Level Level  `json:"level"`
	Text  string `json:"text"` // what was found
	Hint  string `json:"hint"` // what to do; "" when there is nothing to do
}

func ok(check, format string, args ...any) Finding {
	return Finding{Check: check, Level: OK, Text: fmt.Sprintf(format, args...)}
}

// trouble is a finding that is not ok. Its text is made by the caller.
func trouble(check string, level Level, text, hint string) Finding {
	return Finding{check, level, text, hint}
}

// who names a member by its name and the end of its ID.
func who(name string, id peer.ID) string {
	const last = 8
	short := id.String()
	short = short[max(0, len(short)-last):]
	if name == "" {
		return short
	}
	return name + " (" + short + ")"
}

// count is "1 member", "2 members".
func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// size is a number of bytes for people.
func size(n int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	v, i := float64(n), 0
	for v >= 1024 && i < len(units)-1 {
		v, i = v/1024, i+1
	}
	if i == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", v, units[i])
}

// span is a time of which only the size matters.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return count(int(d/day), "day")
	case d >= 2*time.Hour:
		return count(int(d/time.Hour), "hour")
	case d >= 2*time.Minute:
		return count(int(d/time.Minute), "minute")
	}
	return d.Round(time.Second).String()
}

// some joins at most max texts, and says how many more there are.
func some(texts []string, max int) string {
	if len(texts) <= max {
		return strings.Join(texts, ", ")
	}
	return strings.Join(texts[:max], ", ") + fmt.Sprintf(" and %d more", len(texts)-max)
}
