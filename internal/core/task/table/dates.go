package table

import (
	"bytes"
	"regexp"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
)

// Layouts of dates and times in rows. They sort bytewise in the years 0 to 9999.
const (
	DateLayout      = time.DateOnly
	TimeLayout      = "15:04:05.999999999"
	TimestampLayout = DateLayout + " " + TimeLayout
)

// farDate matches a date outside those years. The common end date 9999-12-31 23:59 becomes one when
// it is converted to UTC.
var farDate = regexp.MustCompile(`^(-\d{4,}|\d{5,})-\d\d-\d\d( |$)`)

// isDate reports whether text begins with a date such as 2024-12-31.
func isDate(text []byte) bool {
	if len(text) < len(DateLayout) {
		return false
	}
	date := text[:len(DateLayout)]
	hasDashes := date[4] == '-' && date[7] == '-'
	return hasDashes && len(bytes.TrimLeft(date, "0123456789-")) == 0
}

// cutZone splits text for which isDate holds before its time zone, if it has one.
func cutZone(text []byte) (local, zone []byte) {
	if i := bytes.IndexAny(text[len(DateLayout):], "+-ZU"); i >= 0 {
		return bytes.TrimRight(text[:len(DateLayout)+i], " "), text[len(DateLayout)+i:]
	}
	return text, nil
}

// zoneLayouts holds the layout of a time zone for each length.
var zoneLayouts = map[int]string{1: "Z07", 3: "Z07", 5: "Z0700", 6: "Z07:00"}

// parseInstant parses a date or timestamp in the common forms of ISO 8601. Without a zone, it is in
// UTC.
func parseInstant(text []byte) (time.Time, bool) {
	if !isDate(text) {
		return time.Time{}, false
	}
	local, zone := cutZone(text)
	layout := TimestampLayout
	if n := len(local); n == len("2006-01-02 3:04") {
		layout = layout[:n+1]
	} else if n <= len("2006-01-02 15:04") {
		layout = layout[:n]
	}
	if len(local) > len(DateLayout) && local[len(DateLayout)] == 'T' {
		layout = DateLayout + "T" + layout[len(DateLayout)+1:]
	}
	if string(zone) == "UTC" {
		zone = nil
	}
	at, err := time.Parse(layout+zoneLayouts[len(zone)], string(local)+string(zone))
	return at, err == nil
}

// appendDateKey appends the key of a value of a date or timestamp column, in any year.
func appendDateKey(dst, text []byte) []byte {
	end := bytes.IndexByte(bytes.TrimPrefix(text, []byte("-")), '-')
	if end > 0 && text[0] == '-' {
		end++
	}
	key, ok := decimal.AppendKey(dst, text[:max(0, end)])
	if !ok { // a filter has changed the line
		return appendValueKey(dst, text, true)
	}
	return sortkey.AppendText(key, text[end:])
}

// Dated reports whether values of the type begin with a year.
func (t Type) Dated() bool { return t == Date || t == Timestamp }
