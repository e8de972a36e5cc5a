package main

import (
	"fmt"
	"strings"

	mango "github.com/muesli/mango-cobra"
	"github.com/muesli/roff"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/ui/help"
)

// introduction opens the first help screen.
const introduction = `Run your work on all your machines: a leaderless mesh with no server to set up.

There are three ways in:
  meshnode submit --wait train.py     a script or a project, where there is room
  meshnode each 'wc {}' ::: *.txt     many commands, on all machines
  meshnode.Pool().map(f, items)       Python functions, as with multiprocessing

Each machine runs a node, and you can submit from any of them. If one fails, the
job still finishes. To try it first, each and sql also work without a node.`

const firstSteps = `# Create a mesh on this machine. On macOS, use --allow-exec, not --sandbox.
meshnode start --detach --sandbox
# Print a token. On another machine: meshnode start --sandbox --join TOKEN
meshnode invite
# Run a script with the files of this directory, and get its results back.
meshnode submit --wait --project=all train.py
# Run it on two machines at once, as PyTorch, MPI, Spark, Ray and Dask need.
meshnode submit --wait --project --nodes 2 -- torchrun train.py`

// firstScreen lists the commands that a newcomer needs. The others appear in help --all.
var firstScreen = []help.Group{
	{Title: "Run work", Names: "submit each shell sql"},
	{Title: "Follow it", Names: "job top ui ssh forward"},
	{Title: "Set up a mesh", Names: "start invite peer service stop"},
	{Title: "Share files", Names: "put ls get fs secret"},
	{Title: "Get help", Names: "status doctor demo help"},
}

// printHelp is the help function of all commands.
func printHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	fmt.Fprint(out, help.Page(cmd, help.StyleOf(out)))
}

// newHelp replaces cobra's help command, which exits with status 0 for an unknown command.
func newHelp(a *app) *cobra.Command {
	var all bool
	cmd := a.define(command{
		use:     "help [COMMAND]",
		short:   "Show help for a command, or list all commands with --all",
		details: "docs/reference/commands.md has further details of every command.",
		example: "meshnode help --all\nmeshnode help job logs",
		args:    cobra.ArbitraryArgs,
		run: func(x *invocation) error {
			root := x.cmd.Root()
			if all && len(x.args) == 0 {
				out := root.OutOrStdout()
				_, err := fmt.Fprint(out, help.Index(root, help.StyleOf(out)))
				return err
			}
			found, rest, err := root.Find(x.args)
			if err != nil {
				return x.usage(err)
			}
			if len(rest) > 0 {
				return unknownCommand(found, rest[0])
			}
			found.InitDefaultHelpFlag()
			found.InitDefaultVersionFlag()
			return found.Help()
		},
	})
	cmd.Flags().BoolVar(&all, "all", false, "list all commands")
	cmd.ValidArgsFunction = completeCommand
	return cmd
}

// completeCommand completes the next word of a command's path.
func completeCommand(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
	parent, rest, err := cmd.Root().Find(args)
	if err != nil || len(rest) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var words []cobra.Completion
	for _, child := range help.Subcommands(parent) {
		if strings.HasPrefix(child.Name(), prefix) {
			words = append(words, cobra.CompletionWithDesc(child.Name(), child.Short))
		}
	}
	return words, cobra.ShellCompDirectiveNoFileComp
}

func newMan(a *app) *cobra.Command {
	return a.define(command{
		use:     "man",
		short:   "Print a manual page of all commands",
		example: "meshnode man | man -l -",
		run: func(x *invocation) error {
			page, err := mango.NewManPage(1, x.cmd.Root())
			if err != nil {
				return err
			}
			return x.printf("%s", page.Build(roff.NewDocument()))
		},
	})
}
