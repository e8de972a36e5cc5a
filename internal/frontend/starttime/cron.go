// Package starttime turns the times that users write, for --cron and --begin, into instants. Only the
// submitting command uses it, so nodes need no time zones and cannot disagree about them.
//
// All functions are safe for concurrent use.
package starttime

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
	_ "time/tzdata" // for machines without a database of zones

	"github.com/robfig/cron/v3"

	"github.com/meshnode/meshnode/protocol"
)

// Zone returns the time zone of a name such as Europe/Berlin, or for "" that of this machine.
func Zone(name string) (*time.Location, error) {
	if name == "" {
		return localZone(), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("the time zone %q is unknown; use a name such as UTC or Europe/Berlin", name)
	}
	return zone, nil
}

// localZone returns this machine's zone, under its proper name if that can be found.
func localZone() *time.Location {
	if time.Local.String() != "Local" { // $TZ names it
		return time.Local
	}
	link, _ := os.Readlink("/etc/localtime") // it may be a copy
	if _, name, found := strings.Cut(link, "zoneinfo/"); found {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone
		}
	}
	return time.Local
}

// Cron returns the schedule of an expression, with its first protocol.MaxTasks times in [from, until]. The
// expression has the five fields of a crontab, or is @daily, @every 90s or the like.
func Cron(expression string, zone *time.Location, from, until time.Time, keep int) (protocol.Schedule, error) {
	expression = strings.Join(strings.Fields(expression), " ")
	if strings.HasPrefix(expression, "TZ=") || strings.HasPrefix(expression, "CRON_TZ=") {
		return protocol.Schedule{}, errors.New("name the time zone with --timezone")
	}
	standard, err := forParser(expression)
	if err != nil {
		return protocol.Schedule{}, err
	}
	rule, err := cron.ParseStandard(standard)
	if err != nil {
		return protocol.Schedule{}, fmt.Errorf("%w; write MINUTE HOUR DAY MONTH WEEKDAY in quotes, such as '30 2 * * mon-fri', or @daily", err)
	}
	var starts []int64
	if every, isInterval := rule.(cron.ConstantDelaySchedule); isInterval {
		if d, _ := time.ParseDuration(strings.TrimPrefix(standard, "@every ")); d != every.Delay { // the parser rounds it
			return protocol.Schedule{}, errors.New("the interval of @every must be a positive number of whole seconds")
		}
		starts = intervals(every.Delay, from, until)
	} else {
		combineDays(rule, expression)
		if hasFixedTime(expression) {
			starts = wallTimes(rule, zone, from, until)
		} else {
			starts = shownTimes(rule, zone, from, until)
		}
		expression += " in " + zoneName(zone, from)
	}
	switch {
	case len(starts) == 0:
		return protocol.Schedule{}, fmt.Errorf("it names no time before the job expires, on %s", until.In(zone).Format(time.DateOnly))
	case len(expression) > protocol.MaxName:
		expression = protocol.Cut(expression, protocol.MaxName)
	}
	return protocol.NewSchedule(expression, starts, keep), nil
}

func zoneName(zone *time.Location, at time.Time) string {
	if zone.String() == "Local" {
		return at.In(zone).Format("MST")
	}
	return zone.String()
}

// intervals returns from and the times that follow it at a constant distance.
func intervals(step time.Duration, from, until time.Time) (starts []int64) {
	for t := from; !t.After(until) && len(starts) < protocol.MaxTasks; t = t.Add(step) {
		starts = append(starts, t.Unix())
	}
	return starts
}

// wallTimes applies a rule to the readings of a wall clock, so that it yields each of them exactly once
// whatever daylight saving does. Readings that fall on the same instant are one run.
func wallTimes(rule cron.Schedule, zone *time.Location, from, until time.Time) (starts []int64) {
	const longestShift = 24 * time.Hour // a skipped reading may precede that of from
	earliest := from.Unix()
	wall := rule.Next(readingAt(from, zone).Add(-longestShift))
	for ; !wall.IsZero() && len(starts) < protocol.MaxTasks; wall = rule.Next(wall) {
		at := instantOf(wall, zone)
		if at.After(until) {
			break
		}
		if at.Unix() >= earliest {
			starts = append(starts, at.Unix())
			earliest = at.Unix() + 1
		}
	}
	return starts
}

// shownTimes returns the instants at which a zone's clocks show a reading of a rule. Daylight saving may skip a
// reading or repeat it.
func shownTimes(rule cron.Schedule, zone *time.Location, from, until time.Time) (starts []int64) {
	for at := from.Truncate(time.Second); !at.After(until) && len(starts) < protocol.MaxTasks; {
		reading := readingAt(at, zone)
		wall := rule.Next(reading.Add(-time.Second))
		if wall.IsZero() {
			break
		}
		next := at.Add(wall.Sub(reading))
		_, shift := at.In(zone).ZoneBounds()
		if !shift.After(at) { // the library knows of no further shift; see instantOf
			shift = at.Add(day)
		}
		if !next.Before(shift) {
			at = shift
			continue
		}
		if !next.After(until) {
			starts = append(starts, next.Unix())
		}
		at = next.Add(time.Second)
	}
	return starts
}

// readingAt returns what a zone's clocks show at an instant, as a time in UTC.
func readingAt(at time.Time, zone *time.Location) time.Time {
	_, offset := at.In(zone).Zone()
	return at.UTC().Add(time.Duration(offset) * time.Second)
}

// instantOf returns the first instant at which a zone's clocks have reached a reading. For one that
// they skip, that is when they jump.
func instantOf(reading time.Time, zone *time.Location) time.Time {
	const largestOffset = 15 * time.Hour
	for at := reading.Add(-largestOffset).In(zone); ; {
		_, offset := at.Zone()
		candidate := reading.Add(-time.Duration(offset) * time.Second)
		if candidate.Before(at) {
			return at
		}
		_, end := at.ZoneBounds()
		// Beyond its table of transitions, the library can report a bound that has passed already.
		if !end.After(at) || candidate.Before(end) {
			return candidate
		}
		at = end
	}
}
