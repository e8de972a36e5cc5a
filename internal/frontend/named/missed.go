package named

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// A command's text does not show all that it reads, as in "xargs cat <list". It may then go on without a file, and
// still exit with status 0. Its standard error often tells.

// maxMissed bounds the paths that a message names.
const maxMissed = 3

// skippedByPython ends a notice about a directory of modules. An import that needs that fails by itself.
const skippedByPython = "skipping sys.path append"

var (
	missingText = regexp.MustCompile(`(?i)no such file|not found|nonexistent|does not exist|doesn't exist|can(no|')t (open|find|cd|stat|access)`)
	// writingText matches what such a line says if the task has tried to write.
	writingText = regexp.MustCompile(`(?i)creat|redirect|writ`)
	pathText    = regexp.MustCompile("['\"‘`]([^'\"’]+)['\"’]|([^\\s'\":,()\\[\\]]+)")
	// taskHome matches the home directory of a confined task.
	taskHome = regexp.MustCompile(`^/.*/tasks/\d+/\d+/home/`)
)

// Missed holds the local paths that a task has reported as missing.
type Missed struct {
	// Inputs exist here. So do Dirs, in which the task has missed something that may be an output.
	Inputs, Dirs []string

	finder *Finder
}

// Missed examines a task's standard error. Had reports whether the task had a path, because it got or made it.
func (f *Finder) Missed(stderr string, had func(name string) bool) Missed {
	missed := Missed{finder: f}
	add := func(to *[]string, name string) {
		isNew := len(*to) < maxRemembered && !slices.Contains(*to, name)
		isUnsent := name != "." && !had(name) && !f.isMounted(name)
		if isNew && isUnsent && f.isData(withHome(name)) {
			*to = append(*to, name)
		}
	}
	for line := range strings.Lines(stderr) {
		for _, name := range Reported(line) {
			switch local := withHome(name); {
			case f.stat(local) != nil:
				add(&missed.Inputs, name)
			case !f.isDir(path.Dir(local)):
			case writingText.MatchString(line):
				add(&missed.Inputs, path.Dir(name))
			default:
				add(&missed.Dirs, path.Dir(name))
			}
		}
	}
	return missed
}

// Reported returns the paths in the lines of standard error that report something as missing.
func Reported(stderr string) (names []string) {
	for line := range strings.Lines(stderr) {
		if missingText.MatchString(line) && !strings.Contains(line, skippedByPython) {
			names = append(names, pathsIn(line)...)
		}
	}
	return names
}

func pathsIn(line string) (names []string) {
	for _, m := range pathText.FindAllStringSubmatchIndex(line, -1) {
		isQuoted, word := m[2] >= 0, line[m[0]:m[1]]
		rest, hasColon := strings.CutPrefix(line[m[1]:], ":")
		precedesReason := m[0] > 0 && hasColon
		isReporter := m[0] == 0 && hasColon && strings.Contains(rest, ":")
		mayBePath := isQuoted || precedesReason || strings.ContainsAny(word, "./")
		if !isReporter && mayBePath {
			names = append(names, path.Clean(taskHome.ReplaceAllString(strings.Trim(word, "'\"‘’`"), "~/")))
		}
	}
	return names
}

// Problem says which inputs the task has missed, or is "".
func (m Missed) Problem() string {
	if len(m.Inputs) == 0 {
		return ""
	}
	return "it did not find " + termtext.Printable(quantity.JoinUpTo(m.Inputs, ", ", maxMissed)) + ", which only this machine has"
}

// Hint says how the task gets what it has missed, or is "".
func (m Missed) Hint() string {
	switch {
	case len(m.Inputs)+len(m.Dirs) == 0:
		return ""
	case m.finder.job.OnWorker:
		return "the paths are the worker's; put the files there, or run without --workdir and send them"
	case len(m.Inputs) == 0:
		return fmt.Sprintf("if it writes to the directory %s, add %s", termtext.Printable(m.Dirs[0]), m.flagsFor(m.Dirs[0]))
	}

	name := m.Inputs[0]
	dir := path.Dir(name)
	hasSibling := slices.ContainsFunc(m.Inputs[1:], func(other string) bool { return path.Dir(other) == dir })
	isHidden := strings.Contains("/"+dir, "/.") // such directories often hold credentials
	if hasSibling && !isHidden && m.finder.isData(withHome(dir)) {
		name = dir
	}
	return "its text does not name " + termtext.Printable(name) + "; to send that, add " + m.flagsFor(name)
}

func (m Missed) flagsFor(name string) string {
	return termtext.Printable(m.finder.flagsFor(name, withHome(name)))
}
