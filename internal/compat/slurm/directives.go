package slurm

import (
	"regexp"
	"strings"
)

const marker = "#SBATCH"

// source says where an option was given.
type source int

const (
	fromScript source = iota
	fromEnvironment
	fromCommandLine
)

// directive is one option of a #SBATCH line, or one that overrides those.
type directive struct {
	name   string // the long form if it is known, and otherwise as written, without dashes
	value  string
	text   string // as written
	source source
}

func (d directive) String() string {
	if d.source == fromScript {
		return marker + " " + d.text
	}
	return d.text
}

// shortNames maps the short options to their long forms.
var shortNames = map[byte]string{
	'A': "account", 'a': "array", 'B': "extra-node-info", 'b': "begin", 'C': "constraint", 'c': "cpus-per-task", 'D': "chdir",
	'd': "dependency", 'e': "error", 'F': "nodefile", 'G': "gpus", 'H': "hold", 'i': "input", 'J': "job-name", 'k': "no-kill",
	'L': "licenses", 'M': "clusters", 'm': "distribution", 'N': "nodes", 'n': "ntasks", 'O': "overcommit", 'o': "output",
	'p': "partition", 'Q': "quiet", 'q': "qos", 'S': "core-spec", 's': "oversubscribe", 't': "time", 'v': "verbose",
	'W': "wait", 'w': "nodelist", 'x': "exclude",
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
	line = bareRegistryMark.ReplaceAllString(line, `$1'#'$2`)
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

// longName expands an alias, or an abbreviation that fits only one option.
func longName(name string) string {
	if long, isAlias := aliases[name]; isAlias {
		return long
	}
	var fits []string
	for _, known := range knownNames() {
		if strings.HasPrefix(known, name) {
			fits = append(fits, known)
		}
	}
	if len(fits) == 1 {
		return fits[0]
	}
	return name
}
