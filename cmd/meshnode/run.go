package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/node"
)

// runOptions are the flags of run.
type runOptions struct {
	submission
	plan
	jobFile                      string
	mapText, reduceText, combine string
	in                           inputFlag
}

func newRun(a *app) *cobra.Command {
	o := &runOptions{}
	cmd := &cobra.Command{
		Use:   "run JOB.yaml | --map PROG --in PATH|CID",
		Short: "Run a job on the mesh",
		Long: `Run a job on the mesh: cut the inputs into splits, run the map program on each,
and join what comes out; or run all stages that a job file describes.

PROG is x.wasm (a WASI module), x.go (one file, compiled here), exec:COMMAND ARGS
(a native command) or func:NAME (a Go function of an embedding program). It reads
its split on standard input and prints records on standard output; standard error
is the task's log, and a non-zero exit status is a failure: a grep that may find
nothing is exec:grep WORD || [ $? = 1 ]. Existing Hadoop Streaming mappers and reducers
run as they are.

Programs read text as lines in UTF-8 that end in a newline, also where Windows or a
spreadsheet has saved it otherwise (byte-order marks, UTF-16, CRLF). Files whose names
end in .gz, .zst or .bz2 are unpacked, unless --no-unpack says to read them as they are.
Files that are plainly no text, like images, are read byte for byte, each by a task of
its own; with --whole all files are, packed ones and texts too. Rows of CSV with line
breaks within quotes are never cut in files of up to 256 MiB named .csv or .tsv, and
with --csv in all.

Commands find the files of --file by name, and ~ is the home of the node's user. What
they started may print for a minute after them; past it they fail. They run with
LANG=C.UTF-8, or with LANG=C where the input is not UTF-8. A reducer or combiner that
fails on lines without a TAB is run again with one behind each key, as Hadoop Streaming
writes them, and a combiner may print its keys in any order.

Without --reduce the result is what the maps print, in the order of the inputs.
With it, maps print key<TAB>value lines; each reduce reads the lines of its
partition sorted by key, and the result is the partitions in order. A --combine
program, often the reducer itself, shrinks what one node sends.

The result goes to standard output or --out, progress to standard error. Ctrl-C
leaves the job running; collect it later with: meshnode job result JOB

` + fileHelp + "\n\n" + planHelp + "\n\n" + policyHelp + "\n\n" + execWarning,
		Example: `# all stages of a job file; first only look what they would be, and where the inputs are
meshnode run job.yaml --dry-run
meshnode run job.yaml --out result.txt
# count words with two scripts, on nodes that allow native commands
meshnode run --map 'exec:python3 m.py' --reduce 'exec:python3 r.py' --file m.py --file r.py --in docs
# the same in Go, sandboxed, in four parts
meshnode run --map m.go --reduce r.go --combine r.go --partitions 4 --in docs --out counts
# start it, and look later, from any node
meshnode run --map m.wasm --in bafybei... --detach
# only on nodes with the label gpu, two slots and 8 GiB a task, ahead of other jobs
meshnode run --map 'exec:python3 fit.py' --file fit.py --in sets --require cpu=2,mem=8G,label=gpu --priority 5
# near the data, with two variables, given up after an hour
meshnode run --map 'exec:sed "s/$FROM/mesh/"' --env FROM=grid --env USER --in logs --strategy locality --expire 1h`,
		Args: oneJobFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.describe(cmd, args); err != nil {
				return err
			}
			if err := o.check(); err != nil {
				return err
			}
			c, err := a.dial()
			if err != nil {
				return err
			}
			defer c.Close()
			noteLinks(cmd.Context(), c.Tree(), os.Stderr, o.spec.AllInputs())
			remove, err := o.present(cmd)
			if err != nil {
				return err
			}
			defer remove()
			o.sent = remove
			if o.dryRun {
				return o.showPlan(cmd.Context(), c, cmd.OutOrStdout(), os.Stderr)
			}
			return o.run(cmd.Context(), a, c, cmd.OutOrStdout(), os.Stderr)
		},
	}
	o.flags(cmd)
	return cmd
}

