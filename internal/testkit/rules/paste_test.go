package rules

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"mvdan.cc/sh/v3/syntax"
)

// TestShellBlocksCanBePasted checks that the shell blocks of all Markdown files mean the same at the
// prompts of bash and of zsh, the shell of macOS, with their default options.
func TestShellBlocksCanBePasted(t *testing.T) {
	found := 0
	for _, name := range files(t, ".md") {
		for _, block := range pastedBlocks(read(t, name)) {
			found++
			for _, p := range pasteProblems(block.text) {
				t.Errorf("%s:%d: %s", name, block.fence+p.line, p.text)
			}
		}
	}
	if found < 300 {
		t.Errorf("found only %d shell blocks", found)
	}
}

// shellBlock is text that a reader pastes at a prompt.
type shellBlock struct {
	fence int // the number of the line before the text
	text  string
}

var fencedBlock = regexp.MustCompile("(?ms)^(<!-- test: file [^\n]*\n)? *```(\\w*)\n(.*?)^ *```$")

// pastedBlocks returns a page's shell blocks, and the commands of its transcripts. It leaves out the blocks
// that are files, which start with #! or have the marker of a file.
func pastedBlocks(page string) []shellBlock {
	var blocks []shellBlock
	for _, at := range fencedBlock.FindAllStringSubmatchIndex(page, -1) {
		language := page[at[4]:at[5]]
		text := page[at[6]:at[7]]
		fence := strings.Count(page[:at[6]], "\n")
		if at[2] >= 0 || strings.HasPrefix(text, "#!") {
			continue
		}

		switch language {
		case "sh", "bash", "zsh", "shell", "":
			blocks = append(blocks, shellBlock{fence, text})
		case "console":
			for i, line := range strings.Split(text, "\n") {
				if command, ok := strings.CutPrefix(line, "$ "); ok {
					blocks = append(blocks, shellBlock{fence + i, command})
				}
			}
		}
	}
	return blocks
}

// pasteProblem is a reason why a block cannot be pasted.
type pasteProblem struct {
	line int
	text string
}

// pasteChecker collects the problems of one block.
type pasteChecker struct {
	text     string
	problems []pasteProblem
}

var (
	// The escapes are removed before these patterns are applied.
	escaped       = regexp.MustCompile(`(?s)\\.`)
	historyEvent  = regexp.MustCompile(`![^\s=]`)
	notLocalFiles = regexp.MustCompile(`^-|[:=]`)
	// zsh applies a subscript or a modifier that follows a variable without braces.
	zshSuffix   = regexp.MustCompile(`^(\[|:[aAcefFghlPqQrsStuwW&])`)
	placeholder = regexp.MustCompile(`^<[\w -]*\w>`)

	bashBuiltins = []string{"mapfile", "readarray", "shopt"}
	zshVariables = []string{"argv", "commands", "fpath", "history", "options", "path", "prompt", "status"}
)

func pasteProblems(text string) []pasteProblem {
	file, err := syntax.NewParser(syntax.KeepComments(true)).Parse(strings.NewReader(text), "")
	if err != nil {
		return []pasteProblem{{1, fmt.Sprintf("the block does not parse: %v", err)}}
	}

	c := pasteChecker{text: text}
	for i, line := range strings.Split(text, "\n") {
		if strings.Contains(line, "\t") {
			c.problems = append(c.problems, pasteProblem{i + 1, `a tab may start completion; use spaces or $'\t'`})
		}
	}
	syntax.Walk(file, c.visit)
	return c.problems
}

func (c *pasteChecker) report(n syntax.Node, advice string) {
	source := c.text[n.Pos().Offset():n.End().Offset()]
	c.problems = append(c.problems, pasteProblem{int(n.Pos().Line()), fmt.Sprintf("%.60q: %s", source, advice)})
}

func (c *pasteChecker) visit(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Comment:
		c.report(n, "# starts no comment in zsh; move the text out of the block")
	case *syntax.Redirect:
		return c.checkRedirect(n)
	case *syntax.CallExpr:
		c.checkCommand(n.Args)
	case *syntax.WordIter:
		for _, item := range n.Items {
			c.checkArgument(item)
		}
		c.checkName(n.Name)
	case *syntax.Assign:
		c.checkName(n.Name)
	case *syntax.ParamExp:
		c.checkExpansion(n)
		return false // the name in $! is no history event
	case *syntax.Lit:
		withNext := c.text[n.Pos().Offset():min(int(n.End().Offset())+1, len(c.text))]
		if historyEvent.MatchString(escaped.ReplaceAllString(withNext, "")) {
			c.report(n, "! expands the history; use single quotes")
		}
	}
	return true
}

// checkRedirect reports whether the shell expands the parts of the redirection.
func (c *pasteChecker) checkRedirect(r *syntax.Redirect) bool {
	if placeholder.MatchString(c.text[r.OpPos.Offset():]) {
		c.report(r, "a placeholder in angle brackets redirects; write it in capitals")
	}
	isQuotedDocument := r.Hdoc != nil && r.Word.Lit() == ""
	return !isQuotedDocument
}

