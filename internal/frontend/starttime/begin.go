package starttime

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// namedTimes are the times of day for which sbatch has words.
var namedTimes = map[string]string{"midnight": "00:00", "elevenses": "11:00", "noon": "12:00", "fika": "15:00", "teatime": "16:00"}

var units = map[string]time.Duration{"": time.Second, "second": time.Second, "minute": time.Minute, "hour": time.Hour, "d": day, "day": day, "week": 7 * day}

// The layouts of times without a zone, in upper case.
var (
	clockLayouts = []string{"15:04", "15:04:05", "3PM", "3:04PM", "3:04:05PM", "3 PM", "3:04 PM", "3:04:05 PM"}
	dateLayouts  = []string{
		"2006-01-02", "2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02 15:04:05",
		"010206", "01/02/06", "01.02.06", "01/02/06-15:04", "01/02/06-15:04:05",
	}
)

var delay = regexp.MustCompile(`^(\d{1,9}) ?([a-z]*)$`)

var errBegin = errors.New("it is not a time such as 22:00, tomorrow, now+2hours or 2030-01-31T08:00")

var errSince = errors.New("it is not a duration or a date such as 2h, 7d, yesterday or 2030-01-31")

// Begin parses a start time in the forms of sbatch's --begin, or in that of RFC 3339. A time of day means
// its next occurrence. The result may be in the past.
func Begin(text string, zone *time.Location, now time.Time) (time.Time, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	today := readingAt(now, zone).Truncate(day)
	switch text {
	case "now":
		return now, nil
	case "today":
		return instantOf(today, zone), nil
	case "tomorrow":
		return instantOf(today.Add(day), zone), nil
	}
	if rest, isDelay := strings.CutPrefix(strings.TrimPrefix(text, "now"), "+"); isDelay {
		d, err := parseDelay(rest)
		return now.Add(d), err
	}
	if clock, isNamed := namedTimes[text]; isNamed {
		text = clock
	}
	text = strings.ToUpper(text)
	if at, ok := parseDate(text, zone); ok {
		return at, nil
	}
	clock, ok := parseAny(clockLayouts, text)
	if !ok {
		return time.Time{}, errBegin
	}
	reading := today.Add(clock.Sub(clock.Truncate(day)))
	if instantOf(reading, zone).Before(now) {
		reading = reading.Add(day)
	}
	return instantOf(reading, zone), nil
}

// Since parses a time in the past: a duration before now, "today", "yesterday", or a date as for Begin.
func Since(text string, zone *time.Location, now time.Time) (time.Time, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	today := readingAt(now, zone).Truncate(day)
	switch text {
	case "today":
		return instantOf(today, zone), nil
	case "yesterday":
		return instantOf(today.Add(-day), zone), nil
	}
	if _, err := strconv.Atoi(text); err == nil { // it could be seconds, days or a year
		return time.Time{}, errSince
	}
	if d, err := parseDelay(text); err == nil {
		return now.Add(-d), nil
	}
	if at, ok := parseDate(strings.ToUpper(text), zone); ok {
		return at, nil
	}
	return time.Time{}, errSince
}

// parseDate parses a date in upper case, which may have a time of day and an offset.
func parseDate(text string, zone *time.Location) (time.Time, bool) {
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at, true
	}
	if reading, ok := parseAny(dateLayouts, text); ok {
		return instantOf(reading, zone), true
	}
	return time.Time{}, false
}

func parseAny(layouts []string, text string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// parseDelay parses a duration such as 1h30m, or a count with one of sbatch's units.
func parseDelay(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	m := delay.FindStringSubmatch(text)
	if m == nil {
		return 0, errBegin
	}
	unit, known := units[strings.TrimSuffix(m[2], "s")]
	if !known {
		return 0, errBegin
	}
	const longest = 100 * 365 * day // far beyond any job's life, and safe from overflow
	count, _ := strconv.Atoi(m[1])  // the pattern admits only numbers
	return min(time.Duration(count), longest/unit) * unit, nil
}
