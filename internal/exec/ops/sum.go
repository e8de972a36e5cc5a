package ops

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"strconv"

	"github.com/meshnode/meshnode/internal/exec/record"
)

type sum struct{}

func (*sum) check() error { return nil }

// maxDigits bounds a number: reading one takes time with the square of them.
const maxDigits = 100_000

func (*sum) run(t Task, out, _ io.Writer) error {
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	w := record.NewWriter(record.Lines, out)
	var keys runs
	var of total
	write := func() error {
		text, err := of.text()
		if err != nil {
			return fmt.Errorf("the sum of the key %.40q: %w", keys.key, err)
		}
		return w.Write(record.Record{Key: keys.key, Value: text})
	}
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		if keys.within && !keys.same(r.Key) {
			if err := write(); err != nil {
				return err
			}
			of = total{}
		}
		if _, err = keys.next(r.Key); err == nil {
			err = of.add(r.Value)
		}
		if err != nil {
			return in.fail(err)
		}
	}
	if keys.within {
		if err := write(); err != nil {
			return err
		}
	}
	return w.Flush()
}

// total is a sum of decimal numbers.
type total struct {
	small    int64    // integers, as long as they fit
	large    *big.Int // what did not, or nil
	fraction float64  // the sum of what is no integer
	floating bool     // there was one
}

// add adds the number that text is.
func (s *total) add(text []byte) error {
	integer, ok := numberForm(text)
	switch {
	case !ok:
		return fmt.Errorf("%.40q is no decimal number: lines are a key, a TAB and a number", text)
	case len(text) > maxDigits:
		return fmt.Errorf("a number of %d digits: at most %d", len(text), maxDigits)
	case !integer:
		f, err := strconv.ParseFloat(string(text), 64)
		if err != nil {
			return fmt.Errorf("%.40q is too large for a float64", text)
		}
		s.fraction += f
		s.floating = true
		return nil
	}
	if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		if sum := s.small + n; (sum > s.small) == (n > 0) {
			s.small = sum
			return nil
		}
	}
	n, ok := new(big.Int).SetString(string(text), 10)
	if !ok {
		return fmt.Errorf("%.40q is no decimal number", text)
	}
	if s.large == nil {
		s.large = new(big.Int)
	}
	s.large.Add(s.large, n)
	return nil
}

// text is the sum in decimal notation.
func (s *total) text() ([]byte, error) {
	if s.large == nil && !s.floating {
		return strconv.AppendInt(nil, s.small, 10), nil
	}
	whole := big.NewInt(s.small)
	if s.large != nil {
		whole.Add(whole, s.large)
	}
	if !s.floating {
		return whole.Append(nil, 10), nil
	}
	f, _ := new(big.Float).SetInt(whole).Float64()
	f += s.fraction
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return nil, errors.New("it is too large for a float64")
	}
	form := byte('f')
	if a := math.Abs(f); a != 0 && (a < 1e-6 || a >= 1e21) { // as in JSON
		form = 'e'
	}
	return strconv.AppendFloat(nil, f, form, -1, 64), nil
}

// numberForm reports whether text is a decimal number: a sign or none, digits with
// or without a point, and an exponent or none; and whether it is an integer.
func numberForm(text []byte) (integer, ok bool) {
	at := 0
	digits := func() int {
		from := at
		for at < len(text) && '0' <= text[at] && text[at] <= '9' {
			at++
		}
		return at - from
	}
	sign := func() {
		if at < len(text) && (text[at] == '-' || text[at] == '+') {
			at++
		}
	}
	sign()
	n, integer := digits(), true
	if at < len(text) && text[at] == '.' {
		at++
		n += digits()
		integer = false
	}
	if n > 0 && at < len(text) && text[at]|0x20 == 'e' {
		at++
		sign()
		integer = false
		if digits() == 0 {
			return false, false
		}
	}
	return integer, n > 0 && at == len(text)
}
