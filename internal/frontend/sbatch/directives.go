package sbatch

import (
	"regexp"
	"strings"
)

const marker = "#SBATCH"

// directive is one option of a #SBATCH line.
type directive struct {
	name  string // the long form if it is known, and otherwise as written, without dashes
	value string
	text  string // as written
}

// shortNames maps the short options that have an effect here to their long forms.
var shortNames = map[byte]string{
	'a': "array", 'b': "begin", 'c': "cpus-per-task", 'D': "chdir", 'd': "dependency", 'e': "error", 'G': "gpus", 'H': "hold",
	'i': "input", 'J': "job-name", 'N': "nodes", 'n': "ntasks", 'o': "output", 't': "time",
}

// aliases maps other spellings of long options.
var aliases = map[string]string{"tasks-per-node": "ntasks-per-node", "workdir": "chdir"}

// word matches a word of a directive, which may contain quotes, or a comment.
var word = regexp.MustCompile(`#.*|(?:"[^"]*"|'[^']*'|[^\s#])+`)

var quoted = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)

// parse returns the directives before a script's first command, which are those that Slurm reads, and
// the lines of any later ones.
func parse(script string) (directives []directive, late []string) {
	inHead := true
	for line := range strings.Lines(script) {
		options, isDirective := strings.CutPrefix(line, marker)
		switch trimmed := strings.TrimSpace(line); {
		case isDirective && inHead:
			directives = append(directives, parseLine(options)...)
		case isDirective:
			late = append(late, trimmed)
		case trimmed != "" && trimmed[0] != '#':
			inHead = false
		}
	}
	return directives, late
}

// parseLine parses the forms --name=value, --name value, -Xvalue and -X value.
func parseLine(line string) (out []directive) {
	takesValue := false // the last directive
	for _, text := range word.FindAllString(line, -1) {
		plain := quoted.ReplaceAllString(text, "$1$2")
		d := directive{name: plain, text: text}
		switch long, isLong := strings.CutPrefix(plain, "--"); {
		case text[0] == '#':
			continue
		case isLong:
			var hasValue bool
			d.name, d.value, hasValue = strings.Cut(long, "=")
			d.name, takesValue = longName(d.name), !hasValue
		case len(text) > 1 && text[0] == '-':
			if d.name, d.value = shortNames[text[1]], plain[min(2, len(plain)):]; d.name == "" {
				d.name = text[1:2]
			}
			takesValue = d.value == ""
		case takesValue:
			last := &out[len(out)-1]
			last.value, last.text, takesValue = plain, last.text+" "+text, false
			continue
		}
		out = append(out, d)
	}
	return out
}

// longName expands an alias, or an abbreviation that fits only one of the options that have an effect.
func longName(name string) string {
	if long, isAlias := aliases[name]; isAlias {
		return long
	}
	var fits []string
	for known := range options {
		if strings.HasPrefix(known, name) {
			fits = append(fits, known)
		}
	}
	if len(fits) == 1 {
		return fits[0]
	}
	return name
}
