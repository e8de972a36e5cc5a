package advice

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/protocol"
)

// WordSeparator splits a shell command into words, well enough to find file names. Unlike a parser, it
// also finds those inside quotes, as in sh -c 'python3 m.py'.
var WordSeparator = regexp.MustCompile("[\\s;|&()<>'\"`]+")

// Exit statuses of shell commands.
const (
	exitNoMatch       = 1 // grep found no match
	ExitNotExecutable = 126
	ExitNoCommand     = 127
)

// FailedTask returns the hint for a failed job. It extends the general hint if it finds a likely cause.
func FailedTask(spec api.JobSpec, st api.JobStatus, general string) string {
	if st.Cause == protocol.CauseOperation {
		return "that node runs an older release: update meshnode there and restart it; meshnode peer ls shows each node's version"
	}
	if text := failedCommand(spec, st); text != "" {
		return text + "; " + general
	}
	return general
}

// failedCommand returns the likely cause of a failure in a job's native commands, or "" if it finds none.
func failedCommand(spec api.JobSpec, st api.JobStatus) string {
	if st.Cause != protocol.CauseExit {
		return ""
	}
	status := st.ExitStatus
	_, log, _ := strings.Cut(st.Error, "\n") // the end of the task's log follows a message of one line
	for _, word := range commandWords(spec) {
		name := strings.TrimPrefix(word, "./")
		shipped := slices.ContainsFunc(spec.Files, func(path string) bool { return filepath.Base(path) == name })
		missing := Mentions(log, name)
		notSearched := status == ExitNoCommand && word == name
		switch {
		case shipped && missing && notSearched:
			return fmt.Sprintf("the shell does not search the task's directory for commands: write %s instead of %s", shellword.Quote("./"+name), name)
		case shipped && status == ExitNotExecutable && missing:
			return fmt.Sprintf("%s is not executable: run chmod +x on it first, or name its interpreter, as in: exec:sh %s", name, shellword.Path(name))
		case !shipped && missing && IsLocalFile(name):
			call := ""
			if status == ExitNoCommand {
				call = ", and call it " + shellword.Quote("./"+name)
			}
			return fmt.Sprintf("%s is a local file, and tasks see only the files sent with the job: add --file %s%s", name, shellword.Quote(name), call)
		case status == exitNoMatch && slices.Contains([]string{"grep", "egrep", "fgrep", "zgrep"}, name):
			return fmt.Sprintf("%s exits with status 1 when nothing matches, which fails the task; to allow that, write exec:%s WORD || [ $? = 1 ]", name, name)
		}
	}
	return ""
}

// commandWords returns the words of all native commands in a job.
func commandWords(spec api.JobSpec) []string {
	var words []string
	for _, p := range spec.Programs() {
		if p.Kind == protocol.Exec {
			words = append(words, WordSeparator.Split(p.Command, -1)...)
		}
	}
	return slices.DeleteFunc(words, func(w string) bool { return w == "" || w == "./" })
}

// Mentions reports whether log contains name as a whole word. Both may hold arbitrary bytes.
func Mentions(log, name string) bool {
	for rest := log; name != ""; {
		at := strings.Index(rest, name)
		if at < 0 {
			return false
		}
		before := at == 0 || strings.IndexByte(" \t\r\n/'\"", rest[at-1]) >= 0
		rest = rest[at+len(name):]
		if before && (rest == "" || strings.IndexByte(" \t\r\n:'\"", rest[0]) >= 0) {
			return true
		}
	}
	return false
}

// IsLocalFile reports whether name is the relative path of a regular file.
func IsLocalFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular() && !filepath.IsAbs(name)
}
