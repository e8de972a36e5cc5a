// Package quantity parses and formats sizes, durations and counts, such as 64MiB, 1h30m and "3 tasks".
//
// Its functions are safe for concurrent use.
package quantity

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ErrBytes is returned for an invalid size.
var ErrBytes = errors.New("a size must be at least 1 byte, such as 4096, 64MiB, 1.5G or 10MB")

// Bytes parses a size such as 4096, 64MiB or 1.5G. Units are binary (K, KiB) unless they end in a
// plain B (KB). It returns ErrBytes for invalid input.
func Bytes(text string) (int64, error) {
	digits := strings.TrimRight(strings.ToLower(text), "kmgtib")
	number, err := strconv.ParseFloat(digits, 64)
	unit, known := byteUnit(strings.ToLower(text)[len(digits):])
	isDecimal := err == nil && !strings.ContainsAny(digits, "ex_pn+") // ParseFloat accepts more forms
	size := number * unit
	inRange := size >= 1 && size < math.MaxInt64
	if !isDecimal || !known || !inRange {
		return 0, ErrBytes
	}
	if unit == 1 { // a float64 cannot represent every large integer
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return 0, ErrBytes
		}
		return n, nil
	}
	return int64(size), nil
}

func byteUnit(name string) (float64, bool) {
	if name == "" || name == "b" {
		return 1, true
	}
	power := strings.IndexByte("kmgt", name[0]) + 1
	if power == 0 {
		return 0, false
	}
	switch name[1:] {
	case "", "i", "ib":
		return math.Pow(1024, float64(power)), true
	case "b":
		return math.Pow(1000, float64(power)), true
	}
	return 0, false
}

// ErrPeriod is returned for an invalid duration.
var ErrPeriod = errors.New("a duration needs a unit of ms, s, m, h, d (24 h) or w (7 d), such as 90s, 1h30m, 2d or 1w")

// longUnits matches the weeks and days that Go's durations lack.
var longUnits = regexp.MustCompile(`^(?:([0-9]+)w)?(?:([0-9]+)d)?`)

// maxLong bounds the weeks and the days, so that their sum fits in a time.Duration.
const maxLong = 10_000

// Period parses a Go duration that may start with weeks and days, such as 90m, 2d or 1w2d12h. It
// returns ErrPeriod for invalid input.
func Period(text string) (time.Duration, error) {
	parts := longUnits.FindStringSubmatch(text)
	rest := text[len(parts[0]):]
	var d time.Duration
	if rest != "" || parts[0] == "" {
		var err error
		if d, err = time.ParseDuration(rest); err != nil {
			return 0, ErrPeriod
		}
		signed := d < 0 || rest[0] == '+'
		if signed && parts[0] != "" { // no sign may follow weeks or days
			return 0, ErrPeriod
		}
	}
	for i, unit := range []time.Duration{7 * 24 * time.Hour, 24 * time.Hour} {
		if parts[i+1] == "" {
			continue
		}
		n, err := strconv.Atoi(parts[i+1])
		if err != nil || n > maxLong || d > math.MaxInt64-time.Duration(n)*unit {
			return 0, ErrPeriod
		}
		d += time.Duration(n) * unit
	}
	return d, nil
}
