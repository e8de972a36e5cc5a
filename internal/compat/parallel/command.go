package parallel

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Command is a command line that is rendered for each job.
type Command struct {
	words  []*Template
	syntax Syntax
	naming naming
}

// naming describes how a replacement string takes part in the command's name, its first word.
type naming int

const (
	fixedName naming = iota // no replacement string: echo {}
	argIsName               // the arguments are shell code and are not quoted: {} --version
	argInName               // a replacement string follows a prefix: ./{}
)

// ParseCommand parses the words of a command. Without any words, the arguments are the commands.
func ParseCommand(words []string, syntax Syntax) (*Command, error) {
	if err := refusePerl(strings.Join(words, " ")); err != nil {
		return nil, err
	}
	c := &Command{syntax: syntax}
	for _, w := range words {
		t, err := parse(w, syntax)
		if err != nil {
			return nil, err
		}
		c.words = append(c.words, t)
	}
	takesArgs := !syntax.Pipe && !syntax.NoArgs
	if len(words) == 0 || takesArgs && !slices.ContainsFunc(c.words, (*Template).Uses) {
		c.words = append(c.words, AllArgs())
	}
	c.naming = namingOf(c.words[0].words[0])
	return c, nil
}

// AllArgs returns the template {}.
func AllArgs() *Template {
	return &Template{words: [][]part{{{kind: allArgs, modify: verbatim}}}}
}

func namingOf(first []part) naming {
	switch {
	case len(first) > 0 && first[0].kind != literal:
		return argIsName
	case len(first) > 1 && !strings.ContainsAny(first[0].text, "\t\n="):
		return argInName
	}
	return fixedName
}

// Render returns the job's command line for a shell. It returns an error where GNU parallel would
// build a command that the user cannot have meant.
func (c *Command) Render(j *Job) (string, error) {
	j, err := c.checked(j)
	if err != nil {
		return "", err
	}
	if c.syntax.Quoted {
		return c.quoteFields(j), nil
	}
	if c.naming == argIsName {
		return c.text(j, verbatim), nil
	}
	text := c.text(j, Quote)
	if c.naming == argInName && text != c.text(j, verbatim) {
		return "", fmt.Errorf("command %d has a replacement string in its first word, "+
			"where GNU parallel would run an argument as shell code; use -q, or start the command with \"env \": %q", j.Seq, text)
	}
	return text, nil
}

// Words returns the job's command as the arguments of a program, for a Quoted syntax.
func (c *Command) Words(j *Job) ([]string, error) {
	j, err := c.checked(j)
	if err != nil {
		return nil, err
	}
	return c.fields(j), nil
}

// checked returns the job whose arguments the command gets, unless it cannot be rendered.
func (c *Command) checked(j *Job) (*Job, error) {
	if c.syntax.Pipe && !c.syntax.Context {
		j = &Job{Seq: j.Seq, Slot: j.Slot, Args: []string{""}}
	}
	if len(j.Args) > 1 && c.repeatsBreak() {
		return nil, errors.New("-N, -L and -X repeat the word around " +
			cmp.Or(c.syntax.Whole, "{}") + ", and only a space ends that word; put a space between it and the tab or newline")
	}
	return j, nil
}

// repeatsBreak reports whether context replacement would repeat a tab or a newline.
func (c *Command) repeatsBreak() bool {
	hasBreak := func(p part) bool { return strings.ContainsAny(p.text, "\t\n") }
	return c.syntax.Context && slices.ContainsFunc(c.words, func(t *Template) bool {
		return slices.ContainsFunc(t.words, func(w []part) bool { return hasAllArgs(w) && slices.ContainsFunc(w, hasBreak) })
	})
}

// text renders the command with its arguments quoted by quote.
func (c *Command) text(j *Job, quote func(string) string) string {
	var fields []string
	for _, w := range c.words {
		fields = append(fields, w.expand(j, j.Args, quote)...)
	}
	return join(fields)
}

// quoteFields renders the command with every field quoted as a whole.
func (c *Command) quoteFields(j *Job) string {
	fields := c.fields(j)
	for i, field := range fields {
		fields[i] = Quote(field)
	}
	return strings.Join(fields, " ")
}

// fields renders the words of the command without any quotes.
func (c *Command) fields(j *Job) []string {
	var fields []string
	for _, w := range c.words {
		for _, field := range w.expand(j, j.Args, verbatim) {
			if field != noArg {
				fields = append(fields, strings.ReplaceAll(field, noArg, ""))
			}
		}
	}
	return fields
}

// ArgsAreCode reports whether the shell runs the arguments themselves.
func (c *Command) ArgsAreCode() bool { return c.naming == argIsName }
