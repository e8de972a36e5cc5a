// Package story defines the cases of drawn tests. A [Story] is a list of operations, which [Draw] derives from a
// seed, [Shrink] shortens, and [Parse] reads from a text such as this:
//
//	node n0 slots=2
//	script j1 project : append in.txt; sleep 3s
//	edit in.txt
//	fetch j1
//
// An operation that has lost its meaning, such as the fetch of a job that no earlier line submits, has no effect. So
// every part of a story that begins with its first node is a story too. The package does no I/O.
package story

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
)

// Op is one operation: "VERB TARGET OPTION OPTION=VALUE : STEP; STEP".
type Op struct {
	Verb    Word
	Target  string // a node, a job, a file, a key or a duration, as the verb needs
	Options []Option
	Steps   []program.Step
}

// Option modifies an operation.
type Option struct {
	Name  Word
	Value string // "" for a switch
}

// Has reports whether the operation has an option.
func (o Op) Has(name Word) bool {
	return slices.ContainsFunc(o.Options, func(option Option) bool { return option.Name == name })
}

// Value returns an option's value, or "".
func (o Op) Value(name Word) string {
	for _, option := range o.Options {
		if option.Name == name {
			return option.Value
		}
	}
	return ""
}

// Number returns an option's value as a number, or otherwise the fallback.
func (o Op) Number(name Word, fallback int) int {
	if n, err := strconv.Atoi(o.Value(name)); err == nil {
		return n
	}
	return fallback
}

// With returns a copy of the operation with one more option.
func (o Op) With(name Word, value string) Op {
	o.Options = append(slices.Clip(o.Options), Option{name, value})
	return o
}

// Without returns a copy of the operation that lacks some options.
func (o Op) Without(names ...Word) Op {
	isNamed := func(option Option) bool { return slices.Contains(names, option.Name) }
	o.Options = slices.DeleteFunc(slices.Clone(o.Options), isNamed)
	return o
}

// Words returns the operation's verb, and the names of its options and steps.
func (o Op) Words() []Word {
	words := []Word{o.Verb}
	for _, option := range o.Options {
		words = append(words, option.Name)
	}
	for _, step := range o.Steps {
		words = append(words, Word(step.Verb))
	}
	return words
}

// Reached returns the operation without the steps after an exit, which never run.
func (o Op) Reached() Op {
	if i := slices.Index(o.Steps, program.Step{Verb: program.Exit}); i >= 0 {
		o.Steps = o.Steps[:i+1]
	}
	return o
}

func (o Op) String() string {
	fields := []string{string(o.Verb), o.Target}
	for _, option := range o.Options {
		fields = append(fields, strings.TrimSuffix(string(option.Name)+"="+option.Value, "="))
	}
	if len(o.Steps) > 0 {
		fields = append(fields, ":", program.FormatSteps(o.Steps))
	}
	return strings.Join(fields, " ")
}

// Story is a list of operations. Those that declare nodes come first.
type Story []Op

func (s Story) String() string {
	var b strings.Builder
	for _, op := range s {
		fmt.Fprintln(&b, op)
	}
	return b.String()
}

// Nodes returns the operations that declare nodes. The first node founds the mesh.
func (s Story) Nodes() []Op {
	return slices.DeleteFunc(slices.Clone(s), func(op Op) bool { return op.Verb != Node })
}

// Without returns a copy of the story in which no operation has the options.
func (s Story) Without(options ...Word) (less Story) {
	for _, op := range s {
		less = append(less, op.Without(options...))
	}
	return less
}

// check returns an error unless the story begins with a node that can found a mesh.
func (s Story) check() error {
	if len(s) == 0 || s[0].Verb != Node {
		return errors.New("a story must begin with a node")
	}
	for _, option := range []Word{Guest, Laptop, Far, Late, Quota, Release} {
		if s[0].Has(option) {
			return fmt.Errorf("the first node founds the mesh, so it must not have the option %s", option)
		}
	}
	return nil
}

// Parse reads a story. It ignores blank lines, and lines that begin with #.
func Parse(text string) (s Story, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		op, err := parseOp(line)
		if err != nil {
			return nil, fmt.Errorf("the line %q: %w", line, err)
		}
		s = append(s, op)
	}
	return s, s.check()
}

func parseOp(line string) (op Op, err error) {
	head, steps, _ := strings.Cut(line, " : ")
	fields := strings.Fields(head)
	if len(fields) < 2 {
		return op, errors.New("an operation needs a verb and a target")
	}

	op = Op{Verb: Word(fields[0]), Target: fields[1]}
	for _, field := range fields[2:] {
		name, value, _ := strings.Cut(field, "=")
		op = op.With(Word(name), value)
	}
	for _, word := range op.Words() {
		if !isKnown(word) {
			return op, fmt.Errorf("unknown word %q", word)
		}
	}
	op.Steps, err = program.ParseSteps(steps)
	return op, err
}
