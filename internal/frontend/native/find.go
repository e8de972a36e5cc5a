package native

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// launchers run a program that their arguments name.
var launchers = []string{"env", "exec", "mpiexec", "mpirun", "nice", "nohup", "srun", "stdbuf", "taskset", "time", "timeout"}

var (
	// launcherSetting matches an option, a number, an assignment, and a value that only a run can tell.
	launcherSetting = regexp.MustCompile(`^-|^\d[^/]*$|=|^` + regexp.QuoteMeta(shelltext.Unknown) + `$`)
)

// Job is what a job runs and sends. Relative paths start in the working directory.
type Job struct {
	Code                string   // for a shell
	Files               []string // paths and patterns
	Project, ProjectAll bool
	Flat                bool // tasks get the files by their base names
}

// Find returns the compiled programs that a job sends, and that its code calls by a path.
func Find(j Job) (found []Program) {
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil // nothing can be sent from there
	}

	sends := j.sendsFrom(dir)
	outside := shelltext.Context{Lookup: func(string) (string, bool) { return "", false }, Read: shelltext.ReadFile}
	seen := map[string]bool{}
	calls := shelltext.Parse(j.Code).Calls(outside, dir, os.Getenv("HOME"))
	for _, call := range calls {
		name := programOf(call.Words)
		local := j.localPath(call.Dir, name)
		if name == "" || seen[local] {
			continue
		}
		seen[local] = true
		if p, ok := readHeader(local); ok && sends(local) {
			p.Name = name
			p.Alone = len(calls) == 1
			found = append(found, p)
		}
	}
	return found
}

// programOf returns the path of the program that a command runs, or "" if the shell searches for it.
func programOf(words []string) string {
	for _, word := range words {
		switch {
		case slices.Contains(launchers, filepath.Base(word)), launcherSetting.MatchString(word):
		case strings.Contains(word, "/"):
			return word
		default:
			return ""
		}
	}
	return ""
}

// localPath returns the file that a task means by a name in a directory.
func (j *Job) localPath(dir, name string) string {
	for _, file := range j.Files {
		_, remote := bundle.Marked(file)
		if j.Flat {
			remote = filepath.Base(file)
		}
		if filepath.Clean(remote) == filepath.Clean(name) {
			return absolute(dir, file)
		}
	}
	return absolute(dir, name)
}

// sendsFrom returns a function that reports whether the job sends an absolute path. It lists the project only if
// the answer depends on it.
func (j *Job) sendsFrom(dir string) func(local string) bool {
	preview := sync.OnceValues(func() (func(string) bool, error) { return new(project.Listing).Preview(dir, j.ProjectAll) })
	return func(local string) bool {
		if slices.ContainsFunc(j.Files, func(file string) bool { return covers(absolute(dir, file), local) }) {
			return true
		}
		name, err := filepath.Rel(dir, local)
		if !j.Project || err != nil || !filepath.IsLocal(name) {
			return false
		}
		includes, err := preview()
		return err == nil && includes(name)
	}
}

// covers reports whether a path or a pattern names a file, or a directory above it.
func covers(pattern, local string) bool {
	for ; local != filepath.Dir(local); local = filepath.Dir(local) {
		if matches, _ := filepath.Match(pattern, local); matches || pattern == local {
			return true
		}
	}
	return false
}

func absolute(dir, name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(dir, name)
}
