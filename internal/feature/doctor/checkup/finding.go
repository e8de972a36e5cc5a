package checkup

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

// Level is the severity of a finding. See [api.Level].
type Level = api.Level

// The levels of findings.
const OK, Warn, Bad = api.LevelOK, api.LevelWarn, api.LevelBad

// Finding is one result of a check. See [api.Finding].
type Finding = api.Finding

func ok(check, format string, args ...any) Finding {
	return Finding{Check: check, Level: OK, Text: fmt.Sprintf(format, args...)}
}

// problem returns a finding that is not OK.
func problem(check string, level Level, text, hint string) Finding {
	return Finding{Check: check, Level: level, Text: text, Hint: hint}
}

// memberLabel identifies a member by its name and the end of its ID.
func memberLabel(name string, id peer.ID) string {
	const last = 8
	short := id.String()
	short = short[max(0, len(short)-last):]
	if name == "" {
		return short
	}
	return name + " (" + short + ")"
}

// count formats a number with a singular or plural noun.
func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// formatDuration formats a duration in its largest useful unit.
func formatDuration(d time.Duration) string {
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

// firstFew joins up to maxNamed texts and counts the others.
func firstFew(texts []string) string { return quantity.JoinUpTo(texts, ", ", maxNamed) }
