package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/exec/errand"
	"github.com/meshnode/meshnode/internal/frontend/parallel"
)

// eachPlan is what a command line of each asks for, read and checked.
type eachPlan struct {
	o        *eachOptions
	command  *parallel.Command
	text     string // of the command, for people
	sources  []parallel.Source
	cut      parallel.Cut
	tag      *parallel.Template // nil for none
	results  *parallel.Template // nil for none
	travels  travels
	dir      string               // that we are in
	transfer []*parallel.Template // other files
	returns  []*parallel.Template
	halt     parallel.Halt
	atOnce   int // 0 for as many as there are slots
	env      []string
	stdin    io.Reader
}

// eachJob is one command of a plan.
type eachJob struct {
	parallel.Job
	errand   errand.Errand
	items    []*item           // arguments that travel
	back     map[string]string // where a file goes that comes back, by its name there: if that is another
	tag      string
	identity string
	tries    int
}

// plan reads the command line; what it refuses is misuse.
func (o *eachOptions) plan(cmd *cobra.Command, args []string) (*eachPlan, error) {
	if err := o.check(cmd.Flags()); err != nil {
		return nil, err
	}
	words, sources, err := parallel.ParseSources(args)
	if err != nil {
		return nil, err
	}
	p := &eachPlan{o: o, text: strings.Join(words, " "), sources: o.withFiles(sources), stdin: cmd.InOrStdin()}
	if p.command, err = parallel.ParseCommand(words, o.shape()); err != nil {
		return nil, err
	}
	if err := p.readSources(words); err != nil {
		return nil, err
	}
	p.travels = o.travelling(cmd.Flags().Changed("transfer"), len(words) == 0)
	if p.dir, err = os.Getwd(); err != nil {
		return nil, err
	}
	if err := p.readTemplates(); err != nil {
		return nil, err
	}
	if p.halt, err = parallel.ParseHalt(o.halt); err != nil {
		return nil, err
	}
	if p.atOnce, err = parseJobs(o.jobs); err != nil {
		return nil, err
	}
	p.env, err = environment(o.env, os.LookupEnv)
	return p, err
}

// withFiles puts the sources of -a before those behind the command; standard
// input is the source where there is no other.
func (o *eachOptions) withFiles(sources []parallel.Source) []parallel.Source {
	var all []parallel.Source
	for _, name := range o.files {
		all = append(all, parallel.Source{File: name})
	}
	if all = append(all, sources...); len(all) == 0 {
		all = append(all, parallel.Source{File: "-"})
	}
	return all
}

func (p *eachPlan) readSources(words []string) error {
	stdins := 0
	for _, s := range p.sources {
		if s.File == "-" {
			stdins++
		}
	}
	switch {
	case stdins > 1:
		return errors.New("standard input is named as an input source more than once, and can be read once")
	case p.o.pipe && len(words) == 0:
		return errors.New("--pipe needs a command that reads the blocks")
	case p.o.pipe && (len(p.sources) != 1 || p.sources[0].File == ""):
		return errors.New("with --pipe the input is standard input or one file, -a FILE")
	}
	var err error
	if p.cut.End, err = p.o.delimiterOf(); err != nil {
		return err
	}
	p.cut.SkipEmpty = p.o.noEmpty
	if p.o.colsep != "" {
		if p.cut.Columns, err = regexp.Compile(p.o.colsep); err != nil {
			return fmt.Errorf("--colsep takes a regular expression, as in Go (RE2): %w", err)
		}
	}
	return nil
}

