package gitignore

import (
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/meshnode/meshnode/internal/base/bom"
)

// pattern is a line of an ignore file; see gitignore(5).
//
// The matcher of go-git 5 differs from git. For the lines "data/**" and "!data/README", it drops the README. For
// "*.log" and "!data", it keeps data/a.log.
type pattern struct {
	base     string // the directory of its file, with a final slash, or ""
	glob     string // for doublestar
	anchored bool   // it matches the path from base, and not only the last element
	dirOnly  bool
	negated  bool
}

// decode converts a file to UTF-8 with newlines. It refuses a pattern in an unknown encoding, which would silently
// match nothing.
func decode(content []byte) ([]byte, error) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(bom.Decode(content))
	for i, line := range strings.Split(text, "\n") {
		isComment := strings.HasPrefix(line, "#")
		if strings.Contains(line, "\x00") || !isComment && !utf8.ValidString(line) {
			return nil, fmt.Errorf("line %d has an unknown encoding; save the file as UTF-8", i+1)
		}
	}
	return []byte(text), nil
}

// parse returns the patterns of an ignore file in the directory dir. Like git, it skips only the byte order mark
// of UTF-8.
func parse(text, dir string) (patterns []pattern) {
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line = trimSpaces(strings.TrimRight(line, "\r\n"))
		if line == "" || line[0] == '#' {
			continue
		}
		var p pattern
		if dir != "." {
			p.base = dir + "/"
		}
		line, p.negated = strings.CutPrefix(line, "!")
		line, p.dirOnly = strings.CutSuffix(line, "/")
		p.anchored = strings.Contains(line, "/")
		p.glob = toGlob.Replace(strings.TrimPrefix(line, "/"))
		if strings.HasSuffix(p.glob, "/**") { // to Git, this does not match the directory itself
			p.glob += "/*"
		}
		patterns = append(patterns, p)
	}
	return patterns
}

// toGlob escapes braces, which mean nothing to Git, and spells out the common classes of characters.
var toGlob = strings.NewReplacer(`\\`, `\\`, `\{`, `\{`, `\}`, `\}`, "{", `\{`, "}", `\}`,
	"[:digit:]", "0-9", "[:lower:]", "a-z", "[:upper:]", "A-Z", "[:alpha:]", "a-zA-Z", "[:alnum:]", "a-zA-Z0-9")

// trimSpaces removes the spaces at the end of a line, except for one that is escaped.
func trimSpaces(line string) string {
	for strings.HasSuffix(line, " ") && !strings.HasSuffix(line, `\ `) {
		line = line[:len(line)-1]
	}
	return line
}

// matches takes a path below p.base.
func (p pattern) matches(name string, isDir bool) bool {
	if p.dirOnly && !isDir {
		return false
	}
	name = strings.TrimPrefix(name, p.base)
	if !p.anchored {
		name = path.Base(name)
	}
	matched, _ := doublestar.Match(p.glob, name) // a malformed pattern matches nothing
	return matched
}
