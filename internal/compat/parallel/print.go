package parallel

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// Tagged writes lines with a tag and a tab before each.
type Tagged = shellcmd.Tagged

// ParseResults parses the value of --results.
func ParseResults(text string, syntax Syntax) (*Template, error) {
	if text == "-" || slices.Contains([]string{".csv", ".tsv", ".json"}, strings.ToLower(path.Ext(text))) {
		return nil, fmt.Errorf("%s asks for a table of results, which is not supported; name a directory, and use --joblog for a table of exit statuses", text)
	}
	return Parse(text, syntax)
}

// ResultFiles returns the paths of a job's results. They are in a directory below dir that is named
// after the job's arguments (1/FIRST/2/SECOND, or with column names in sorted order), or after its
// number if it has none. If dir has replacement strings, it is that directory when it ends in a
// slash, and otherwise the file for standard output.
func ResultFiles(dir *Template, j *Job, names []string) (stdout, stderr, seq string) {
	name := dir.Render(j)
	switch {
	case !dir.Uses():
		name = filepath.Join(name, resultDir(j, names))
	case !strings.HasSuffix(name, "/"):
		return name, name + ".err", name + ".seq"
	}
	return filepath.Join(name, "stdout"), filepath.Join(name, "stderr"), filepath.Join(name, "seq")
}

func resultDir(j *Job, names []string) string {
	if len(j.Args) == 0 {
		return strconv.Itoa(j.Seq)
	}
	pairs := make([][2]string, len(j.Args))
	for i, arg := range j.Args {
		pairs[i] = [2]string{strconv.Itoa(i + 1), arg}
		if i < len(names) {
			pairs[i][0] = names[i]
		}
	}
	if len(names) > 0 {
		slices.SortStableFunc(pairs, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	}
	var parts []string
	for _, p := range pairs {
		parts = append(parts, fileName(p[0]), fileName(p[1]))
	}
	return filepath.Join(parts...)
}

// maxFileName is the longest name that file systems accept.
const maxFileName = 255

// cutMark is the number of hash bytes that replace the end of an overlong name.
const cutMark = 8

// argumentToName escapes the characters that a file name cannot contain.
var argumentToName = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\x00", `\0`, "/", `\_`)

// fileName converts an argument to a directory name.
func fileName(arg string) string {
	name := argumentToName.Replace(arg)
	switch name {
	case "":
		return `\z` // GNU parallel omits the directory, which lets two jobs collide
	case ".", "..":
		return `\` + name
	}
	if len(name) <= maxFileName {
		return name
	}
	// The hash keeps truncated arguments distinct.
	sum := sha256.Sum256([]byte(name))
	return name[:maxFileName-2*cutMark-1] + "~" + hex.EncodeToString(sum[:cutMark])
}

var tagEscape = regexp.MustCompile(`\\([tnr]|[0-7]{1,3})`)

// ParseTag parses the value of --tagstring, which may contain \t, \n, \r and octal escapes.
func ParseTag(text string, syntax Syntax) (*Template, error) {
	var wrong error
	text = tagEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if s, ok := map[byte]string{'t': "\t", 'n': "\n", 'r': "\r"}[escape[1]]; ok {
			return s
		}
		code, err := strconv.ParseUint(escape[1:], 8, 8)
		if err != nil || code == 0 {
			wrong = fmt.Errorf(`%s is not supported: an octal escape must be between \1 and \377`, escape)
		}
		return string([]byte{byte(code)})
	})
	if wrong != nil {
		return nil, wrong
	}
	return Parse(text, syntax)
}
