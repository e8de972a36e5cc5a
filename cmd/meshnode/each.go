package main

import (
	"errors"

	"github.com/spf13/cobra"
)

const eachHelp = `Run a shell command once for each argument, on the nodes that have --allow-exec.
The options follow GNU parallel. Arguments come after :::, from files after ::::, or
from standard input. They are quoted and replace these strings, or else are appended:

  {} argument   {.} without extension   {/} file name   {//} directory
  {/.} file name without extension   {#} command number   {1} {2} by position

Each command runs in a temporary directory. Arguments that name files are copied there,
and only files named by --return come back. A command runs again if its node fails,
unless you pass --once. It has all rights of the node's user: this is NOT a sandbox.
The exit status is the number of failed commands (at most 101), or 255 for other errors.`

func newEach(a *app) *cobra.Command {
	o := &eachOptions{}
	cmd := &cobra.Command{
		Use:   "each [OPTIONS] [COMMAND] [::: ARGS | :::: FILE]...",
		Short: "Run a command for each argument, on all nodes",
		Long:  eachHelp,
		Example: `# Count words, and print the results in the order of the files.
meshnode each -k 'wc -w {}' ::: *.txt
# Send a tool with the commands, and copy its output back.
meshnode each --basefile thumb --return {.}.small.png './thumb {} {.}.small.png' ::: photos/*.png
# Run every combination, and prefix the output with the arguments.
meshnode each --tag 'expr {1} \* {2}' ::: 1 2 3 ::: 4 5
# Split one large input into blocks.
zcat log.gz | meshnode each --pipe --block 10M 'grep -c error' | awk '{n+=$1} END {print n}'
# Continue an earlier run, and retry its failures.
meshnode each --joblog log --resume-failed --retries 3 'check {}' :::: names
# Start no more commands once a tenth have failed.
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
