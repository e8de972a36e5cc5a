// Package named decides what a job does about the paths in its shell code. It serves both each and submit.
//
// A path below the working directory is sent if the command may read it, and the directory of one that it writes exists
// for it. Any other path is the worker's. The worker checks those, by the list in shellcmd.Named.
//
// A [Finder] reads local files, and is not safe for concurrent use.
package named

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxRemembered bounds the local paths whose state a Finder keeps. Those that all commands share are among the first.
	maxRemembered = 4096
	// maxListed bounds the bytes of each list in shellcmd.Named.
	maxListed = 128 << 10
)

// Job has what all commands of a job share.
type Job struct {
	Project   bool
	SamePaths bool // its files appear at the submitter's absolute paths
	InImage   bool
	// OnWorker means that all paths are the worker's, as with --workdir or --onall.
	OnWorker bool
	// ReturnsAll means that every change in the working directory comes back.
	ReturnsAll bool
	IsSerial   bool     // the commands run one after another
	Files      []string // those of --file
	Mounts     []protocol.Mount
	Env        []string // the variables that the commands get, as NAME=VALUE
	Index      string   // of one task of an array; "" stands for all
	Functions  string   // the definitions of the shell functions that they get
}

// Command is one command of a job.
type Command struct {
	Code    string
	Returns []string // the paths and patterns of --return
	// Args are the arguments that are not sent as files. Declined means that the user has asked for that.
	Args     []string
	Declined bool
	Aliases  []Alias
	Script   Script // the one that Code runs, if the job sends it anyway
}

// Script is a local file that a task has under a name.
type Script struct{ Name, Local string }

// Alias says that the names with one prefix stand for the local paths with another, because an argument is sent under
// another name.
type Alias struct{ Remote, Local string }

// Locate returns the local path that a name stands for, and whether that is by one of the aliases.
func Locate(aliases []Alias, name string) (local string, isAliased bool) {
	local, longest := name, 0
	for _, a := range aliases {
		if rest, matches := strings.CutPrefix(name, a.Remote); matches && len(a.Remote) > longest {
			local, longest = a.Local+rest, len(a.Remote)
		}
	}
	return local, longest > 0
}

// Paths is what a command needs because of its text. Relative paths start at the working directory.
type Paths struct {
	Inputs []Input
	// Dirs are the local directories that must exist for it, even if nothing in them is sent. They may start with "..".
	Dirs []string
	// Uses are the relative paths that it may read, whether or not they exist here, and Writes those that it writes.
	// Only a serial job has them.
	Uses, Writes []string
	// Named has its Outputs, Appends and Gathers by their paths from the working directory.
	Named     shellcmd.Named
	NeedsBash bool
	NamesHome bool // a path starts at the home directory
}

// Input is a local file or directory at or below the working directory.
type Input struct {
	Path     string
	Optional bool // see shelltext.Mention
	IsMatch  bool // only a pattern names it
	// LosesWrite means that it is a link through which the command writes before it removes or replaces the link.
	LosesWrite bool
}

// Finder finds the paths of a job's commands.
type Finder struct {
	job      Job
	physical string // the working directory, without links
	context  shelltext.Context
	infos    map[string]fs.FileInfo // nil for a missing path
	matches  map[string][]string    // by pattern
	modules  map[string][]string    // by script
	origins  map[string]*shellcmd.Origin
}

// NewFinder returns a Finder for a job that is submitted from the working directory.
func NewFinder(job Job) *Finder {
	f := &Finder{
		job: job, physical: project.Physical("."),
		infos: map[string]fs.FileInfo{}, matches: map[string][]string{}, modules: map[string][]string{},
		origins: map[string]*shellcmd.Origin{},
	}
	f.context = shelltext.Context{Lookup: f.lookup, Read: f.readScript, Parsed: map[string]*shelltext.Script{}}
	return f
}

// lookup returns a variable that the commands get. An array's index is a pattern, because all tasks share their files.
func (f *Finder) lookup(name string) (string, bool) {
	if name == shellcmd.ArrayIndexVar || name == "SLURM_ARRAY_TASK_ID" {
		return cmp.Or(f.job.Index, "[0-9]*"), true
	}
	return shellcmd.LookupEnv(f.job.Env, name)
}

// readScript returns the shell code of a local script that a command runs, or "".
func (f *Finder) readScript(name string) string {
	if local := withHome(name); !f.job.OnWorker && !isProvided(local) {
		return shelltext.ReadFile(local)
	}
	return ""
}

// Find returns the paths of a command.
func (f *Finder) Find(c Command) Paths {
	code := shelltext.Parse(f.job.Functions + c.Code)
	if c.Script.Name != "" {
		f.context.Parsed[c.Script.Name] = shelltext.Parse(shelltext.ReadFile(c.Script.Local))
	}
	s := &search{Finder: f, command: c, mentions: code.Paths(f.context), made: map[string]bool{}, sent: map[string]int{}}
	s.found.NeedsBash = code.NeedsBash()
	for _, m := range s.mentions {
		s.add(m)
	}

	named := &s.found.Named
	named.Outputs = listed(named.Outputs)
	named.Appends = listed(named.Appends)
	named.Gathers = listed(named.Gathers)
	return s.found
}

// listed returns the distinct names that a command can carry.
func listed(names []string) (kept []string) {
	size := 0
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if size += len(name); size <= maxListed && utf8.ValidString(name) {
			kept = append(kept, name)
		}
	}
	return kept
}

// stat describes what a local path leads to, or returns nil.
func (f *Finder) stat(local string) fs.FileInfo {
	info, isKnown := f.infos[local]
	if !isKnown {
		info, _ = os.Stat(local) // most words are no paths
		if len(f.infos) < maxRemembered {
			f.infos[local] = info
		}
	}
	return info
}

func (f *Finder) isDir(local string) bool {
	info := f.stat(local)
	return info != nil && info.IsDir()
}

// nearestDir returns the nearest local directory above a path.
func (f *Finder) nearestDir(local string) string {
	dir := path.Dir(local)
	for !f.isDir(dir) && dir != path.Dir(dir) && path.Base(dir) != ".." {
		dir = path.Dir(dir)
	}
	return dir
}

// EntryCode returns code that names the paths which an image's entry point gets as its arguments.
func EntryCode(args []string) string {
	code := "entry-point"
	for _, arg := range args {
		code += " " + shellword.Quote(arg)
	}
	return code
}
