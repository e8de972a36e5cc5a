package script

import (
	"path"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

const readOnlyText = "Read-only file system"

var (
	missingText = regexp.MustCompile(`(?i)no such file|not found|nonexistent|does not exist|doesn't exist|can(no|')t (open|find|cd|stat|access)|` + readOnlyText)
	pathText    = regexp.MustCompile(`['"‘]([^'"’]+)['"’]|([^\s'":,()\[\]]+)`)
	// taskHome matches the home directory of a confined task.
	taskHome = regexp.MustCompile(`^/.*/tasks/\d+/\d+/home/`)
)

// ReportsMissing reports whether a line of standard error may matter to Missed.
func ReportsMissing(line []byte) bool { return missingText.Match(line) }

// Missed returns the local paths that were not sent, and that a task's standard error reports as missing.
func (j *Job) Missed(stderr string) []Unsent {
	var mentions []shelltext.Mention
	for line := range strings.Lines(stderr) {
		if !missingText.MatchString(line) {
			continue
		}
		for _, m := range pathText.FindAllStringSubmatchIndex(line, -1) {
			quoted, bare := m[2] >= 0, line[m[0]:m[1]]
			name := path.Clean(taskHome.ReplaceAllString(strings.Trim(bare, `'"‘’`), "~/"))
			// A bare word is a name only if it looks like one, or if the reason follows it.
			precedesReason := m[0] > 0 && strings.HasPrefix(line[m[1]:], ":")
			if !quoted && !strings.ContainsAny(bare, "./") && !precedesReason {
				continue
			}
			if exists(withHome(name)) && !strings.Contains(line, readOnlyText) {
				mentions = append(mentions, shelltext.Mention{Path: name})
			} else if exists(path.Dir(withHome(name))) { // it may be an output whose directory is missing
				mentions = append(mentions, shelltext.Mention{Path: name, Use: shelltext.Writes})
			}
		}
	}
	certain := *j // the task has really missed these, whatever its script seemed to do
	certain.options.IsCommand, certain.options.Returns, certain.made = false, nil, nil
	return certain.findUnsent(mentions)
}
