package sortkey

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

// long maps the long options without arguments to their letters.
var long = map[string]byte{
	"ignore-leading-blanks": 'b', "dictionary-order": 'd', "ignore-case": 'f', "general-numeric-sort": 'g',
	"ignore-nonprinting": 'i', "numeric-sort": 'n', "reverse": 'r', "stable": 's', "unique": 'u',
	"human-numeric-sort": 'h', "version-sort": 'V',
}

// refused gives the reason why an option of sort(1) is not supported.
var refused = map[string]string{
	"M": supportedOrders, "R": supportedOrders,
	"month-sort":  supportedOrders,
	"random-sort": supportedOrders, "random-source": supportedOrders, "sort": "use -n, -g, -h or -V",
	"z": noLines, "zero-terminated": noLines,
	"c": notOrdering, "C": notOrdering, "m": notOrdering, "o": notOrdering, "S": notOrdering, "T": notOrdering, "check": notOrdering,
	"merge": notOrdering, "output": notOrdering, "buffer-size": notOrdering, "temporary-directory": notOrdering,
	"parallel": notOrdering, "batch-size": notOrdering, "compress-program": notOrdering, "files0-from": notOrdering, "debug": notOrdering,
}

const (
	supportedOrders = "the supported orders are bytes, -n, -g, -h and -V, modified by -r, -b, -f, -d and -i"
	noLines         = "lines end with a newline here"
	notOrdering     = "it does not affect how lines compare"
	keyForm         = "write -k FIELD[.BYTE][OPTIONS][,FIELD[.BYTE][OPTIONS]], as in -k 2,2nr; both count from 1, OPTIONS are letters from bdfghinrV"
)

// parser holds the state of Parse.
type parser struct {
	keys   Keys
	global order
	blanks bool // -b was given as a global option
	given  bool // -t was given
}

// Parse parses the ordering options of sort(1): -k, -t, -n, -g, -h, -V, -r, -b, -f, -d, -i, -u, -s
// and their long forms. An option's argument may be in the same string or in the next. Errors name
// the option and the valid forms.
func Parse(args []string) (*Keys, error) {
	p := parser{keys: Keys{separator: blanks}}
	for len(args) > 0 {
		n, err := p.option(args)
		if err != nil {
			return nil, err
		}
		args = args[n:]
	}
	return p.finish()
}

// Hadoop converts the options of Hadoop's KeyFieldBasedComparator, such as "-k1,1 -k2,2nr", and its
// field separator to sort(1) arguments. As in Hadoop, an empty separator means a tab.
func Hadoop(options, separator string) []string {
	separator = cmp.Or(separator, "\t")
	return append([]string{"-t", separator}, strings.Fields(options)...)
}

// option parses args[0], and args[1] if that is its argument. It returns the number of strings
// consumed.
func (p *parser) option(args []string) (int, error) {
	arg := args[0]
	if name, ok := strings.CutPrefix(arg, "--"); ok && name != "" {
		return p.longOption(name, args)
	}
	if len(arg) < 2 || arg[0] != '-' || arg == "--" {
		return 0, fmt.Errorf("%q is not a sort option: options begin with -, and files are not named here", arg)
	}
	for i := 1; i < len(arg); i++ {
		c := arg[i]
		if c != 'k' && c != 't' {
			if err := p.flag(c, arg); err != nil {
				return 0, err
			}
			continue
		}
		if i+1 < len(arg) {
			return 1, p.argument(c, arg[i+1:])
		}
		if len(args) < 2 {
			return 0, missing("-" + string(c))
		}
		return 2, p.argument(c, args[1])
	}
	return 1, nil
}

func (p *parser) longOption(name string, args []string) (int, error) {
	name, value, inside := strings.Cut(name, "=")
	short := map[string]byte{"key": 'k', "field-separator": 't'}[name]
	switch {
	case short == 0 && inside && long[name] != 0:
		return 0, fmt.Errorf("the sort option --%s takes no argument", name)
	case short == 0 && long[name] != 0:
		return 1, p.flag(long[name], args[0])
	case short == 0:
		return 0, unknown("--"+name, name)
	case inside:
		return 1, p.argument(short, value)
	case len(args) < 2:
		return 0, missing("--" + name)
	}
	return 2, p.argument(short, args[1])
}

// unknown returns the error for an unknown or unsupported option.
func unknown(option, name string) error {
	if why, ok := refused[name]; ok {
		return fmt.Errorf("the sort option %s is not supported: %s", option, why)
	}
	return fmt.Errorf("%s is not a sort option: %s; the other options are -k, -t, -u and -s", option, supportedOrders)
}

func missing(option string) error {
	return fmt.Errorf("the sort option %s requires an argument", option)
}