func (c *pasteChecker) checkName(name *syntax.Lit) {
	if name != nil && slices.Contains(zshVariables, name.Value) {
		c.report(name, "zsh reserves this variable; rename it")
	}
}

func (c *pasteChecker) checkExpansion(p *syntax.ParamExp) {
	if p.Short && zshSuffix.MatchString(c.text[p.End().Offset():]) {
		c.report(p, "zsh reads on after the name; put the name in braces")
	}
	changesCase := p.Exp != nil && strings.ContainsAny(p.Exp.Op.String(), "^,")
	hasIndex := p.Index != nil && c.text[p.Index.Pos().Offset()] != '@'
	if p.Excl || changesCase || hasIndex {
		c.report(p, "zsh lacks this expansion, or counts from 1")
	}
}

func (c *pasteChecker) checkCommand(words []*syntax.Word) {
	if len(words) == 0 {
		return
	}
	name := words[0].Lit()
	if slices.Contains(bashBuiltins, name) {
		c.report(words[0], "zsh lacks this command")
	}
	if name == "exit" || name == "set" {
		c.report(words[0], "this may close the reader's shell; make the block a script")
	}

	for _, word := range words {
		if word.Lit() != "[" {
			c.checkArgument(word)
		}
		source := c.text[word.Pos().Offset():word.End().Offset()]
		if name == "echo" && strings.Contains(source, `\n`) {
			c.report(word, "only the echo of zsh expands escapes; use printf")
		}
	}
}

// checkArgument checks the unquoted parts of a word. It accepts a * that can name the reader's files.
func (c *pasteChecker) checkArgument(word *syntax.Word) {
	unquoted := ""
	for _, part := range word.Parts {
		switch part := part.(type) {
		case *syntax.Lit:
			unquoted += escaped.ReplaceAllString(part.Value, "_")
		case *syntax.ParamExp:
			if syntax.ValidName(part.Param.Value) {
				c.report(part, "only bash splits a variable into words; put it in double quotes")
			}
			unquoted += "_"
		case *syntax.ExtGlob:
			c.report(part, "this pattern needs an option of bash")
		default:
			unquoted += "_"
		}
	}

	strayStar := strings.Contains(unquoted, "*") && notLocalFiles.MatchString(unquoted)
	if strayStar || strings.ContainsAny(unquoted, "?[") {
		c.report(word, "zsh refuses a pattern that matches no file; quote it")
	}
	if len(unquoted) > 1 && unquoted[0] == '=' {
		c.report(word, "zsh replaces =NAME with the path of a command; quote it")
	}
}

func TestPasteProblems(t *testing.T) {
	for text, want := range map[string]string{
		"go test # all":                   "comment",
		"# First:\ngo test":               "comment",
		"x=$(\n# why\ndate)":              "comment",
		"pip install .[dask]":             "matches no file",
		"curl http://a/b?c":               "matches no file",
		"scp host:*.txt .":                "matches no file",
		"grep --include=*.go x":           "matches no file",
		"for x in a[1]; do :; done":       "matches no file",
		"ls @(a|b)":                       "option of bash",
		`echo "done!now"`:                 "history",
		`echo "done!"`:                    "history",
		"echo a!b":                        "history",
		"cat <<END\na!b\nEND":             "history",
		"flags='-a -l'; ls $flags":        "splits",
		"for x in $all; do :; done":       "splits",
		`scp a "$host:tmp"`:               "braces",
		`echo "$name[1]"`:                 "braces",
		`echo "${all[0]}"`:                "counts from 1",
		`echo "${name^^}"`:                "lacks this expansion",
		`echo "${!name}"`:                 "lacks this expansion",
		"[ a == b ]":                      "=NAME",
		"meshnode job logs <job> --all":   "placeholder",
		"meshnode job logs <job>":         "does not parse",
		"status=1":                        "reserves",
		"for path in a; do :; done":       "reserves",
		"mapfile lines":                   "lacks this command",
		"set -e":                          "close",
		`echo 'a\nb'`:                     "printf",
		"cut -d '\t'":                     "tab",
		"echo 'a # b!c?' \"#\" \\? a#b":   "",
		"cat <<'END'\n# a!b $c[1]\nEND":   "",
		"wc -l *.txt data/*":              "",
		`[ a != "$b" ] && ! false`:        "",
		"sleep 1 & wait $!":               "",
		`curl "$host:80" "${host}:tmp"`:   "",
		"sort <in >out; kill $(cat pids)": "",
	} {
		got := pasteProblems(text)
		if want == "" && len(got) > 0 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%q has the problems %v, want %q", text, got, want)
		}
	}
}

func TestPastedBlocks(t *testing.T) {
	page := strings.ReplaceAll(`~sh
one
~
<!-- test: file job.sh -->
~sh
# a file
~
~sh
#!/bin/sh
~
~text
output
~
  ~bash
  two
  ~
~console
$ three
output
~
`, "~", "```")
	want := []shellBlock{{1, "one\n"}, {14, "  two\n"}, {17, "three"}}
	if got := pastedBlocks(page); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
