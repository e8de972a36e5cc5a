// Package script builds the job of meshnode submit: a script or a command that runs once, or once
// for each index of an array. Its tasks are shell commands like those of meshnode each, and package
// bundle packs their files.
//
// [Build] reads local files and runs nothing. It is safe for concurrent use.
package script

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/data/bundlefile"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/parallel"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// Stage is the name of the stage that runs the script.
	Stage = "script"
	// MaxRunTime is the longest that a job can run while its result is kept for the default time.
	MaxRunTime = protocol.MaxLife - protocol.KeepFor
	// placeholder stands for the array index in the names of returned files.
	placeholder = "{}"
	// DefaultGrace is the default time between SIGTERM and SIGKILL.
	DefaultGrace = shellcmd.ScriptGrace
	// defaultLog is the default size of a run's log, which includes standard output.
	defaultLog = 16 << 20
	// maxTitle bounds the command in the job's default name.
	maxTitle = 200
)

// Options describes a job.
type Options struct {
	// Words are a script and its arguments or, with IsCommand, a command on the worker. A command of
	// one word is shell code.
	Words     []string
	IsCommand bool
	Files     []string      // files, directories and patterns to send, local or in the shared tree
	Returns   []string      // files, directories and patterns to bring back
	Sharer    bundle.Sharer // see bundle.Rules
	Fetch     bundle.Fetch  // likewise
	Array     Array         // the zero value is a single task
	Timeout   time.Duration
	Grace     time.Duration // 0 means DefaultGrace
	Output    int64         // limit of one task's output; 0 means no limit
	Flat      bool          // the tasks of an array return their files into one directory
	// Workdir is an absolute directory on the worker in which a command runs. Such a job sends and returns no files.
	Workdir string
	// Project sends the working directory without what Git ignores, and returns what changes in it.
	Project bool
	// Slurm means that the script expects a shared file system, and FilesImplied that Files replaces one.
	Slurm, FilesImplied bool
	Places              []shellcmd.Place // see bundle.Rules
	// InImage means that the tasks have an image's programs and paths, and not their nodes'.
	InImage bool
	// EntryPoint means that the image's entry point gets the script, or the words of a command, as its arguments.
	// The first word of such a command is shellcmd.EntryPoint.
	EntryPoint bool
	// Logs are names like those of the files that Adapt sets as Stdout and Stderr, from the working directory. A
	// project's may lead out of it.
	Logs []string
	// Adapt, if set, may change the command of each task. The files that it names as Stdout and Stderr are returned.
	Adapt func(e *shellcmd.Command, task int)
	// Spec holds the job's other settings, such as its name, environment and requirements.
	Spec api.JobSpec
}

// Job is a job that is ready to submit.
type Job struct {
	Spec api.JobSpec
	// Returns selects the files that each task reports. Their names are relative to the directory that
	// receives them.
	Returns [][]shellcmd.Return

	Notes  []string // about the files that are sent
	Unsent []Unsent // the paths that the script names in vain

	options   Options
	packed    *bundle.Packed
	dir       string // the tasks' working directory
	physical  string // the caller's, without links
	samePaths bool
	places    []shellcmd.Place
	outside   []shellcmd.Return // those of Returns that lead out of the project
	mentions  []shelltext.Mention
}

// Saw is like bundle.Packed.Saw for the name under which a task reports a file.
func (j *Job) Saw(name string) func(fs.FileInfo) bool {
	if len(j.Spec.After) > 0 { // the task may have got another job's version instead
		return nil
	}
	return j.packed.Saw(path.Join(j.dir, bundle.FromDir(j.physical, j.Local(name))))
}

// HasWorkdir reports whether the tasks run in a directory of their node, to which no files can be sent.
func (j *Job) HasWorkdir() bool { return j.options.Workdir != "" }

