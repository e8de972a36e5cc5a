package jobfile

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/frontend/schema"
)

// maxItems bounds every list and mapping, because aliases can expand a small file enormously.
const maxItems = 4096

// reader parses the values of a file and collects errors.
type reader struct {
	dir       string
	disk      Disk
	sizeOfURL func(string) (int64, error) // may be nil
	lister    schema.Lister
	lookup    func(string) (string, bool)
	parts     int   // the job's partitions, if set
	split     int64 // the job's split size, if set
	memory    int64 // the job's memory limit per task, if set
	mistakes  []Mistake
	// csvOutput is the value of output if it asks for CSV.
	csvOutput *yaml.Node
	// tested lists the columns of all conditions.
	tested []string

	mesh       Mesh
	result     reliance // of the user, on the job's result
	fixedTasks bool     // see Options
}

func (r *reader) fail(n *yaml.Node, format string, args ...any) {
	m := Mistake{Line: max(1, n.Line), Column: max(1, n.Column), Text: fmt.Sprintf(format, args...)}
	r.mistakes = append(r.mistakes, m)
}

// follow resolves an alias.
func follow(n *yaml.Node) *yaml.Node {
	for tries := 0; n.Kind == yaml.AliasNode && n.Alias != nil && tries < maxItems; tries++ {
		n = n.Alias
	}
	return n
}

// describe names a value for error messages.
func describe(n *yaml.Node) string {
	switch n = follow(n); {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case isNull(n):
		return "nothing"
	}
	return fmt.Sprintf("%.60q", n.Value)
}

func isNull(n *yaml.Node) bool {
	n = follow(n)
	return n.Kind == 0 || n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null"
}

// field is a key of a mapping, with the function that parses its value.
type field struct {
	name string
	set  func(n *yaml.Node)
}

// mapping parses a mapping, and returns the nodes of its keys by name. Advice, which may be nil,
// returns a hint for an unknown key.
func (r *reader) mapping(n *yaml.Node, what string, fields []field, advice func(string) string) map[string]*yaml.Node {
	seen := map[string]*yaml.Node{}
	m := follow(n)
	if m.Kind != yaml.MappingNode {
		r.fail(n, "%s must be a mapping of %s, not %s", what, strings.Join(names(fields), ", "), describe(n))
		return seen
	}
	if len(m.Content) > 2*maxItems {
		r.fail(n, "%s has %d fields, but the limit is %d", what, len(m.Content)/2, maxItems)
		return seen
	}
	for i := 0; i+1 < len(m.Content); i += 2 {
		key, value := m.Content[i], m.Content[i+1]
		name := follow(key).Value
		if first, twice := seen[name]; twice {
			r.fail(key, "%s has %q twice, first in line %d", what, name, first.Line)
			continue
		}
		seen[name] = key
		if at := slices.IndexFunc(fields, func(f field) bool { return f.name == name }); at >= 0 {
			fields[at].set(value)
		} else if !strings.HasPrefix(name, "x-") {
			more := ""
			switch {
			case endedByComma(m, key, value):
				more = commaEnds
			case advice != nil:
				more = advice(name)
			}
			r.fail(key, "%s has no field %.60q: %s", what, name, cmp.Or(more, suggest(name, names(fields))))
		}
	}
	return seen
}

func names(fields []field) (out []string) {
	for _, f := range fields {
		out = append(out, f.name)
	}
	return out
}

const commaEnds = "within { } a comma ends a value, so quote what has one, as in {by: \"-k2,2nr\"}"

// endedByComma reports whether a key is really the rest of an unquoted value with a comma.
func endedByComma(m, key, value *yaml.Node) bool {
	return m.Style&yaml.FlowStyle != 0 && isNull(value) && strings.IndexAny(follow(key).Value, "0123456789-") == 0
}

// text parses a scalar as a string.
func (r *reader) text(n *yaml.Node, what string) (string, bool) {
	v := follow(n)
	if v.Kind != yaml.ScalarNode || isNull(v) {
		r.fail(n, "%s must be a string, not %s", what, describe(n))
		return "", false
	}
	return v.Value, true
}

// item is an element of a list, or a scalar that stands for a list of one.
type item struct {
	text string
	node *yaml.Node
}