func (o *runOptions) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.jobFile, "job", "", "job file, which may also be named without this flag")
	f.StringVar(&o.mapText, "map", "", "program that reads a split and prints records")
	f.StringVar(&o.reduceText, "reduce", "", "program that reads sorted key<TAB>value lines")
	f.StringVar(&o.combine, "combine", "", "program that shrinks a node's lines before they travel")
	o.in = inputFlag{flags: f, inputs: &o.spec.Inputs}
	f.Var(&o.in, "in", "file, folder or CID to read, or several; - is standard input, a folder means every file under it")
	f.BoolVar(&o.spec.AsTheyAre, "no-unpack", false, "read files whose names end in .gz, .zst or .bz2 as they are, instead of unpacking them")
	f.BoolVar(&o.spec.Whole, "whole", false, "read every file byte for byte, each in a task of its own")
	f.BoolVar(&o.spec.CSV, "csv", false, "inputs are CSV: a line break within quotes ends no row")
	f.StringArrayVar(&o.spec.Files, "file", nil, "file to lay into each task's folder, may be repeated")
	f.BoolVarP(&o.policy.keepGoing, "keep-going", "k", false, "leave out inputs over which the program fails, instead of failing the job")
	f.BoolVar(&o.policy.memo, "memo", false, "reuse what earlier jobs with --memo computed by the same programs from the same input")
	f.StringVarP(&o.out.path, "out", "o", "", "file for the result, here or in the shared tree (mesh:/PATH); with --partitions, or where it ends in /, a new folder of part-00000, ...")
	f.IntVar(&o.spec.Partitions, "partitions", 0, "parts of the result, one reduce task each (1)")
	o.limitFlags(cmd)
	o.policy.flags(cmd)
	o.endFlags(cmd)
	o.plan.flags(cmd)
}

// describe takes the job from a file or from flags.
func (o *runOptions) describe(cmd *cobra.Command, args []string) error {
	if err := o.plan.check(cmd); err != nil {
		return misuse(cmd, err)
	}
	args = o.in.join(args)
	if o.jobFile != "" {
		args = append(args, o.jobFile)
	}
	var err error
	switch {
	case len(args) > 0 && o.mapText != "" && len(o.spec.Inputs) == 0 && !isJobFile(args[0]):
		return misuse(cmd, fmt.Errorf("inputs are named with --in, as in: --in %s", shellWord(args[0])))
	case len(args) > 1:
		return misuse(cmd, fmt.Errorf("%s takes one job file, not %s", cmd.CommandPath(), count(len(args), "argument")))
	case len(args) > 0:
		err = o.fromFile(cmd, args[0])
	default:
		err = o.parse(cmd)
	}
	o.out.folderBySlash()
	return err
}

// present has the node find all inputs, until remove is called.
func (o *runOptions) present(cmd *cobra.Command) (remove func(), err error) {
	var removes []func()
	remove = func() {
		for _, r := range removes {
			r()
		}
	}
	for _, inputs := range o.spec.AllInputs() {
		r, err := present(cmd.Context(), cmd.InOrStdin(), *inputs)
		if err != nil {
			remove()
			return nil, err
		}
		removes = append(removes, r)
	}
	return remove, nil
}

// parse turns flags into a specification; what it refuses is misuse.
func (o *runOptions) parse(cmd *cobra.Command) error {
	if err := o.checkFlags(cmd); err != nil {
		return misuse(cmd, err)
	}
	if err := o.fill(cmd); err != nil {
		return misuse(cmd, err)
	}
	for _, p := range []struct {
		flag, text string
		set        func(node.ProgramSpec)
	}{
		{"--map", o.mapText, func(s node.ProgramSpec) { o.spec.Map = s }},
		{"--reduce", o.reduceText, func(s node.ProgramSpec) { o.spec.Reduce = &s }},
		{"--combine", o.combine, func(s node.ProgramSpec) { o.spec.Combine = &s }},
	} {
		if p.text == "" {
			continue
		}
		spec, err := parseProgram(p.text)
		if err != nil {
			return hinted(misuse(cmd, fmt.Errorf("%s: %w", p.flag, err)), programForms)
		}
		p.set(spec)
	}
	return nil
}

func (o *runOptions) checkFlags(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	switch s := o.spec; {
	case o.mapText == "":
		return errors.New("what to run? name a job file, or a program with --map PROG")
	case len(s.Inputs) == 0:
		return errors.New("on what? name a file, a folder or a CID with --in")
	case s.Whole && s.CSV:
		return errors.New("--whole reads files that are not cut, and --csv says where to cut them: leave one of the two out")
	case o.reduceText == "" && (o.combine != "" || changed("partitions")):
		return errors.New("--combine and --partitions need a --reduce")
	case changed("reduce") && o.reduceText == "", changed("combine") && o.combine == "":
		return errors.New("--reduce and --combine take a program, and got nothing")
	}
	return o.checkPartitions(cmd, o.spec.Partitions)
}

// check holds that everything named is there, before anything is sent.
func (o *runOptions) check() error {
	for _, p := range o.spec.Programs() {
		if err := checkProgram(p); err != nil {
			return err
		}
	}
	return o.submission.check()
}