// Build writes the job's commands and files to set, which must stay open until the job is submitted.
// It calls warn for files that it cannot send.
func Build(o Options, set bundlefile.Writer, warn func(string)) (*Job, error) {
	dir, physical, err := workingDirs()
	if err != nil {
		return nil, err
	}
	typed := returnChanges(&o, physical)
	if err := prepareService(&o); err != nil {
		return nil, err
	}
	if err := checkReturns(o); err != nil {
		return nil, err
	}
	rules := &bundle.Rules{
		Dir: dir, Sharer: o.Sharer, Fetch: o.Fetch,
		SamePaths: o.SamePaths(), Project: o.Project, Places: o.Places,
	}
	e := shellcmd.Command{
		Seq: 1, Dir: o.Workdir, Timeout: o.Timeout, Grace: cmp.Or(o.Grace, DefaultGrace), Limit: o.Output, Terminal: o.Spec.Access.Shell,
	}
	if rules.Base, err = describe(o, physical, &e); err != nil {
		return nil, err
	}
	mentions := o.mentions()
	rules.NamesHome = o.Project && slices.ContainsFunc(mentions, func(m shelltext.Mention) bool { return startsAtHome(m.Path) })
	if !o.IsCommand {
		rules.Script = o.Words[0]
	}
	b, err := bundle.New(set, rules, nil, warn)
	if err != nil {
		return nil, err
	}
	var layout bundle.Layout // lets the task find the directories that its outputs go to
	for _, name := range o.Logs {
		layout.Logs = append(layout.Logs, bundle.Path{Local: name, Remote: name})
	}
	for i, name := range o.Returns {
		if !strings.Contains(path.Dir(name), placeholder) {
			layout.Returns = append(layout.Returns, bundle.Path{Local: typed[i], Remote: name})
		}
	}
	packed, err := b.Pack(&e, &layout, nil)
	if err != nil {
		return nil, err
	}
	if o.Workdir == "" {
		warnUnsent(o, &e, packed, warn)
	}
	if !o.IsCommand {
		warnBashOnly(o.Words[0], warn)
	}
	job := &Job{Spec: jobSpec(o, e.Command), packed: packed, dir: e.Dir, physical: physical, samePaths: rules.SamePaths, places: e.Places}
	job.Notes = returnOutside(&o, b, physical)
	if o.Project {
		job.Notes = append(job.Notes, b.ProjectNote())
	} else if o.Slurm && !rules.SamePaths {
		job.Notes = append(job.Notes, "the script mentions "+o.hostProgram()+", so absolute paths are the worker's own; "+
			"to have your files there, "+ProjectAdvice(physical))
	}
	o.placeRanks(&e)
	job.options = o
	job.mentions = mentions
	job.Unsent = job.remedies((&finder{Job: job}).findNeeds(mentions))
	job.Spec.FileSet = b.FileSet
	job.Spec.Policy.TimeLimit = e.TimeLimit(o.Spec.Policy.Tries, MaxRunTime)
	if err := job.addTasks(b, e, warn); err != nil {
		return nil, err
	}
	input, err := set.Finish()
	job.Spec.Stages[0].Inputs = []string{input}
	return job, err
}

// addTasks stores a variant of the packed command e for each task.
func (j *Job) addTasks(b *bundle.Bundle, e shellcmd.Command, warn func(string)) error {
	o, packed, stage := j.options, j.packed, &j.Spec.Stages[0]
	known := map[shellcmd.Return]bool{}
	for i := range o.tasks() {
		own := task(o, j.physical, e, i)
		if err := cmp.Or(own.Check(), b.Seal(&own, packed)); err != nil {
			return err
		}
		if size := packed.Pieces[0][1]; size > shellcmd.MaxHead || size*int64(o.tasks()) > shellcmd.MaxHeads {
			return fmt.Errorf("the list of %d files is too long for this many tasks; send the files as an archive", len(e.Files))
		}
		var returns []shellcmd.Return
		for i, name := range own.Returns {
			r := own.ReportedAs(i)
			returns = append(returns, r)
			if _, inside := shellcmd.Below(name, e.WorkDir()); !inside && strings.HasPrefix(r.Base, bundle.OutsidePrefix+"/") && !known[r] {
				j.outside, known[r] = append(j.outside, r), true
			}
		}
		if i == 0 && own.Stdout+own.Stderr != "" && !b.FileSet.Defined() {
			warn("a worker runs an earlier release, which writes no output files; the output of its tasks is only in their logs")
		}
		stage.Pieces = append(stage.Pieces, slices.Clone(packed.Pieces))
		j.Returns = append(j.Returns, returns)
	}
	return nil
}

func checkReturns(o Options) error {
	for _, name := range o.Returns {
		leavesProject := o.Project && bundle.Leaves(name) && utf8.ValidString(name)
		switch {
		case !isReturnable(name) && !leavesProject:
			return fmt.Errorf("without --project, --return must name a file or a directory below the working directory, not %q", name)
		case path.Base(name) == "..":
			return errors.New("--return must not name a directory above the project; name what the script writes there")
		case strings.Contains(name, placeholder) && len(o.Array.Indexes) == 0:
			return fmt.Errorf("--return %s: %s stands for the index of a task, so it needs --array", name, placeholder)
		}
	}
	return nil
}

// isReturnable reports whether a name is that of the working directory, or of something below it.
func isReturnable(name string) bool {
	if name == "" || !utf8.ValidString(name) || slices.Contains(strings.Split(name, "/"), "..") {
		return false
	}
	clean := path.Clean(name)
	return clean == "." || shellcmd.Inside(clean)
}

// task returns the command of the i-th task. The returned files of an array go into a directory for
// each task, unless all their names contain its index.
func task(o Options, physical string, e shellcmd.Command, i int) shellcmd.Command {
	index, dir := "", ""
	if len(o.Array.Indexes) > 0 {
		e.Seq = o.Array.Indexes[i]
		index = strconv.Itoa(e.Seq)
		e.Env = []string{shellcmd.ArrayIndexVar + "=" + index}
		e.Label = "index " + index
		if !o.EntryPoint {
			e.Command += " # index " + index // logs and errors show the command
		}
		if !o.Flat && slices.ContainsFunc(o.Returns, func(name string) bool { return !strings.Contains(name, placeholder) }) {
			dir = e.TaskDir()
		}
	}
	if !o.Spec.Service.IsZero() {
		e.Seq = i // selects the replica, like an index
	}
	if o.Adapt != nil {
		o.Adapt(&e, i)
		if o.EntryPoint {
			e.Command = shellcmd.EntryCommand([]string{"sh", "-c", e.Command})
		}
	}
	names := slices.Clip(o.Returns)
	for _, log := range []string{e.Stdout, e.Stderr} {
		name, _ := filepath.Rel(e.WorkDir(), log) // both are relative to the task's directory
		if log != "" && !selects(names, name) {
			names = append(names, name)
		}
	}
	e.Returns, e.ReturnAs = nil, nil
	e.Patterns = len(names) > 0
	e.Changes = e.Patterns
	for _, name := range names {
		if name = strings.ReplaceAll(name, placeholder, index); path.Clean(name) == "." {
			name = shellcmd.Everything
		}
		if as := path.Join(dir, bundle.ReportedName(physical, name)); !slices.Contains(e.ReturnAs, as) {
			e.Returns = append(e.Returns, path.Join(e.Dir, name))
			e.ReturnAs = append(e.ReturnAs, as)
		}
	}
	return e
}

// selects reports whether one of the returned paths and patterns covers a name.
func selects(returns []string, name string) bool {
	return slices.ContainsFunc(returns, func(returned string) bool {
		if returned = path.Clean(returned); returned == "." {
			return !bundle.Leaves(name)
		}
		_, selected := shellcmd.ParseReturn("", returned).Match(name)
		return selected && bundle.Leaves(returned) == bundle.Leaves(name)
	})
}

// jobSpec returns the job without its inputs.
func jobSpec(o Options, command string) api.JobSpec {
	spec := o.Spec
	title := protocol.Cut(strings.ToValidUTF8(command, "?"), maxTitle)
	if o.IsCommand {
		spec.Name = cmp.Or(spec.Name, title)
	} else {
		spec.Name = cmp.Or(spec.Name, strings.ToValidUTF8(path.Base(o.Words[0]), "?"))
	}
	spec.Stages = []api.StageSpec{{Name: Stage, Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: title, Errands: true}}}}
	spec.Expire = cmp.Or(spec.Expire, MaxRunTime)
	spec.Timeout, spec.Output = spec.Expire, math.MaxInt64 // the command has its own limits
	spec.LogLimit = cmp.Or(spec.LogLimit, defaultLog)
	spec.Require.Memory = max(spec.Require.Memory, spec.Memory)
	spec.Policy.Script, spec.Policy.WaitForNode, spec.Policy.AtOnce = true, true, o.Array.AtOnce
	if spec.Policy.Priority != 0 {
		spec.Policy.Queue = protocol.ByPriority
	}
	// Python buffers its output to a pipe, so a script would seem silent until it exits.
	const unbuffered = "PYTHONUNBUFFERED="
	if !slices.ContainsFunc(spec.Env, func(v string) bool { return strings.HasPrefix(v, unbuffered) }) {
		spec.Env = append(slices.Clip(spec.Env), unbuffered+"1")
	}
	return spec
}

// describe sets the text and the script of e, and returns the local paths to send with it.
func describe(o Options, physical string, e *shellcmd.Command) (files []string, err error) {
	if len(o.Words) == 0 || strings.TrimSpace(o.Words[0]) == "" {
		return nil, errors.New("the script or command must not be empty")
	}
	add := func(local string) {
		if !slices.Contains(files, local) {
			files = append(files, local)
		}
	}
	send := func(local string) (remote string) {
		if inProject := bundle.FromDir(physical, local); o.Project && bundle.IsPlainAbsolute(local) && !bundle.Leaves(inProject) {
			local = inProject
		}
		local, remote = bundle.Marked(local)
		add(local)
		return remote
	}
	samePaths := o.SamePaths()
	for _, local := range o.Files {
		isLocal := !bundle.InTree(local) && !location.IsRemote(local)
		if _, err := os.Stat(local); err != nil && isLocal && !shellcmd.IsPattern(local) {
			if IsVolume(local) {
				return nil, fmt.Errorf("--file %s: %w; %s", local, errors.Unwrap(err), VolumeAdvice)
			}
			return nil, fmt.Errorf("--file %s: %w", local, errors.Unwrap(err))
		}
		if samePaths && bundle.IsPlainAbsolute(local) {
			add(local)
		} else {
			send(local)
		}
	}
	words := slices.Clone(o.Words)
	if !o.IsCommand {
		interpreter, err := interpreterOf(words[0])
		if err != nil {
			return nil, err
		}
		script := send(words[0])
		words[0] = "./" + script
		if interpreter != "" {
			words = slices.Insert(words, 0, interpreter)
		}
		if !utf8.ValidString(script) {
			return nil, fmt.Errorf("the name of the script %q is not valid UTF-8; rename it", script)
		}
		isProjectFile := o.Project && !bundle.Leaves(bundle.FromDir(physical, o.Words[0]))
		e.Script = script
		if strings.HasSuffix(script, ".py") && !isProjectFile {
			local, _ := bundle.Marked(o.Words[0])
			for _, module := range siblingModules(local) {
				send(strings.TrimSuffix(local, path.Base(local)) + module)
			}
		}
	}
	for _, word := range o.localWords() { // an absolute path probably exists on the worker
		if info, err := os.Stat(word); err == nil && info.Mode().IsRegular() && !path.IsAbs(word) {
			send(word)
		}
	}
	e.Command = o.commandText(words)
	return files, nil
}

// localWords returns the words that may name local files.
func (o *Options) localWords() []string {
	if o.Workdir != "" { // they name the worker's
		return nil
	}
	return o.Words
}

// commandText returns the text of the command that runs the job's words, as a worker must see them.
func (o *Options) commandText(words []string) string {
	switch {
	case o.EntryPoint && o.IsCommand:
		return shellcmd.EntryCommand(words[1:])
	case o.EntryPoint && o.Adapt == nil: // Adapt needs shell code
		return shellcmd.EntryCommand(words)
	case o.IsCommand && len(words) == 1:
		return words[0]
	}
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = parallel.Quote(word)
	}
	return strings.Join(quoted, " ")
}

// warnUnsent warns about arguments that name a local directory, which the task would not find.
func warnUnsent(o Options, e *shellcmd.Command, packed *bundle.Packed, warn func(string)) {
	for _, word := range o.Words[1:] {
		name := path.Clean(word)
		if path.IsAbs(name) || name == "." {
			continue
		}
		if info, err := os.Stat(word); err != nil || !info.IsDir() {
			continue
		}
		mentions := func(other string) bool { return strings.HasPrefix(path.Clean(other)+"/", name+"/") }
		if _, sent := packed.Input(path.Join(e.Dir, name)); !sent && !slices.ContainsFunc(slices.Concat(o.Files, o.Returns), mentions) {
			text := fmt.Sprintf("the argument %[1]s is a local directory, and is not sent; add --file %[1]s if the script reads it", parallel.Quote(word))
			if checkReturns(Options{Project: o.Project, Array: o.Array, Returns: []string{word}}) == nil {
				text += ", or --return " + parallel.Quote(word) + " if it writes there"
			}
			warn(text)
		}
	}
}