// list parses a list of strings, or a single string.
func (r *reader) list(n *yaml.Node, what string) (out []item) {
	v := follow(n)
	if v.Kind == yaml.ScalarNode && !isNull(v) {
		return []item{{v.Value, n}}
	}
	if v.Kind != yaml.SequenceNode {
		r.fail(n, "%s must be a string or a list of strings, not %s", what, describe(n))
		return nil
	}
	if len(v.Content) == 0 {
		r.fail(n, "%s is an empty list", what)
	}
	if len(v.Content) > maxItems {
		r.fail(n, "%s has %d items, but the limit is %d", what, len(v.Content), maxItems)
		return nil
	}
	for _, c := range v.Content {
		if text, ok := r.text(c, "an item of "+what); ok {
			out = append(out, item{text, c})
		}
	}
	return out
}

func texts(items []item) (out []string) {
	for _, i := range items {
		out = append(out, i.text)
	}
	return out
}

// number parses an integer from least to most.
func (r *reader) number(n *yaml.Node, what string, least, most int64) int64 {
	text, ok := r.text(n, what)
	if !ok {
		return 0
	}
	v, err := strconv.ParseInt(text, 10, 64)
	if err == nil && v >= least && v <= most {
		return v
	}
	if most == math.MaxInt64 {
		r.fail(n, "%s must be an integer of at least %d, not %.60q", what, least, text)
	} else {
		r.fail(n, "%s must be an integer from %d to %d, not %.60q", what, least, most, text)
	}
	return 0
}

// fraction parses a number from 0 to 1, or a percentage.
func (r *reader) fraction(n *yaml.Node, what string) float64 {
	text, ok := r.text(n, what)
	if !ok {
		return 0
	}
	percent, is := strings.CutSuffix(text, "%")
	v, err := strconv.ParseFloat(percent, 64)
	if is {
		v /= 100
	}
	if err != nil || !(v >= 0 && v <= 1) {
		r.fail(n, "%s must be a number from 0 to 1 or a percentage such as 10%%, not %.60q", what, text)
		return 0
	}
	return v
}

// flag parses a boolean.
func (r *reader) flag(n *yaml.Node, what string) bool {
	v := follow(n)
	if v.Kind != yaml.ScalarNode || v.ShortTag() != "!!bool" {
		r.fail(n, "%s must be true or false, not %s", what, describe(n))
		return false
	}
	return strings.EqualFold(v.Value, "true")
}

// size parses a number of bytes.
func (r *reader) size(n *yaml.Node, what string) int64 {
	text, ok := r.text(n, what)
	v, err := quantity.Bytes(text)
	if ok && err != nil {
		r.fail(n, "%s: %v, not %.60q", what, err, text)
	}
	return v
}

// period parses a positive duration.
func (r *reader) period(n *yaml.Node, what string) time.Duration {
	text, ok := r.text(n, what)
	v, err := quantity.Period(text)
	if ok && (err != nil || v <= 0) {
		r.fail(n, "%s: %v; it must be positive, not %.60q", what, quantity.ErrPeriod, text)
	}
	return v
}

// choose parses one of the allowed words.
func choose[T ~string](r *reader, n *yaml.Node, what string, allowed ...T) T {
	text, ok := r.text(n, what)
	if !ok {
		return ""
	}
	known := make([]string, len(allowed))
	for i, a := range allowed {
		if known[i] = string(a); known[i] == text {
			return a
		}
	}
	r.fail(n, "%s must be one of %s, not %.60q: %s", what, strings.Join(known, ", "), text, suggest(text, known))
	return ""
}

// options parses command-line options, given as a list or as one string with shell-style quoting.
func (r *reader) options(n *yaml.Node, what string) []string {
	if v := follow(n); v.Kind == yaml.SequenceNode {
		return texts(r.list(n, what))
	}
	return scalar(r, n, what, splitWords)
}

// scalar converts a scalar with parse.
func scalar[T any](r *reader, n *yaml.Node, what string, parse func(string) (T, error)) T {
	text, ok := r.text(n, what)
	v, err := parse(text)
	if ok && err != nil {
		r.fail(n, "%s: %v", what, err)
	}
	return v
}

// splitWords splits text at blanks outside quotes. Unlike in a shell, no other character is special.
func splitWords(text string) (words []string, err error) {
	var word []rune
	var quote rune
	within := false
	for _, c := range text {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word = append(word, c)
		case c == '\'' || c == '"':
			quote, within = c, true
		case strings.ContainsRune(" \t\n", c):
			if within {
				words = append(words, string(word))
			}
			word, within = nil, false
		default:
			word, within = append(word, c), true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the quote %c is never closed", quote)
	}
	if within {
		words = append(words, string(word))
	}
	return words, nil
}
