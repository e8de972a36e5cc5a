// Package flagvalue provides pflag values for sizes, durations, choices and task requirements, and
// rewords the errors of flag parsing.
//
// The values are not safe for concurrent use.
package flagvalue

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// value is a flag value that sets a variable.
type value[T comparable] struct {
	to     *T
	kind   string // names the value in help texts
	parse  func(string) (T, error)
	format func(T) string // not called for the zero value; may be nil if the usage text states the default
}

func (v *value[T]) Set(text string) error {
	parsed, err := v.parse(text)
	if err == nil {
		*v.to = parsed
	}
	return err
}

func (v *value[T]) Type() string { return v.kind }

func (v *value[T]) String() string {
	var zero T
	if *v.to == zero || v.format == nil {
		return ""
	}
	return v.format(*v.to)
}

// Size accepts a size such as 4096, 64MiB or 1.5G. Units are binary (K, KiB) unless they end in a plain
// B (KB).
func Size(p *int64) pflag.Value {
	return &value[int64]{p, "bytes", quantity.Bytes, quantity.ExactBytes}
}

// Duration accepts a Go duration that may start with weeks and days, such as 90m, 2d or 1w2d12h.
func Duration(p *time.Duration) pflag.Value {
	return &value[time.Duration]{p, "duration", quantity.Period, time.Duration.String}
}

// Percent accepts a percentage, and stores it as a share from 0 to 1.
func Percent(p *float64) pflag.Value {
	return &value[float64]{p, "percent", quantity.ParsePercent, quantity.FormatPercent}
}

// Copies accepts a number of replicas.
func Copies(p *int) pflag.Value { return &value[int]{p, "int", parseCopies, strconv.Itoa} }

func parseCopies(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > protocol.MaxCopies {
		return 0, fmt.Errorf("must be from 1 to %d", protocol.MaxCopies)
	}
	return n, nil
}

// Seconds accepts a duration. As in GNU parallel, a plain number means seconds.
func Seconds(p *time.Duration) pflag.Value {
	return &value[time.Duration]{p, "time", parseSeconds, time.Duration.String}
}

func parseSeconds(text string) (time.Duration, error) {
	d, err := quantity.Period(text)
	if n, e := strconv.ParseFloat(text, 64); e == nil && n < float64(math.MaxInt64/time.Second) {
		d, err = time.Duration(n*float64(time.Second)), nil
	}
	switch {
	case strings.HasSuffix(text, "%"):
		return 0, errors.New("percentages of the median run time are not supported; use seconds, or a duration such as 90s or 5m")
	case err != nil || d <= 0:
		return 0, errors.New("must be a positive number of seconds, or a duration such as 200ms, 90s, 1h30m or 2d")
	}
	return d, nil
}

// BlockSize accepts a size in GNU parallel's notation: k, m and g are powers of 1,000, and K, M and G
// are powers of 1,024.
func BlockSize(p *int64) pflag.Value { return &value[int64]{p, "size", parseBlockSize, nil} }

func parseBlockSize(text string) (int64, error) {
	const maxBlockSize = 1 << 30
	number := strings.TrimRight(text, "kmgKMG")
	unit := map[string]int64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}[text[len(number):]]
	n, err := strconv.ParseInt(number, 10, 64)
	wellFormed := err == nil && unit != 0
	if !wellFormed || n < 1 || n > maxBlockSize/unit {
		return 0, errors.New("must be a size from 1 to 1G, such as 4096, 64k or 10M")
	}
	return n * unit, nil
}

// Choice accepts one of a fixed set of words.
func Choice[T ~string](p *T, allowed ...T) pflag.Value {
	parse := func(text string) (T, error) {
		if !slices.Contains(allowed, T(text)) {
			return "", errors.New("must be " + Words(allowed))
		}
		return T(text), nil
	}
	return &value[T]{p, "word", parse, nil}
}

// Words lists two or more words as "a, b or c".
func Words[T ~string](words []T) string {
	last := len(words) - 1
	return render.Join(words[:last], ", ") + " or " + string(words[last])
}

// LogLevel accepts the name of a log level.
func LogLevel(p *slog.Level) pflag.Value { return &value[slog.Level]{p, "word", parseLevel, nil} }

func parseLevel(text string) (level slog.Level, err error) {
	if level.UnmarshalText([]byte(text)) != nil {
		return 0, errors.New("must be debug, info, warn or error")
	}
	return level, nil
}
