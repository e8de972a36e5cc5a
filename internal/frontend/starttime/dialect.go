package starttime

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/robfig/cron/v3"
)

// cronFields describes the fields of a crontab line, in order.
var cronFields = []struct {
	unit   string
	values int
}{{"minutes", 60}, {"hours", 24}, {"days", 31}, {"months", 12}, {"weekdays", 7}}

// weekdays has the names by number. Sunday is both 0 and 7.
var weekdays = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}

const lastSunday = 7

var everyDays = regexp.MustCompile(`^@every (\d{1,5})d(\d.*)?$`)

// quartzTerm matches the terms of Quartz, such as sun#1, L, L-2, 5L and 15W, but not the names jul and wed.
var quartzTerm = regexp.MustCompile(`(?i)#|^(\d*|sun|mon|tue|wed|thu|fri|sat)(l|w|lw)(-\d+)?$`)

// forParser rewrites the forms that the parser lacks, and refuses the steps that it would ignore. It leaves
// all other mistakes to the parser.
func forParser(expression string) (string, error) {
	if m := everyDays.FindStringSubmatch(expression); m != nil {
		days, _ := strconv.Atoi(m[1]) // the pattern admits only numbers
		return fmt.Sprintf("@every %dh%s", 24*days, m[2]), nil
	}
	fields := strings.Fields(expression)
	if len(fields) != len(cronFields) {
		return expression, nil
	}
	for i, field := range cronFields {
		for term := range strings.SplitSeq(fields[i], ",") {
			switch _, step := cutStep(term); {
			case quartzTerm.MatchString(term):
				return "", fmt.Errorf("%s: #, L and W are not supported; '0 9 1-7 * */7' is the first Sunday of a month; "+
					"for other days, use a range such as '0 9 28-31 * *', and let the script check the date", term)
			case step < 1:
				return "", fmt.Errorf("the step of %s must be a positive number", term)
			case step > field.values:
				return "", fmt.Errorf("the step of %s exceeds the %d %s of its field, which then starts over; "+
					"for a fixed interval, use @every, such as '@every 90m' or '@every 45d'", term, field.values, field.unit)
			}
		}
	}
	last := len(fields) - 1
	terms := strings.Split(fields[last], ",")
	for i, term := range terms {
		terms[i] = withSundayAsZero(term)
	}
	fields[last] = strings.Join(terms, ",")
	return strings.Join(fields, " "), nil
}

// isWildcard reports whether a field counts as unrestricted. Vixie cron looks only at its first character, so
// */2 does, and 1-31 does not. The parser also accepts ? for *.
func isWildcard(field string) bool { return field[0] == '*' || field[0] == '?' }

// EitherDaySuffices reports whether an expression restricts both the day and the weekday.
func EitherDaySuffices(expression string) bool {
	fields := strings.Fields(expression)
	return len(fields) == len(cronFields) && !isWildcard(fields[2]) && !isWildcard(fields[4])
}

// combineDays makes the rule of an expression require both its day and its weekday if one of them is a wildcard,
// and otherwise either. The parser has its own idea of a wildcard, which it marks with a field's top bit.
func combineDays(rule cron.Schedule, expression string) {
	const wildcard = 1 << 63
	spec, hasFields := rule.(*cron.SpecSchedule)
	fields := strings.Fields(expression)
	if !hasFields || len(fields) != len(cronFields) {
		return
	}
	spec.Dom &^= wildcard
	spec.Dow &^= wildcard
	if !EitherDaySuffices(expression) {
		spec.Dom |= wildcard
	}
}

// hasFixedTime reports whether neither the minute nor the hour is a wildcard. Only then does Vixie cron make up
// for daylight saving.
func hasFixedTime(expression string) bool {
	fields := strings.Fields(expression)
	if len(fields) != len(cronFields) {
		return expression != "@hourly"
	}
	return !isWildcard(fields[0]) && !isWildcard(fields[1])
}

// cutStep splits a term such as 1-5/2. A missing step is 1, and a malformed one is 0.
func cutStep(term string) (span string, step int) {
	span, text, found := strings.Cut(term, "/")
	if !found {
		return span, 1
	}
	step, _ = strconv.Atoi(text)
	return span, step
}

// withSundayAsZero turns a term of the weekday field that ends on Sunday into a list of the days from 0 to 6.
// Its step must be positive.
func withSundayAsZero(term string) string {
	span, step := cutStep(term)
	from, to, isRange := strings.Cut(span, "-")
	if !isRange {
		to = from
	}
	first, last := weekdayNumber(from), weekdayNumber(to)
	if first > 0 && last == 0 {
		last = lastSunday
	}
	if first < 0 || first > last || last != lastSunday {
		return term
	}
	var days []string
	for n := first; n <= last; n += step {
		days = append(days, strconv.Itoa(n%lastSunday))
	}
	return strings.Join(days, ",")
}

// weekdayNumber returns the value of a number or a weekday's name, or -1.
func weekdayNumber(text string) int {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return slices.Index(weekdays, strings.ToLower(text))
}
