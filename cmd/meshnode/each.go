package main

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/each"
	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/frontend/parallel/plan"
)

func newEach(a *app) *cobra.Command {
	o := &eachFlags{}
	cmd := a.define(command{
		use:   "each [OPTIONS] [COMMAND] [::: ARGS | :::: FILE]...",
		short: "Run a command for each argument, on all nodes",
		details: `The options follow GNU parallel. Arguments come after :::, from files after ::::, or from
standard input. They replace these strings, or else are appended to the command:
  {} argument   {.} without extension   {/} file name   {//} directory
  {/.} file name without extension   {#} command number   {%} job slot   {1} {2} by position

Commands run in temporary directories on nodes with --sandbox, or --allow-exec (NOT a sandbox).
File arguments are copied there, and only --return files come back. Output is never live,
even with -u or --line-buffer: it appears when a command ends. The exit status is the
number of failed commands (at most 101), or 255 for other errors.`,
		example: `# Count words, and print the results in the order of the files.
meshnode each -k 'wc -w {}' ::: *.txt
# Send a tool with the commands, and copy its output back.
meshnode each --basefile thumb --return {.}.small.png './thumb {} {.}.small.png' ::: photos/*.png
# Run every combination, and prefix the output with the arguments.
meshnode each --tag 'expr {1} \* {2}' ::: 1 2 3 ::: 4 5
# Run one command on every node, with the output tagged by node.
meshnode each --nonall uptime
# Split one large input into blocks.
zcat log.gz | meshnode each --pipe --block 10M 'grep -c error' | awk '{n+=$1} END {print n}'
# Continue an earlier run, and retry its failures.
meshnode each --joblog log --resume-failed --retries 3 'check {}' :::: names
# Start no more commands once a tenth have failed.
meshnode each --halt soon,fail=10% 'test-case {}' ::: $(seq 1000)`,
		args:     cobra.ArbitraryArgs,
		verbatim: true,
		run:      func(x *invocation) error { return each.WithErrorStatus(o.run(x)) },
	})
	o.flags(cmd)
	cmd.Flags().SetInterspersed(false) // flags after the command belong to the command
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return each.WithErrorStatus(clierr.Usage(cmd, flagvalue.Explain(cmd, eachFlagError(err))))
	})
	return cmd
}

func (o *eachFlags) run(x *invocation) error {
	warn := func(text string) { fmt.Fprintln(x.stderr, "meshnode: warning: "+text) }
	p, err := plan.New(&o.Options, x.args, x.in, warn)
	if err = cmp.Or(err, o.checkDetach()); err != nil {
		return x.usage(err)
	}
	// Without -j N, -m and -X divide the arguments by the number of slots, even in a dry run.
	if !o.DryRun || (o.Multi || o.ContextMulti) && p.Concurrency.Fixed() == 0 {
		if err := x.ensureNode(lastingInEach(&o.Options), p.Concurrency.Fixed()); err != nil {
			return err
		}
	}
	return each.Run(x.ctx, x.Home, p, x.out, x.stderr)
}
