package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/frontend/parallel"
)

// eachOptions are the flags of each.
type eachOptions struct {
	files                          []string
	null, link, noEmpty            bool
	delimiter, colsep, replace     string
	maxArgs, maxReplace            int
	quote                          bool
	pipe                           bool
	block                          blockSize
	recStart, recEnd               string
	jobs                           string
	keepOrder, tag, dryRun         bool
	tagString, joblog, results     string
	resume, resumeFailed           bool
	retries                        int
	halt                           string
	timeout, delay                 seconds
	progress, eta, bar             bool
	transfer                       bool
	transferFiles, returns, basics []string
	trc                            []string
	cleanup, group                 bool
	env                            []string
	workdir, name, shell           string
	memory, output                 byteSize
	require                        requirement
	priority                       int
	expire                         period
	once, speculate, detach        bool
	records                        bool // -N was given
}

const eachHelp = `Run a command for each argument, on all nodes that allow native commands: what GNU
parallel does on one machine, without naming machines. Its options have the names
that they have there; what is different stands below.

The command is a text for sh (or --shell), the words before ::: with blanks between
them. Arguments come after :::, from files after ::::, from -a FILE, or else as lines of
standard input; of several sources, every combination is run, and :::+ and ::::+ go side
by side with the source before. Without a command, the arguments are the commands.

  {}  the argument       {.}  without extension   {/}  its file name
  {//} its folder        {/.} both                {#}  number of the command
  {1} {2} {-1} {1.} ...  of that source, column (--colsep) or argument (-N)

Arguments are quoted for the shell where they stand. Without a replacement string, the
argument goes to the end. With --pipe the command gets no arguments, but blocks of
standard input, cut at line ends.

Each command runs in an empty folder of its own, which is removed behind it. Arguments
that name files travel there, bytes untouched, with the folders in their names; with
--transfer folders do too, and with --transfer=false none (--dry-run shows what does). Of
/data/x the command gets data/x, which is its name there. Other files come along with
--transferfile and --basefile. What the command makes comes back with --return, beside
its input; --trc FILE is --transfer --return FILE --cleanup. Files of the shared tree are
named by way of a mount (meshnode mount ~/mesh), like ::: ~/mesh/data/*; mesh:/data/x is
a text like any other.

What a command prints is shown once it has ended, in one piece, in the order of the
ends, or with -k in that of the arguments. All input is read before the first begins.

A node that is lost costs nothing but the time: what ran there runs again elsewhere, so
a command may begin more than once, and its output is shown once. With --once a
command begins at most once, for those that have effects outside; a lost node's
commands are then reported as unknown, and do not run again.

With --detach the commands run on behind it. Any node then waits for them (meshnode job
wait JOB), gives their output in the order of the arguments (job result JOB) and what
they wrote to standard error (job logs JOB; with -f as they write it). So also when this
node is lost meanwhile.

--halt reaches the nodes a moment behind the command that causes it: of short commands
a few more may begin, also with -j1. What must not go on after a failure belongs into one
command: 'first {} && second {}'.

The exit status is the number of commands that failed, 101 for more than 100; with
--halt ...,fail=1 that of the command that failed first, with fail=N% the percentage, with
success=N 0; 255 for all other trouble. Ctrl-C cancels what has not ended.

--joblog writes the columns of GNU parallel, and as a tenth the identity of what ran:
the command, the contents of its files and its input. --resume skips what the log has
by that, wherever it stands, and so never another command or a file that changed;
--resume-failed runs again what failed. A log of GNU parallel itself says nothing of
that kind, and is refused.

`

func newEach(a *app) *cobra.Command {
	o := &eachOptions{}
	cmd := &cobra.Command{
		Use:   "each [OPTIONS] [COMMAND] [::: ARGS | :::: FILE]...",
		Short: "Run a command for each argument, on all nodes",
		Long:  eachHelp + execWarning,
		Example: `# as many as the mesh has slots at once; the output in the order of the files
meshnode each -k 'wc -w {}' ::: *.txt
# a tool of one's own, that travels along, and what it makes
meshnode each --basefile thumb --return {.}.small.png './thumb {} {.}.small.png' ::: photos/*.png
# all combinations, each line with its arguments in front
meshnode each --tag 'expr {1} \* {2}' ::: 1 2 3 ::: 4 5
# one large input, in blocks
zcat log.gz | meshnode each --pipe --block 10M 'grep -c error' | awk '{n+=$1} END {print n}'
# go on where it ended yesterday, and run again what failed
meshnode each --joblog log --resume-failed --retries 3 'check {}' :::: names
# stop early: no new ones once a tenth has failed
meshnode each --halt soon,fail=10% 'test-case {}' ::: $(seq 1000)`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return otherTrouble(o.run(cmd, a, args))
		},
	}
	o.flags(cmd)
	cmd.Flags().SetInterspersed(false) // what follows the command is its own
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return otherTrouble(misuse(cmd, flagError(cmd, eachFlagError(err))))
	})
	return cmd
}

