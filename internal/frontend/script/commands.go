package script

import (
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// maxChecked bounds the inputs that a CommandCheck remembers. Those that all commands share are among the first.
const maxChecked = 4096

// Command is one of many commands that have files of their own, as in meshnode each.
type Command struct {
	Shell  *shellcmd.Command
	Layout *bundle.Layout
	Packed *bundle.Packed
}

// CommandCheck finds the local paths that such commands will lack, by the rules of Job.Unsent and Job.Missed. It is not
// safe for concurrent use.
type CommandCheck struct {
	options   Options
	physical  string
	functions string          // their definitions, until a command has been checked with them
	followed  map[string]bool // the local scripts that have been read
	checked   map[string]bool // the inputs that need no further check
}

// NewCommandCheck returns a check for commands that share some shell functions. Of the options, it reads Project,
// InImage and Spec.
func NewCommandCheck(o Options, functions string) *CommandCheck {
	o.IsCommand = true
	o.Listing = new(project.Listing)
	return &CommandCheck{
		options: o, physical: project.Physical("."), functions: functions, followed: map[string]bool{}, checked: map[string]bool{},
	}
}

// Unsent returns the paths that a command names in vain. The arguments of functions and scripts are unknown, so each
// of those is read only for the first command that has it. A pattern such as data/*.txt is also checked only once,
// because it costs a search of its directory.
func (c *CommandCheck) Unsent(command Command) []Unsent {
	job := c.jobOf(command, c.functions)
	c.functions = ""
	hasOwnFiles := len(command.Layout.Args)+len(command.Layout.Extra) > 0 // the next command may lack them
	var mentions []shelltext.Mention
	for _, m := range job.mentions {
		isInput := m.Use == shelltext.Reads
		wasChecked := isInput && c.checked[m.Path]
		if wasChecked || command.meansOwnFile(m) || command.mayWrite(job, m) {
			continue
		}
		isSettled := isInput && (!hasOwnFiles || shellcmd.IsPattern(m.Path))
		if isSettled && len(c.checked) < maxChecked {
			c.checked[m.Path] = true
		}
		mentions = append(mentions, m)
	}
	return job.unsent(mentions)
}

// Missed is like Job.Missed for a command.
func (c *CommandCheck) Missed(command Command, stderr string) []Unsent {
	returned := map[string]bool{}
	for _, p := range command.Layout.Returns {
		returned[path.Clean(p.Remote)] = true
	}
	return c.jobOf(command, "").Missed(stderr, returned)
}

// jobOf describes a command as a job, as far as the search for paths needs it.
func (c *CommandCheck) jobOf(command Command, functions string) *Job {
	o := c.options
	for _, p := range command.Layout.Returns {
		if path.Clean(p.Remote) != "." { // a project's changes do not make its ignored files results
			o.Returns = append(o.Returns, p.Remote)
		}
	}
	e := command.Shell
	return &Job{
		options: o, packed: command.Packed, dir: e.Dir, physical: c.physical, samePaths: o.Project, places: e.Places,
		mentions: shelltext.Parse(functions + e.Command).Paths(shelltext.Context{Lookup: o.lookup, Read: c.readOnce}),
	}
}

func (c *CommandCheck) readOnce(name string) string {
	if c.followed[name] {
		return ""
	}
	c.followed[name] = true
	return readHelper(name)
}

// meansOwnFile reports whether a wildcard probably stands for an argument, as in a script that reads data/$1.txt. The
// other matches then belong to other commands.
func (c Command) meansOwnFile(m shelltext.Mention) bool {
	if !strings.Contains(m.Path, shelltext.Unknown) || strings.Contains(c.Shell.Command, m.Path) {
		return false
	}
	return slices.ContainsFunc(slices.Concat(c.Layout.Args, c.Layout.Extra), func(own bundle.Path) bool {
		matches, _ := path.Match(m.Path, path.Clean(own.Remote)) // a malformed pattern matches nothing
		return matches
	})
}

// mayWrite reports whether a mention writes outside the working directory, but beside a file that the command gets or
// returns. Unlike a script, a command has such a directory without a project.
func (c Command) mayWrite(job *Job, m shelltext.Mention) bool {
	if m.Use == shelltext.Reads || !project.Leaves(m.Path) {
		return false
	}
	dir := m.Path
	if m.Use == shelltext.Writes {
		dir = path.Dir(dir)
	}
	isReturned := func(p bundle.Path) bool { return holds(dir, path.Clean(p.Remote)) }
	hasDir := !job.samePaths && job.finds(dir)
	return hasDir || slices.ContainsFunc(c.Layout.Returns, isReturned)
}