// flag applies a global option that has no argument.
func (p *parser) flag(c byte, arg string) error {
	switch c {
	case 'u':
		p.keys.unique = true
	case 's':
		p.keys.stable = true
	case 'b':
		p.blanks = true
	default:
		if !p.global.set(c) {
			return unknown("-"+string(rune(c)), string(rune(c)))
		}
	}
	return p.global.check(arg)
}

// argument applies -k or -t.
func (p *parser) argument(c byte, value string) error {
	if c == 'k' {
		f, err := parseField(value)
		if err == nil {
			err = f.order.check("-k " + value)
		}
		p.keys.fields = append(p.keys.fields, f)
		return err
	}
	if value == `\0` {
		value = "\x00"
	}
	if len(value) != 1 {
		return fmt.Errorf("the separator %q of the sort option -t has %d bytes: it must be one byte, as in -t ,", value, len(value))
	}
	if p.given && p.keys.separator != int(value[0]) {
		return fmt.Errorf("two separators, %q and %q: give the sort option -t only once", byte(p.keys.separator), value[0])
	}
	p.given = true
	p.keys.separator = int(value[0])
	return nil
}

// finish applies the global options to the keys that have none of their own.
func (p *parser) finish() (*Keys, error) {
	k := &p.keys
	k.reverse = p.global.reverse
	plain := p.global
	plain.reverse = false // -r alone creates no key; it only reverses the last resort
	if len(k.fields) == 0 && (plain != order{} || p.blanks) {
		k.fields = []field{{to: position{fields: endOfLine}}}
	}
	for i := range k.fields {
		f := &k.fields[i]
		if f.order == (order{}) && !f.from.skipBlanks && !f.to.skipBlanks {
			f.order, f.from.skipBlanks, f.to.skipBlanks = p.global, p.blanks, p.blanks
		}
	}
	return k, nil
}

// set applies an ordering letter, and reports whether it is valid.
func (o *order) set(c byte) bool {
	switch c {
	case 'n':
		o.numeric = true
	case 'g':
		o.general = true
	case 'h':
		o.human = true
	case 'V':
		o.version = true
	case 'r':
		o.reverse = true
	case 'f':
		o.fold = true
	case 'd':
		o.dictionary = true
	case 'i':
		o.printing = true
	default:
		return false
	}
	return true
}

// check rejects incompatible orderings.
func (o order) check(option string) error {
	n := 0
	for _, is := range []bool{o.numeric, o.general, o.human, o.version || o.dictionary || o.printing} {
		if is {
			n++
		}
	}
	if n > 1 {
		return fmt.Errorf("the sort option %s combines two orders: -n, -g and -h exclude each other, and exclude -V, -d and -i", option)
	}
	return nil
}

// parseField parses the argument of -k.
func parseField(text string) (field, error) {
	f := field{to: position{fields: endOfLine}}
	from, to, hasEnd := strings.Cut(text, ",")
	if err := f.position(&f.from, text, from); err != nil {
		return f, err
	}
	if f.from.bytes == 0 {
		return f, fmt.Errorf("the sort key %q begins at byte 0: %s", text, keyForm)
	}
	f.from.bytes--
	if !hasEnd {
		return f, nil
	}
	f.to = position{}
	return f, f.position(&f.to, text, to)
}

// position parses one end of a key. The byte position defaults to 1 for the start and 0 for the
// end.
func (f *field) position(p *position, whole, text string) error {
	fail := func(why string) error { return fmt.Errorf("the sort key %q %s: %s", whole, why, keyForm) }
	n, rest, ok := count(text)
	switch {
	case !ok:
		return fail("has no field number")
	case n == 0:
		return fail("names field 0")
	}
	p.fields = n - 1
	if p == &f.from {
		p.bytes = 1
	}
	if after, dotted := strings.CutPrefix(rest, "."); dotted {
		if p.bytes, rest, ok = count(after); !ok {
			return fail("has no byte number after the dot")
		}
	}
	for i := range len(rest) {
		if c := rest[i]; c == 'b' {
			p.skipBlanks = true
		} else if !f.order.set(c) {
			if why, known := refused[string(rune(c))]; known {
				return fmt.Errorf("the sort key %q has the option %c, which is not supported: %s", whole, c, why)
			}
			return fail(fmt.Sprintf("has the invalid option %q", c))
		}
	}
	return nil
}

// count parses the leading digits of text. It saturates instead of overflowing.
func count(text string) (n int, rest string, ok bool) {
	i := 0
	for ; i < len(text) && isDigit(text[i]); i++ {
		digit := int(text[i] - '0')
		if n > (math.MaxInt-1-digit)/10 {
			n = math.MaxInt - 1
			continue
		}
		n = 10*n + digit
	}
	return n, text[i:], i > 0
}