func (o *eachOptions) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	o.inputFlags(f)
	o.outputFlags(f)
	f.StringVarP(&o.jobs, "jobs", "j", "", "how many commands run at once, in the whole mesh (as many as it has slots)")
	f.StringVarP(&o.jobs, "max-procs", "P", "", "the same as --jobs")
	f.StringVar(&o.halt, "halt", "never", "end early: now or soon, then fail=N, success=N or done=N, like soon,fail=10%; now kills what runs")
	f.IntVar(&o.retries, "retries", 1, "how often a command is tried that fails")
	f.Var(&o.timeout, "timeout", "a command that runs longer is ended, and has failed: seconds, or like 90s, 5m")
	f.Var(&o.delay, "delay", "wait at least so long between two beginnings: seconds, or like 200ms")
	f.BoolVar(&o.once, "once", false, "begin each command at most once, also when nodes are lost")
	f.BoolVar(&o.speculate, "speculate", false, "start a backup run of a command that is much slower than the others")
	f.BoolVar(&o.transfer, "transfer", false, "bring all arguments, which are files or folders, to where the command runs; =false brings none (files are brought)")
	f.StringArrayVar(&o.transferFiles, "transferfile", nil, "file to bring to where the command runs, like {1}; may be repeated")
	f.StringArrayVar(&o.returns, "return", nil, "file that the command makes and that is brought back, like {.}.out; may be repeated")
	f.StringArrayVar(&o.trc, "trc", nil, "the same as --transfer --return FILE --cleanup")
	f.BoolVar(&o.cleanup, "cleanup", false, "remove files that were brought, which is always done")
	f.StringArrayVar(&o.basics, "basefile", nil, "file that every command finds beside it; may be repeated")
	f.StringArrayVar(&o.env, "env", nil, "variable for the commands: NAME to take it from here, or NAME=VALUE; may be repeated")
	f.StringVar(&o.shell, "shell", os.Getenv("PARALLEL_SHELL"), "program of the nodes that reads the commands, like bash ($PARALLEL_SHELL, or sh)")
	f.StringVar(&o.workdir, "workdir", "", "absolute folder on the nodes in which commands run (an empty one of their own)")
	f.StringVar(&o.workdir, "wd", "", "the same as --workdir")
	f.Var(&o.require, "require", "what a command needs of its node: cpu=N,mem=SIZE,label=NAME[=VALUE]; may be repeated")
	f.Var(&o.memory, "memory", "limit of one command's memory (1GiB, or --require mem= if that is more)")
	f.Var(&o.output, "output-limit", "how much one command may print (4GiB)")
	f.IntVar(&o.priority, "priority", 0, "how urgent the commands are, from -100 to 100")
	f.Var(&o.expire, "expire", "give up what has not ended after that time, like 90m or 2d (24h)")
	f.StringVar(&o.name, "name", "", "name of the job, for people (the command)")
	f.BoolVar(&o.detach, "detach", false, "print the job's ID and return once the mesh has the commands")
}

func (o *eachOptions) inputFlags(f *pflag.FlagSet) {
	f.StringArrayVarP(&o.files, "arg-file", "a", nil, "file whose lines are arguments, - for standard input; may be repeated: all combinations")
	f.BoolVarP(&o.null, "null", "0", false, "arguments end with a NUL, not with their line")
	f.StringVarP(&o.delimiter, "delimiter", "d", "", "character that arguments end with, like , or \\t")
	f.StringVarP(&o.colsep, "colsep", "C", "", "regular expression that separates the columns of an argument: {1} {2} ...")
	f.BoolVarP(&o.noEmpty, "no-run-if-empty", "r", false, "skip empty arguments")
	f.BoolVar(&o.link, "link", false, "take all sources side by side, the shorter ones again from their beginning")
	f.IntVarP(&o.maxArgs, "max-args", "n", 1, "arguments that one command gets")
	f.IntVarP(&o.maxReplace, "max-replace-args", "N", 1, "the same, as {1} {2} ...; with --pipe records of one block; 0 passes none on")
	f.StringVarP(&o.replace, "replace", "I", "{}", "what stands for the arguments")
	f.BoolVarP(&o.quote, "quote", "q", false, "pass each word of the command as it is: sh does not read it")
	f.BoolVar(&o.pipe, "pipe", false, "give blocks of standard input, or of -a FILE, to the commands")
	f.Var(&o.block, "block", "with --pipe: size of a block, like 64k or 10M (1M)")
	f.StringVar(&o.recStart, "recstart", "", "with --pipe: text that a record begins with")
	f.StringVar(&o.recEnd, "recend", "\n", "with --pipe: text that a record ends with; \\n is a newline")
}

