package hadoop

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// parser applies the value of an option or a property.
type parser func(value string) error

// each passes any value to do.
func each(do func(value string)) parser {
	return func(value string) error {
		do(value)
		return nil
	}
}

func flag(to *bool) parser { return each(func(string) { *to = true }) }

func list(to *[]string) parser { return each(func(value string) { *to = append(*to, value) }) }

func nonEmpty(to *string) parser {
	return func(value string) error {
		*to = value
		if value == "" {
			return errors.New("the value must not be empty")
		}
		return nil
	}
}

func separator(to *string) parser {
	return func(value string) error {
		*to = value
		if value == "" || strings.Contains(value, "\n") {
			return errors.New("the value must not be empty or contain a newline")
		}
		return nil
	}
}

// maxNumber exceeds any useful property value, and fits in an int on every platform.
const maxNumber = min(1<<40, math.MaxInt)

func number(least int, set func(int)) parser {
	return func(value string) error {
		n, err := strconv.Atoi(strings.TrimSpace(value))
		if err != nil || n < least || n > maxNumber {
			return fmt.Errorf("the value must be an integer of at least %d", least)
		}
		set(n)
		return nil
	}
}

func boolean(set func(bool)) parser {
	return func(value string) error {
		b, err := strconv.ParseBool(strings.TrimSpace(value))
		if err != nil {
			return errors.New("the value must be true or false")
		}
		set(b)
		return nil
	}
}

func only(want string) parser {
	return func(value string) error {
		if value != want {
			return fmt.Errorf("this value is not supported: it must be %q", want)
		}
		return nil
	}
}

// class accepts the known class names, and records whether the value is the first of them.
func class(isFirst *bool, known ...string) parser {
	return func(value string) error {
		name := simpleName(value)
		*isFirst = name == known[0]
		if !slices.Contains(known, name) {
			return fmt.Errorf("only %s can be used", strings.Join(known, " and "))
		}
		return nil
	}
}

// simpleName returns a class name without its package.
func simpleName(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }
