// Package plan turns the options and arguments of meshnode each into commands that are ready to
// submit. It runs nothing.
//
// [New] validates the options without reading any input. [Plan.Prepare] reads the input and packs
// the commands with their files, and [Plan.DryRun] prints them instead. A Plan is not safe for
// concurrent use.
package plan

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// defaultOutputLimit is the default limit on one command's output.
	defaultOutputLimit = 4 << 30
	// maxFileArgs bounds the arguments that -X and -m give to a command that sends or returns
	// files. It leaves room below shellcmd.MaxFiles for directories and base files.
	maxFileArgs = 1000
)

// Plan is a parsed and checked command line of each.
type Plan struct {
	Options     *Options
	Words       []string // of the command
	input       parallel.Input
	blocks      parallel.Blocks
	Halt        parallel.Halt
	Concurrency parallel.Concurrency
	stdin       io.Reader
	warn        func(text string)
	physical    string // the working directory, without links
	imageDigest string // see bundle.Rules

	// SealedEnv has the variables of --project=all or of Inherit. Like Env, they are part of each command's identity.
	SealedEnv []string
	inherited []string // those of Inherit, sorted
	// warnedOfLog means that Pending has reported commands that ran without them.
	warnedOfLog bool

	// OnLayout, if set, is called with all commands before their files are read.
	OnLayout func([]*Job)
	// OnBundle, if set, is called when the files that all commands share have been listed.
	OnBundle func(*bundle.Bundle)

	// The remaining fields can depend on the input.
	Names   []string // of the columns
	command *parallel.Command
	tag     *parallel.Template // nil for none
	Results *parallel.Template // nil for none
	Rules   bundle.Rules
	Shell   string // "" for sh
	Env     []string
	Finder  *named.Finder // set by Prepare

	argumentCode string // see Code
}

// Job is one command of a plan.
type Job struct {
	parallel.Job
	Shell  shellcmd.Command
	Layout *bundle.Layout
	Packed *bundle.Packed
	tag    string
	Tries  int
}

// New validates the options and arguments without reading any input. The plan later reads
// stdin if it is an input source, and reports warnings to warn.
func New(o *Options, args []string, stdin io.Reader, warn func(string)) (*Plan, error) {
	o.Pipe = o.Pipe || o.PipePart
	if err := cmp.Or(o.checkInput(), o.checkRun()); err != nil {
		return nil, err
	}
	words, sources, err := parallel.ParseSources(args)
	if err != nil {
		return nil, err
	}
	if err := o.resolveNodeFlags(words, sources, stdin); err != nil {
		return nil, err
	}
	p := &Plan{Options: o, Words: words, stdin: stdin, warn: warn, physical: project.Physical(".")}
	if p.input, err = o.inputSources(sources); err != nil {
		return nil, err
	}
	if o.Pipe && len(words) == 0 {
		return nil, errors.New("--pipe needs a command that reads the blocks")
	}
	if p.blocks, err = o.blocks(); err != nil {
		return nil, err
	}
	if p.Halt, err = parallel.ParseHalt(o.Halt); err != nil {
		return nil, err
	}
	if p.Concurrency, err = parallel.ParseConcurrency(o.Jobs); err != nil {
		return nil, err
	}
	if p.Shell, p.Env, err = o.environ(words); err != nil {
		return nil, err
	}
	return p, p.parseTemplates()
}

// parseTemplates parses the command and the options that contain replacement strings. It runs
// again once the column names are known.
func (p *Plan) parseTemplates() error {
	o, syntax := p.Options, p.Options.syntax(p.Names)
	var err error
	if p.command, err = parallel.ParseCommand(p.Words, syntax); err != nil {
		return err
	}
	if o.EntryPoint && p.command.UsesSlot() {
		return errors.New("--entrypoint cannot be combined with {%}; the command has the job slot in $PARALLEL_JOBSLOT")
	}
	if o.Tag && !o.OnEveryNode() { // as in GNU parallel, the node is then the only tag
		p.tag = parallel.AllArgs()
	} else if o.TagString != "" {
		if p.tag, err = parallel.ParseTag(o.TagString, syntax); err != nil {
			return fmt.Errorf("--tagstring: %w", err)
		}
	}
	if o.Results != "" {
		if p.Results, err = parallel.ParseResults(o.Results, syntax); err != nil {
			return fmt.Errorf("--results: %w", err)
		}
	}
	p.Rules = bundle.Rules{
		Args: p.sendMode(), Base: o.BaseFiles, Identify: o.Joblog != "", DryRun: o.DryRun, Fetch: o.Fetch,
		Chosen: o.BaseFiles, HasSecrets: len(o.Secrets) > 0,
		Sharer: p.Rules.Sharer, Places: p.Rules.Places, // the caller sets these after New
	}
	if p.Rules.Transfer, err = parsePatterns("--transferfile", o.TransferFiles, syntax); err != nil {
		return err
	}
	if err := shellcmd.CheckReturns(o.Returns); err != nil {
		return err
	}
	if o.Project {
		p.addProject()
	}
	returns := p.chooseReturns()
	if log := p.logFile(); log != "" {
		p.Rules.ProjectList = log + projectListSuffix
		p.Rules.Resumes = o.Resumes()
	}
	if p.Rules.Returns, err = parsePatterns("--return", returns, syntax); err != nil {
		return err
	}
	p.Rules.Dir, err = os.Getwd()
	return err
}

// projectListSuffix names bundle.Rules.ProjectList after the job log.
const projectListSuffix = ".project"

// addProject makes the rules send the working directory.
func (p *Plan) addProject() {
	o, r := p.Options, &p.Rules
	r.Project, r.SamePaths = true, true
	r.ProjectAll = o.ProjectAll
	r.NamesHome = slices.ContainsFunc(p.Words, func(word string) bool { return strings.Contains(word, "~/") || strings.Contains(word, "HOME") })
	if log := p.logFile(); log != "" {
		r.Omit = []string{log, log + projectListSuffix}
	}
}

// logFile returns the file of the job log, or "".
func (p *Plan) logFile() string {
	if log := strings.TrimPrefix(p.Options.Joblog, "+"); log != "-" {
		return log
	}
	return ""
}

func parsePatterns(flag string, texts []string, syntax parallel.Syntax) ([]bundle.Pattern, error) {
	patterns := make([]bundle.Pattern, len(texts))
	for i, text := range texts {
		var err error
		if patterns[i], err = bundle.ParsePattern(text, syntax); err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
	}
	return patterns, nil
}

// sendMode returns which arguments are sent as files. By default none are when the arguments are
// the commands, or when the commands run in a directory of the node.
func (p *Plan) sendMode() bundle.Mode {
	o := p.Options
	argsAreCommands := len(p.Words) == 0 && !o.EntryPoint
	switch {
	case o.Transfer || len(o.Trc) > 0:
		return bundle.SendAll
	case o.Given("transfer") || argsAreCommands || o.Workdir != "":
		return bundle.SendNone
	}
	return bundle.SendFiles
}

// readArgs reads the input sources and assigns their records to jobs. With -X and -m, it divides
// them among width commands.
func (p *Plan) readArgs(width int) ([]parallel.Job, error) {
	if p.Options.noArgs {
		return []parallel.Job{{Seq: 1}}, nil
	}
	o := p.Options
	templates := strings.Join(slices.Concat(p.Words, o.Returns, o.Trc, o.TransferFiles, []string{o.TagString, o.Results}), " ")
	if o.Colsep == "" {
		p.input.Format.Template = templates
	}
	table, err := p.input.Read(p.open)
	if err != nil {
		return nil, err
	}
	for _, n := range table.Padded {
		p.warn(fmt.Sprintf("input source %d is empty, so the commands get an empty argument from it", n))
	}
	if p.input.Format.Text && table.HasCarriageReturn() {
		p.warn("an argument ends with a carriage return, as lines from Windows do; --trim r removes it")
	}
	if len(table.Records) == 0 && (o.OnAll || len(o.On) > 0) {
		p.warn("there are no arguments, so nothing runs; --nonall runs a command without arguments")
	}
	unknown, err := table.CheckNames(templates, o.syntax(nil).Whole)
	if err != nil {
		return nil, err
	}
	for _, text := range slices.Concat(table.Warnings, unknown) {
		p.warn(text)
	}
	p.Names = table.Names
	if err := p.parseTemplates(); err != nil {
		return nil, err
	}
	if p.command.ArgsAreCode() {
		if p.Shell, p.Env, err = p.Options.environ(slices.Concat(p.Words, slices.Concat(table.Records...))); err != nil {
			return nil, err
		}
		p.argumentCode = codeWithVariables(table.Records)
	}
	batch := parallel.Batch{Size: p.Options.perJob()}
	if p.Options.fills() {
		batch.Fits = p.fits(table.Records)
	}
	if p.Options.Multi || p.Options.ContextMulti {
		batch.Slots = width
	}
	return batch.Jobs(table.Records)
}

// fits returns a function that reports whether a job is within the limits of one command.
func (p *Plan) fits(records []parallel.Record) func(*parallel.Job) bool {
	sent := func(arg string) bool {
		sends, _ := p.Rules.Sends(arg) // Layout reports the error
		return sends
	}
	hasFiles := len(p.Rules.Transfer)+len(p.Rules.Returns) > 0 ||
		slices.ContainsFunc(records, func(r parallel.Record) bool { return slices.ContainsFunc(r, sent) })
	return func(j *parallel.Job) bool {
		text, _, _ := p.render(j) // job reports the error
		if hasFiles && len(j.Args) > maxFileArgs {
			return false
		}
		return len(text) <= shellcmd.MaxCommand && len(j.Args) <= shellcmd.MaxCommand
	}
}

// render returns the text of a command, and the offsets of the marks for its job slot.
func (p *Plan) render(j *parallel.Job) (text string, slotAt []int, err error) {
	if !p.Options.EntryPoint {
		return p.command.RenderMarked(j)
	}
	words, err := p.command.Words(j)
	return shellcmd.EntryCommand(words), nil, err
}

// job renders a command.
func (p *Plan) job(j parallel.Job) (*Job, error) {
	layout, err := p.Rules.Layout(j)
	if err != nil {
		return nil, err
	}
	text, slotAt, err := p.render(&layout.Job)
	if err != nil {
		return nil, err
	}
	if len(text) > shellcmd.MaxCommand {
		return nil, fmt.Errorf("command %d has %d bytes, and the limit is %d; pass the data with --pipe or in a file", j.Seq, len(text), shellcmd.MaxCommand)
	}
	out := &Job{Job: j, Layout: layout, Shell: shellcmd.Command{
		SlotAt: slotAt, Label: shellcmd.Abbreviate(strings.Join(j.Args, " ")),
		Command: text, Seq: j.Seq, Dir: p.Options.Workdir, Shell: p.Shell,
		Timeout: p.Options.Timeout, Grace: p.Options.Grace, Limit: cmp.Or(p.Options.Output, defaultOutputLimit),
	}}
	p.findPaths(out)
	if p.tag != nil {
		out.tag = p.tag.Render(&j)
		if p.Options.Detach { // job result does not know the tag
			out.Shell.Tag = []byte(out.tag)
		}
	}
	return out, nil
}

// MaxPerJob returns the maximum number of commands in one job.
func (p *Plan) MaxPerJob() int {
	if p.Options.Once {
		return protocol.MaxOnce
	}
	return protocol.MaxTasks
}