// readTemplates reads the options that have replacement strings.
func (p *eachPlan) readTemplates() error {
	o := p.o
	parse := func(flag, text string, to *[]*parallel.Template) error {
		t, err := parallel.Parse(text, o.replace)
		if err != nil {
			return fmt.Errorf("%s: %w", flag, err)
		}
		*to = append(*to, t)
		return nil
	}
	var tag, results []*parallel.Template
	var errs []error
	if o.tag || o.tagString != "" {
		text := o.tagString
		if o.tag {
			text = o.replace
		}
		errs = append(errs, parse("--tagstring", text, &tag))
	}
	if o.results != "" {
		errs = append(errs, parse("--results", o.results, &results))
	}
	for _, text := range o.transferFiles {
		errs = append(errs, parse("--transferfile", text, &p.transfer))
	}
	for _, text := range slices.Concat(o.returns, o.trc) {
		errs = append(errs, parse("--return", text, &p.returns))
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	if len(tag) > 0 {
		p.tag = tag[0]
	}
	if len(results) > 0 {
		p.results = results[0]
	}
	if o.pipe && (o.transfer || len(o.trc) > 0) {
		return errors.New("--transfer brings the argument, and with --pipe there is none; name files with --transferfile or --basefile")
	}
	return nil
}

// parseJobs reads what -j takes.
func parseJobs(text string) (int, error) {
	var n int
	if slices.Contains([]string{"", "0", "+0", "100%"}, text) { // the last two are GNU parallel's words for all cores
		return 0, nil
	}
	if _, err := fmt.Sscanf(text+"$", "%d$", &n); err != nil || n < 1 || n > maxJobs {
		return 0, hinted(fmt.Errorf("-j takes a number of commands from 1 to %d, that run at once in the whole mesh, or 0 for as many as there are slots; not %q", maxJobs, text), "how many run on one node says its own command line: meshnode start --slots")
	}
	return n, nil
}

const maxJobs = 1 << 20

// records reads the input sources and combines them.
func (p *eachPlan) records() ([]parallel.Record, error) {
	open := func(name string) (io.ReadCloser, error) {
		if name == "-" {
			return io.NopCloser(p.stdin), nil
		}
		return os.Open(name)
	}
	all := make([][]parallel.Record, len(p.sources))
	for i := range p.sources {
		var err error
		if all[i], err = p.sources[i].Records(p.cut, open); err != nil {
			return nil, err
		}
	}
	return parallel.Combine(p.sources, all, p.o.link)
}

// perJob is how many records one command gets.
func (p *eachPlan) perJob() int {
	if p.o.maxArgs > 1 {
		return p.o.maxArgs
	}
	return p.o.maxReplace
}

// jobs are all commands of a plan that have arguments.
func (p *eachPlan) jobs() ([]*eachJob, error) {
	records, err := p.records()
	if err != nil {
		return nil, err
	}
	list := parallel.Jobs(records, p.perJob())
	if len(list) > maxJobs {
		return nil, fmt.Errorf("the input sources make %d commands, at most %d; feed them in parts", len(list), maxJobs)
	}
	out := make([]*eachJob, len(list))
	for i := range list {
		if out[i], err = p.job(list[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// job renders a command.
func (p *eachPlan) job(j parallel.Job) (*eachJob, error) {
	out := &eachJob{Job: j}
	there := parallel.Job{Seq: j.Seq, Args: slices.Clone(j.Args)} // as the command sees it
	for i, arg := range j.Args {
		it, err := p.item(arg)
		if err != nil {
			return nil, err
		}
		if it != nil {
			out.items, there.Args[i] = append(out.items, it), it.text
		}
	}
	out.errand = errand.Errand{Command: p.command.Render(&there), Seq: j.Seq, Dir: p.o.workdir, Timeout: time.Duration(p.o.timeout), Limit: p.o.limit(), Shell: p.o.shellName()}
	if p.tag != nil {
		if out.tag = p.tag.Render(&j, false); p.o.detach { // whoever collects the output does not know it
			out.errand.Tag = []byte(out.tag)
		}
	}
	for _, t := range p.returns {
		name, to, err := returned(t, &j, &there)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(out.errand.Returns, name) {
			out.errand.Returns = append(out.errand.Returns, name)
		}
		if to != name {
			if out.back == nil {
				out.back = map[string]string{}
			}
			out.back[name] = to
		}
	}
	if len(out.errand.Command) > errand.MaxCommand || strings.ContainsRune(out.errand.Command, 0) {
		return nil, fmt.Errorf("command %d has %d bytes, at most %d and no NUL among them fit into what a process gets; with --pipe, or in a file, there is room for more", j.Seq, len(out.errand.Command), errand.MaxCommand)
	}
	return out, nil
}

// shellName is the shell that reads the commands, "" for sh: by name, since it may lie
// elsewhere on other machines.
func (o *eachOptions) shellName() string {
	if name := path.Base(o.shell); o.shell != "" && name != "sh" {
		return name
	}
	return ""
}

// defaultLimit is how much one command may print unless said otherwise.
const defaultLimit = 4 << 30

func (o *eachOptions) limit() int64 {
	if o.output > 0 {
		return int64(o.output)
	}
	return defaultLimit
}
