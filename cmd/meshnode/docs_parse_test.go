package main_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// docBlock is a fenced code block of a Markdown page. An HTML comment on the line before the
// fence tells the tests how to treat it:
//
//	<!-- test: skip: REASON -->    do not run the block; its meshnode commands are still checked
//	<!-- test: file NAME -->       save the block in the working directory
//	<!-- test: needs PROGRAM -->   run the block only if the program is installed
//	<!-- test: status N -->        the block must fail with that exit status
//	<!-- test: on NODE -->         run the block as on the machine of that node
//
// In a recipe, <!-- test: do NAME --> stands alone, and calls the action of that name.
//
// Without a comment, sh and python blocks are run, and a text block is the expected output of
// the block before it. Go blocks are left to TestDocsCompile in internal/testkit/rules.
// Anything else is an error, so no block is skipped silently.
type docBlock struct {
	line   int
	lang   string
	text   string
	skip   string
	file   string
	needs  string
	status int
	node   string
	action string
	output string
}

func (b docBlock) runs() bool {
	return b.skip == "" && b.file == "" && (b.lang == "sh" || b.lang == "python")
}

var (
	docDirective = regexp.MustCompile(`^<!-- test: (?:skip: (\S.*)|file (\S+)|needs (\S+)|status ([1-9]\d?)|on (\S+)) -->$`)
	docAction    = regexp.MustCompile(`^<!-- test: do (\S+) -->$`)
)

// parseDocBlocks returns the code blocks of a page.
func parseDocBlocks(page string) ([]docBlock, error) {
	var blocks []docBlock
	lines := strings.Split(page, "\n")
	for i := 0; i < len(lines); i++ {
		if m := docAction.FindStringSubmatch(lines[i]); m != nil {
			blocks = append(blocks, docBlock{line: i + 1, action: m[1]})
			continue
		}
		var b docBlock
		if m := docDirective.FindStringSubmatch(lines[i]); m != nil {
			b.skip, b.file, b.needs, b.node = m[1], m[2], m[3], m[5]
			b.status, _ = strconv.Atoi(m[4]) // 0 for the other markers
			if i++; i == len(lines) || !strings.HasPrefix(lines[i], "```") {
				return nil, fmt.Errorf("line %d: a test comment must be followed by a code block", i)
			}
		}
		lang, fence := strings.CutPrefix(lines[i], "```")
		if !fence {
			if s := strings.TrimLeft(lines[i], " \t>"); strings.HasPrefix(s, "```") || strings.HasPrefix(s, "~~~") || strings.HasPrefix(s, "<!-- test") {
				return nil, fmt.Errorf("line %d: malformed test comment or unsupported fence", i+1)
			}
			continue
		}
		length := slices.Index(lines[i+1:], "```")
		if length < 0 {
			return nil, fmt.Errorf("line %d: the code block is not closed", i+1)
		}
		b.line, b.lang, b.text = i+1, lang, strings.Join(lines[i+1:i+1+length], "\n")+"\n"
		i += length + 1
		switch last := len(blocks) - 1; {
		case b.runs() || b.skip != "" || b.file != "" || b.lang == "go":
			blocks = append(blocks, b)
		case b.lang == "text" && last >= 0 && blocks[last].runs() && blocks[last].output == "":
			blocks[last].output = b.text
		default:
			return nil, fmt.Errorf("line %d: nothing tests this %q block; mark it with <!-- test: skip: REASON -->", b.line, b.lang)
		}
	}
	return blocks, nil
}

// matchesOutput reports whether got is the output that a page shows. "..." matches any text
// within a line, and any number of lines when it is alone on its line. A run of spaces matches
// any other, because column widths vary.
func matchesOutput(shown, got string) bool {
	var pattern strings.Builder
	for line := range strings.Lines(shown) {
		if line == "...\n" {
			pattern.WriteString(`(?:.*\n)*`)
			continue
		}
		line = strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, `.*`)
		pattern.WriteString(` *` + spaceRun.ReplaceAllString(line, ` +`))
	}
	return regexp.MustCompile(`\A` + pattern.String() + `\z`).MatchString(got)
}

var (
	spaceRun     = regexp.MustCompile(` +`)
	substitution = regexp.MustCompile(`\$\((meshnode [^()]*)\)`)
	// shellToken matches a comment, an operator that ends a command, or a word with its quotes.
	shellToken = regexp.MustCompile(`#.*|[\n|;&<>]|(?:'[^']*'|"[^"]*"|\\.|[^\s|;&<>'"\\])+`)
)

// meshnodeCommands returns the arguments of each meshnode command in a shell script, including
// those in command substitutions and those run through ssh or sudo. Quotes are not removed.
func meshnodeCommands(script string) [][]string {
	var found [][]string
	for _, m := range substitution.FindAllStringSubmatch(script, -1) {
		found = append(found, meshnodeCommands(m[1])...)
	}
	script = strings.ReplaceAll(substitution.ReplaceAllString(script, "VALUE"), "\\\n", " ")
	var command []string
	for _, token := range shellToken.FindAllString(script+"\n", -1) {
		if !strings.ContainsAny(token[:1], "#\n|;&<>") {
			command = append(command, token)
			continue
		}
		at := slices.Index(command, "meshnode")
		if at == 0 || at > 0 && (command[0] == "ssh" || at == 1 && command[0] == "sudo" || strings.Contains(command[at-1], "=")) {
			found = append(found, command[at+1:])
		}
		command = nil
	}
	return found
}

func TestParseDocBlocks(t *testing.T) {
	for page, valid := range map[string]bool{
		"```sh\ntrue\n```\n\n```text\nx\n```":                       true,
		"<!-- test: skip: needs systemd -->\n```ini\nx\n```":        true,
		"<!-- test: status 1 -->\n```sh\nfalse\n```":                true,
		"<!-- test: on two -->\n```sh\ntrue\n```":                   true,
		"<!-- test: do sleep -->\n\nText.":                          true,
		"<!-- test: do -->":                                         false,
		"```ini\nx\n```":                                            false,
		"```\nx\n```":                                               false,
		"```text\nx\n```":                                           false,
		"```sh\ntrue":                                               false,
		"  ```sh\n  true\n  ```":                                    false,
		"<!-- test: skip: -->\n```sh\ntrue\n```":                    false,
		"<!-- test: skip: slow -->\n\n```sh\ntrue\n```":             false,
		"<!-- test: skip: slow -->\n```sh\nx\n```\n```text\nx\n```": false,
	} {
		if _, err := parseDocBlocks(page); (err == nil) != valid {
			t.Errorf("%q: got error %v, want valid = %v", page, err, valid)
		}
	}
}

func TestMatchesOutput(t *testing.T) {
	for _, c := range []struct {
		shown, got string
		want       bool
	}{
		{"a  b\n", "  a b\n", true},
		{"a ...\n...\n", "a 1\nb\nc\n", true},
		{"a\n", "a\nb\n", false},
		{"a...\n", "a\nb\n", false},
		{"a\tb\n", "a b\n", false},
	} {
		if got := matchesOutput(c.shown, c.got); got != c.want {
			t.Errorf("matchesOutput(%q, %q) = %v, want %v", c.shown, c.got, got, c.want)
		}
	}
}

func TestMeshnodeCommands(t *testing.T) {
	got := fmt.Sprint(meshnodeCommands(`sudo install meshnode /bin # meshnode no
ssh one meshnode invite | meshnode start \
  --join "$(meshnode status)" > log
meshnode each 'a | b {#}' ::: x`))
	if want := `[[status] [invite] [start --join "VALUE"] [each 'a | b {#}' ::: x]]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
