package parallel

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// Job is one command that is to run.
type Job struct {
	Seq  int      // from 1
	Args []string // of all its records and input sources, in order
}

// Template is a text with replacement strings.
type Template struct {
	parts []part
	uses  bool // it has a replacement string
}

// part is literal text, or a replacement string.
type part struct {
	text  string
	kind  kind
	arg   int                 // which argument; 0 for all
	shape func(string) string // what of it
}

type kind int

const (
	literal kind = iota
	argument
	number
)

// shapes are what a replacement string can take of an argument.
var shapes = map[string]func(string) string{
	"":   func(s string) string { return s },
	".":  withoutExtension,
	"/":  base,
	"//": folder,
	"/.": func(s string) string { return withoutExtension(base(s)) },
}

func withoutExtension(s string) string {
	if dot := strings.LastIndexByte(s, '.'); dot > strings.LastIndexByte(s, '/') && dot < len(s)-1 {
		return s[:dot]
	}
	return s
}

func base(s string) string { return s[strings.LastIndexByte(s, '/')+1:] }

func folder(s string) string {
	for len(s) > 1 && strings.HasSuffix(s, "/") {
		s = s[:len(s)-1]
	}
	return path.Dir(s)
}

var replacement = regexp.MustCompile(`\{(-?[0-9]+)?(\.|//|/\.|/)?\}|\{#\}|\{%\}|\{=.*?=\}`)

// Parse reads a text with replacement strings. Whole is what stands for all
// arguments: {} unless said otherwise.
func Parse(text, whole string) (*Template, error) {
	t := &Template{}
	for text != "" {
		at, length, p, err := next(text, whole)
		if err != nil {
			return nil, err
		}
		if at < 0 {
			t.parts = append(t.parts, part{text: text})
			break
		}
		if at > 0 {
			t.parts = append(t.parts, part{text: text[:at]})
		}
		t.parts, t.uses = append(t.parts, p), true
		text = text[at+length:]
	}
	return t, nil
}

// next finds the first replacement string of a text.
func next(text, whole string) (at, length int, p part, err error) {
	at = -1
	for from := 0; from < len(text); {
		m := replacement.FindStringSubmatchIndex(text[from:])
		if m == nil {
			break
		}
		found := text[from+m[0] : from+m[1]]
		if found == "{}" && whole != "{}" { // it has another name
			from += m[1]
			continue
		}
		at, length = from+m[0], len(found)
		p, err = meaning(found)
		break
	}
	if own := strings.Index(text, whole); whole != "{}" && whole != "" && own >= 0 && (at < 0 || own < at) {
		return own, len(whole), part{kind: argument, shape: shapes[""]}, nil
	}
	return at, length, p, err
}

// meaning is what a replacement string stands for.
func meaning(found string) (part, error) {
	switch {
	case found == "{#}":
		return part{kind: number}, nil
	case found == "{%}":
		return part{}, errors.New("{%} is the number of a job slot, and a mesh has none: a command runs on whichever node is free; {#} is the number of the command")
	case strings.HasPrefix(found, "{="):
		return part{}, fmt.Errorf("%s is a Perl expression, and there is no Perl here; compute it in the command, as in: x={}; echo \"${x%%.*}\"", found)
	}
	m := replacement.FindStringSubmatch(found)
	p := part{kind: argument, shape: shapes[m[2]]}
	if m[1] != "" {
		var err error
		if p.arg, err = strconv.Atoi(m[1]); err != nil || p.arg == 0 {
			return part{}, fmt.Errorf("%s names no argument: they are counted from 1, or from -1 at their end", found)
		}
	}
	return p, nil
}

// Uses reports whether the text has any replacement string.
func (t *Template) Uses() bool { return t.uses }

// Then returns the text with more behind it.
func (t *Template) Then(more *Template) *Template {
	return &Template{parts: append(t.parts[:len(t.parts):len(t.parts)], more.parts...), uses: t.uses || more.uses}
}

// Render puts a job's arguments in the place of the replacement strings, quoted
// for a shell or as they are. Several arguments stand with a blank between them;
// one that the job does not have is nothing.
func (t *Template) Render(j *Job, quoted bool) string {
	var out strings.Builder
	quote := func(s string) string { return s }
	if quoted {
		quote = Quote
	}
	for _, p := range t.parts {
		switch p.kind {
		case literal:
			out.WriteString(p.text)
		case number:
			out.WriteString(strconv.Itoa(j.Seq))
		case argument:
			for i, arg := range p.of(j.Args) {
				if i > 0 {
					out.WriteByte(' ')
				}
				out.WriteString(quote(p.shape(arg)))
			}
		}
	}
	return out.String()
}

// of are the arguments that a replacement string stands for.
func (p part) of(args []string) []string {
	switch at := p.arg; {
	case at == 0:
		return args
	case at > 0 && at <= len(args):
		return args[at-1 : at]
	case at < 0 && -at <= len(args):
		return args[len(args)+at : len(args)+at+1]
	}
	return nil
}

// Command is a command line that is rendered for each job.
type Command struct {
	words []*Template // to be quoted each; nil for text
	text  *Template
	bare  bool // the arguments are the commands
}

// Shape says how a command line is read.
type Shape struct {
	Whole  string // stands for all arguments; {}
	Quoted bool   // each word reaches the command as it is: -q
	Pipe   bool   // the command reads blocks, and gets no arguments
}

// ParseCommand reads the words of a command line. Without any, the arguments are
// the commands. Where it has no replacement string, the arguments go to its end.
func ParseCommand(words []string, how Shape) (*Command, error) {
	if how.Whole == "" {
		how.Whole = "{}"
	}
	all, err := Parse(how.Whole, how.Whole)
	if err != nil {
		return nil, err
	}
	if len(words) == 0 {
		return &Command{text: all, bare: true}, nil
	}
	if !how.Quoted {
		text, err := Parse(strings.Join(words, " "), how.Whole)
		if err != nil {
			return nil, err
		}
		if !text.Uses() && !how.Pipe {
			text = text.Then(&Template{parts: []part{{text: " "}}}).Then(all)
		}
		return &Command{text: text}, nil
	}
	c, uses := &Command{}, false
	for _, w := range words {
		t, err := Parse(w, how.Whole)
		if err != nil {
			return nil, err
		}
		c.words, uses = append(c.words, t), uses || t.Uses()
	}
	if !uses && !how.Pipe {
		c.text = all
	}
	return c, nil
}

// Render is the command line of a job, for a shell.
func (c *Command) Render(j *Job) string {
	var out []string
	for _, w := range c.words {
		out = append(out, Quote(w.Render(j, false)))
	}
	if c.text != nil {
		out = append(out, c.text.Render(j, !c.bare))
	}
	return strings.Join(out, " ")
}