func (o *eachOptions) outputFlags(f *pflag.FlagSet) {
	f.BoolVarP(&o.keepOrder, "keep-order", "k", false, "show the output in the order of the arguments")
	f.BoolVar(&o.tag, "tag", false, "put the arguments and a tab before each line of output")
	f.StringVar(&o.tagString, "tagstring", "", "put this text and a tab before each line of output; it may have replacement strings")
	f.BoolVar(&o.group, "group", true, "show the output of a command in one piece, as is always done")
	f.StringVar(&o.results, "results", "", "folder for the output, in place of showing it: DIR/1/ARG/stdout, stderr and seq")
	f.StringVar(&o.joblog, "joblog", "", "file for a line about each command that ended")
	f.BoolVar(&o.resume, "resume", false, "skip what --joblog says has ended")
	f.BoolVar(&o.resumeFailed, "resume-failed", false, "skip what --joblog says has ended well")
	f.BoolVar(&o.dryRun, "dry-run", false, "print the commands, and run none")
	f.BoolVar(&o.progress, "progress", false, "show on standard error how far it is")
	f.BoolVar(&o.eta, "eta", false, "the same as --progress")
	f.BoolVar(&o.bar, "bar", false, "the same as --progress")
}

// statusError is an error with an exit status of its own.
type statusError struct {
	error
	status int
}

func (e *statusError) Unwrap() error { return e.error }

// otherStatus is the exit status of each for all that is not a command that
// failed.
const otherStatus = 255

// otherTrouble gives errors the exit status that tells them from failed commands.
func otherTrouble(err error) error {
	var has *statusError
	var signal *interruption
	if err == nil || errors.As(err, &has) || errors.As(err, &signal) {
		return err
	}
	return &statusError{err, otherStatus}
}

// check refuses what makes no sense together.
func (o *eachOptions) check(f *pflag.FlagSet) error {
	changed := f.Changed
	o.records = changed("max-replace-args")
	switch {
	case changed("max-args") && changed("max-replace-args"):
		return errors.New("-n and -N contradict each other: take one")
	case o.maxArgs < 1 || o.maxReplace < 0:
		return errors.New("-n takes a number of arguments from 1, -N one from 0")
	case !o.pipe && (changed("block") || changed("recstart") || changed("recend")):
		return errors.New("--block, --recstart and --recend are about blocks of standard input: add --pipe")
	case o.pipe && (changed("colsep") || changed("max-args") || o.link || o.noEmpty || o.null || changed("delimiter")):
		return errors.New("--pipe gives blocks to the commands, and has no arguments to separate, link or count")
	case o.pipe && changed("max-replace-args") && o.maxReplace == 0:
		return errors.New("with --pipe -N is how many records a block has, at least 1")
	case o.null && changed("delimiter"):
		return errors.New("-0 and -d contradict each other: take one")
	case (o.resume || o.resumeFailed) && o.joblog == "":
		return errors.New("--resume and --resume-failed go by a job log: name it with --joblog FILE")
	case o.tag && o.tagString != "":
		return errors.New("--tag and --tagstring contradict each other: take one")
	case o.retries < 1:
		return errors.New("--retries takes a number from 1: how often a command is tried")
	case o.detach && (o.retries > 1 || changed("halt") || o.joblog != ""):
		return errors.New("--detach waits for no command, and --retries, --halt and --joblog are about how they end")
	case o.detach && o.results != "":
		return hinted(errors.New("--detach waits for no output that --results could take"), "collect it, a file for each command, with: meshnode job result JOB --parts --out DIR")
	case o.detach && (o.progress || o.eta || o.bar):
		return hinted(errors.New("--detach returns before there is progress to show"), "see it with: meshnode job wait JOB")
	case o.once && o.speculate:
		return errors.New("--once and --speculate cannot be combined: a backup run starts a command again")
	case o.once && o.retries > 1:
		return errors.New("--once and --retries contradict each other: what began must not begin again")
	case o.workdir != "" && !strings.HasPrefix(o.workdir, "/"):
		return errors.New("--workdir takes an absolute folder on the nodes; without it each command has an empty one of its own")
	case o.workdir != "" && (o.transfer || len(o.transferFiles)+len(o.trc)+len(o.basics) > 0):
		return errors.New("--workdir and files that travel contradict each other: they lie in the command's own folder")
	}
	return nil
}

// delimiterOf is the character that arguments end with.
func (o *eachOptions) delimiterOf() (byte, error) {
	switch o.delimiter {
	case "":
		if o.null {
			return 0, nil
		}
		return '\n', nil
	case `\n`:
		return '\n', nil
	case `\t`:
		return '\t', nil
	case `\0`:
		return 0, nil
	}
	if len(o.delimiter) != 1 {
		return 0, fmt.Errorf("-d takes one character, or \\n, \\t or \\0, not %q", o.delimiter)
	}
	return o.delimiter[0], nil
}

// shape says how the command is read.
func (o *eachOptions) shape() parallel.Shape {
	return parallel.Shape{Whole: o.replace, Quoted: o.quote, Pipe: o.pipe}
}
