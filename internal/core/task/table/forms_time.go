package table

import (
	"bytes"
	"hash/crc32"
	"strings"
)

// maxZone is the length of the longest text after a time that counts as its zone.
const maxZone = len("-03:00[America/Argentina/ComodRivadavia]")

// hasShape reports whether text begins like shape, in which 0 stands for any digit.
func hasShape(text []byte, shape string) bool {
	if len(text) < len(shape) {
		return false
	}
	for i, c := range text[:len(shape)] {
		if shape[i] == '0' && c-'0' <= 9 {
			continue
		}
		if c != shape[i] {
			return false
		}
	}
	return true
}

// clock is the text of a time of day, in parts.
type clock struct {
	hour, minutes, fraction, zone []byte // minutes has the seconds too, and both it and fraction have their marks
}

// cutClock splits text such as 9:30 or 09:30:00.25+01:00. It returns false for any other.
func cutClock(text []byte) (c clock, ok bool) {
	n := countDigits(text)
	c.hour, text = text[:n], text[n:]
	switch {
	case hasShape(text, ":00:00"):
		c.minutes = text[:len(":00:00")]
	case hasShape(text, ":00"):
		c.minutes = text[:len(":00")]
	}
	text = text[len(c.minutes):]
	if len(c.minutes) > 0 && (hasShape(text, ".0") || hasShape(text, ",0")) {
		c.fraction = text[:1+countDigits(text[1:])]
	}
	c.zone = text[len(c.fraction):]
	isZone := len(c.zone) == 0 || len(c.zone) <= maxZone && strings.IndexByte("Zz+- ", c.zone[0]) >= 0
	hasHour := n == 1 || n == 2
	return c, hasHour && (isZone || c.isTwelveHour())
}

func (c *clock) isTwelveHour() bool {
	if len(c.zone) < len("am") {
		return false
	}
	half, _, _ := bytes.Cut(bytes.TrimPrefix(c.zone, []byte(" ")), []byte(" "))
	return bytes.EqualFold(half, []byte("am")) || bytes.EqualFold(half, []byte("pm"))
}

// seeMoment records the form of a date that begins with its year, of a time, or of both. It returns
// false for other text.
func (f *forms) seeMoment(text []byte) bool {
	if !hasShape(text, "0000-00-00") && !hasShape(text, "0000/00/00") {
		return f.seeTimeOfDay(text)
	}
	if len(text) == len(DateLayout) {
		f.seeDate(text)
		f.either(zoneOffset, false)
		f.style(midnight, 0)
		return true
	}
	separator := text[len(DateLayout)]
	c, ok := cutClock(text[len(DateLayout)+1:])
	isHourAndName := len(c.minutes) == 0 && bytes.ContainsAny(c.zone, " -")
	if !ok || isHourAndName || strings.IndexByte("Tt _", separator) < 0 {
		return false
	}
	f.seeDate(text)
	f.style(beforeClock, int(separator))
	f.seeClock(&c)
	return true
}

func (f *forms) seeDate(text []byte) {
	f.style(dateMark, int(text[4]))
	f.either(yearFirst, true)
	f.width(dateDigits, 2, text[5] == '0' || text[8] == '0')
}

func (f *forms) seeTimeOfDay(text []byte) bool {
	c, ok := cutClock(text)
	mayBeRange := len(c.minutes) == len(":00") && len(c.zone) > 1 && !c.isTwelveHour() // such as 09:00-10:00
	if !ok || len(c.minutes) == 0 || mayBeRange {
		return false
	}
	f.seeClock(&c)
	return true
}

func (f *forms) seeClock(c *clock) {
	f.style(hourDigits, len(c.hour))
	precision := 1 + len(c.minutes) + len(c.fraction)
	switch {
	case len(c.zone) == 0:
		f.style(zoneText, 0)
		f.either(zoneOffset, false)
	case string(c.zone) == "Z", string(c.zone) == "z":
		f.style(zoneText, int(c.zone[0]))
		f.either(zoneOffset, false)
		f.style(beforeZulu, precision)
	default:
		f.style(zoneText, int(crc32.ChecksumIEEE(c.zone)>>1))
		f.either(zoneOffset, !allZero(c.zone))
		if c.isTwelveHour() {
			f.flag(localFormat)
		}
	}
	if len(c.fraction) > 0 {
		f.style(fractionMark, int(c.fraction[0]))
	}
	switch {
	case !allZero(c.fraction):
		f.width(partialSecond, precision, c.fraction[len(c.fraction)-1] == '0')
	case !allZero(c.minutes) || !allZero(c.hour):
		f.width(wholeSecond, precision, len(c.fraction) > 0 || bytes.HasSuffix(c.minutes, []byte(":00")))
	default:
		f.style(midnight, precision)
	}
}

// allZero reports whether text has no digit other than 0.
func allZero(text []byte) bool {
	for _, c := range text {
		if '1' <= c && c <= '9' {
			return false
		}
	}
	return true
}

// seeLocalDate records the form of a date such as 31/12/2024 or 2024-1-5, if text begins with one.
func (f *forms) seeLocalDate(text []byte) {
	first := countDigits(text)
	if first == len(text) || strings.IndexByte("-/.", text[first]) < 0 {
		return
	}
	mark := text[first : first+1]
	month, rest, _ := bytes.Cut(text[first+1:], mark)
	day, year := text[:first], rest[:countDigits(rest)]
	if len(rest) > len(year) && rest[len(year)] != ' ' && rest[len(year)] != 'T' {
		return
	}
	if len(day) == len("2024") {
		day, year = year, day
	}
	isShort := func(part []byte) bool { return (len(part) == 1 || len(part) == 2) && countDigits(part) == len(part) }
	if len(year) != len("2024") || !isShort(day) || !isShort(month) {
		return
	}
	f.style(dateMark, int(mark[0]))
	f.either(yearFirst, first == len("2024"))
	f.width(dateDigits, len(day), day[0] == '0')
	f.width(dateDigits, len(month), month[0] == '0')
}
