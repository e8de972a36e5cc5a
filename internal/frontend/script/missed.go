package script

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

const (
	readOnlyText = "Read-only file system"
	// A directory is suggested as a whole if this many of its files, or of its subdirectories, were missed.
	minFiles = 2
	minDirs  = 4
)

var (
	missingText = regexp.MustCompile(`(?i)no such file|not found|nonexistent|does not exist|doesn't exist|can(no|')t (open|find|cd|stat|access)|` + readOnlyText)
	pathText    = regexp.MustCompile(`['"‘]([^'"’]+)['"’]|([^\s'":,()\[\]]+)`)
	// taskHome matches the home directory of a confined task.
	taskHome = regexp.MustCompile(`^/.*/tasks/\d+/\d+/home/`)
)

// ReportsMissing reports whether a line of standard error may matter to Missed.
func ReportsMissing(line []byte) bool { return missingText.Match(line) }

// Missed returns the local paths that were not sent, and that a task's standard error reports as missing. It skips
// what the script creates itself, which includes the local names in returned. It also skips the paths in a project,
// for which LeftOut needs no guess.
func (j *Job) Missed(stderr string, returned map[string]bool) []Unsent {
	mentions := slices.DeleteFunc(missedMentions(stderr), j.ownTest(returned))
	f := &finder{Job: j, certain: true}
	needs := f.findNeeds(mentions)
	if j.options.Project {
		needs = slices.DeleteFunc(needs, func(n need) bool { return !project.Leaves(project.FromDir(j.physical, n.local)) })
	}
	parents := f.sharedDirs(needs, minFiles)
	grandparents := f.sharedDirs(f.sharedDirs(needs, 1), minDirs) // each input may have a directory of its own
	return j.remedies(slices.Concat(needs, parents, grandparents))
}

// MissedOwn reports whether a task's standard error reports something as missing that the job has created. With
// several ranks, another one may have done that.
func (j *Job) MissedOwn(stderr string, returned map[string]bool) bool {
	isOwn := j.ownTest(returned)
	return slices.ContainsFunc(missedMentions(stderr), func(m shelltext.Mention) bool {
		everyRankHasDir := m.Use == shelltext.Writes && j.finds(path.Dir(m.Path))
		return isOwn(m) && !everyRankHasDir
	})
}

// ownTest returns a function that reports whether the job has created a missed file, or the directory for it.
func (j *Job) ownTest(returned map[string]bool) func(shelltext.Mention) bool {
	created := j.createdFiles()
	filled := map[string]bool{} // the task had these directories, which may be here only because they have come back
	for name := range returned {
		filled[path.Dir(j.absolute(name))] = true
	}
	return func(m shelltext.Mention) bool {
		name := j.absolute(withHome(m.Path))
		if m.Use == shelltext.Writes {
			return path.Dir(name) != j.physical && filled[path.Dir(name)]
		}
		isOwn := created[name] || returned[name] || returned[project.FromDir(j.physical, name)]
		return m.Use == shelltext.Reads && isOwn
	}
}

func missedMentions(stderr string) (mentions []shelltext.Mention) {
	for line := range strings.Lines(stderr) {
		if missingText.MatchString(line) {
			mentions = append(mentions, missedIn(line)...)
		}
	}
	return mentions
}

// missedIn returns the local paths in a line that reports something as missing.
func missedIn(line string) (mentions []shelltext.Mention) {
	for _, m := range pathText.FindAllStringSubmatchIndex(line, -1) {
		quoted, bare := m[2] >= 0, line[m[0]:m[1]]
		name := path.Clean(taskHome.ReplaceAllString(strings.Trim(bare, `'"‘’`), "~/"))
		// A bare word is a name only if it looks like one, or if the reason follows it.
		rest, hasColon := strings.CutPrefix(line[m[1]:], ":")
		precedesReason := m[0] > 0 && hasColon
		if !quoted && !strings.ContainsAny(bare, "./") && !precedesReason {
			continue
		}
		if m[0] == 0 && hasColon && strings.Contains(rest, ":") { // the program that reports the error
			continue
		}
		switch local := withHome(name); {
		case exists(local) && !strings.Contains(line, readOnlyText):
			mentions = append(mentions, shelltext.Mention{Path: name})
		case !exists(path.Dir(local)):
		case strings.HasPrefix(line, "mkdir:"):
			mentions = append(mentions, shelltext.Mention{Path: name, Use: shelltext.MakesDir})
		default: // it may be an output whose directory is missing
			mentions = append(mentions, shelltext.Mention{Path: name, Use: shelltext.Writes})
		}
	}
	return mentions
}

// createdFiles returns the absolute names of the files that the script writes before it reads them.
func (j *Job) createdFiles() map[string]bool {
	created := map[string]bool{}
	for _, m := range slices.Backward(j.mentions) {
		info, err := os.Stat(withHome(m.Path))
		created[j.absolute(withHome(m.Path))] = m.Use == shelltext.Writes && err == nil && !info.IsDir()
	}
	return created
}

// sharedDirs returns the directories that hold at least count of the needed inputs. Those probably come from a
// list. It skips hidden directories, which often hold credentials.
func (j *finder) sharedDirs(needs []need, count int) (dirs []need) {
	shared := map[string]int{}
	for _, n := range j.outermost(needs) {
		if n.isOutput {
			continue
		}
		dir := path.Dir(n.local)
		shared[dir]++
		if shared[dir] != count {
			continue
		}
		isHidden := strings.Contains(j.absolute(dir), "/.")
		if !isHidden && !j.holdsProject(dir) && j.isData(dir) {
			dirs = append(dirs, need{local: dir, rooted: n.rooted})
		}
	}
	return dirs
}
