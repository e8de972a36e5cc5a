package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// app holds the global flags.
type app struct {
	config.Home
	runsJob bool              // the command has called ensureNode
	ownNode *daemon.Temporary // set by ensureNode
	remote  remote.Client
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "meshnode",
		Short: "A leaderless peer-to-peer compute mesh",
		Long: `A leaderless peer-to-peer compute mesh.

Start a node on each of your machines and submit work from any of them. If a machine
fails, the job still finishes with the same result.

meshnode start runs a node. The other commands talk to the node that runs in the same
directory (--dir). Until you start one, each, run, sort, join, sql and streaming use a
temporary node. docs/reference/commands.md has the details of every command.`,
		Example: `# Create a mesh on this machine. On macOS, use --allow-exec instead of --sandbox.
meshnode start --detach --sandbox
# Print a token, then run meshnode start --sandbox --join TOKEN on another machine.
meshnode invite
# Run a command for each file, on all nodes.
meshnode each 'wc -l {}' ::: *.txt
# Run a script on one node, and get a file back.
meshnode submit --wait --return model.pt train.py`,
	}
	root.PersistentFlags().StringVar(&a.Dir, "dir", "", "the node's directory (default: $"+config.DirVariable+", or ~/.meshnode)")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return clierr.Usage(cmd, flagvalue.Explain(cmd, err)) })
	root.SetHelpCommand(newHelp())
	section := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, cmd := range commands {
			cmd.GroupID = title
			root.AddCommand(cmd)
		}
	}
	section("Set up a mesh", newStart(a), newStop(a), newService(a), newInvite(a), newMember(a), newPeer(a), newPause(a), newResume(a), newDrain(a))
	section("Run jobs", newJob(a), newSubmit(a), newEach(a), newRun(a),
		newSort(a), newJoin(a), newSQL(a), newStreaming(a))
	section("Work inside a job", newShell(a), newSSH(a), newForward(a), newSSHConfig(a))
	section("Share files and keys", append(shortForms(a),
		newCat(a), newGet(a), newFS(a), newMount(a), newWebDAV(a), newKV(a), newSecret(a))...)
	section("Store content by CID", newAdd(a), newPin(a), newUnpin(a), newPins(a), newFind(a), newCAR(a), newIPFS(a))
	section("Monitor and repair", newStatus(a), newTop(a), newUI(a), newMetrics(a), newDoctor(a), newCheck(a), newScrub(a), newGC(a), newEnv(a))
	section("Try it on one machine", newDemo(a), newTestnet(a))
	const other = "Other commands"
	section(other, newVersion(a))
	root.SetHelpCommandGroupID(other)
	root.SetCompletionCommandGroupID(other)
	group(root)
	a.remote.Notes = os.Stderr
	addRoleFlag(root, &a.remote.InstanceRole)
	return root
}

// group makes cmd a container for subcommands. It rejects unknown subcommands. Without arguments,
// the root prints its help and other groups fail.
func group(cmd *cobra.Command) {
	cmd.Args = cobra.ArbitraryArgs
	cmd.SuggestionsMinimumDistance = 2
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 0:
			return clierr.Usage(cmd, unknownCommand(cmd, args[0]))
		case cmd.HasParent():
			return clierr.Usage(cmd, fmt.Errorf("%s needs a subcommand", cmd.CommandPath()))
		}
		return cmd.Help()
	}
}

func unknownCommand(cmd *cobra.Command, name string) error {
	text := fmt.Sprintf("unknown command %q for %s", name, cmd.CommandPath())
	if near := cmd.SuggestionsFor(name); len(near) > 0 {
		text += fmt.Sprintf("; did you mean %s?", strings.Join(near, " or "))
	}
	return errors.New(text)
}

// newHelp replaces cobra's help command, which exits with status 0 for an unknown command.
func newHelp() *cobra.Command {
	return &cobra.Command{
		Use:   "help [command]",
		Short: "Show help for a command",
		Args:  cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			found, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return clierr.Usage(cmd, unknownCommand(cmd.Root(), strings.Join(args, " ")))
			}
			found.InitDefaultHelpFlag()
			return found.Help()
		},
	}
}

// emptyFlag rejects a string flag with an empty value, which usually comes from an unset shell
// variable. Ignoring --roles "$ROLES" would grant all roles, and ignoring --join "$TOKEN" would
// create a new mesh. The each command is exempt, because empty values are meaningful in GNU
// parallel.
func emptyFlag(cmd *cobra.Command) error {
	if cmd.Name() == "each" {
		return nil
	}
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		text := strings.Trim(f.Value.String(), `[]"`)
		if err == nil && text == "" && strings.HasPrefix(f.Value.Type(), "string") {
			err = fmt.Errorf("--%s is empty: omit the flag, or check for an unset variable", f.Name)
		}
	})
	return err
}

// emptyArgument rejects an empty argument for the same reason: fs get PATH "$DEST" would write to
// the current directory. The kv, each and submit commands are exempt.
func emptyArgument(cmd *cobra.Command, args []string) error {
	at := slices.Index(args, "")
	isKV := cmd.HasParent() && cmd.Parent().Name() == "kv"
	exempt := isKV || cmd.Name() == "each" || cmd.Name() == "submit"
	if at < 0 || exempt {
		return nil
	}
	return fmt.Errorf("argument %d is empty: omit it, or check for an unset variable", at+1)
}

// guard makes cmd and its subcommands store their errors in failed, because fang queries the
// terminal's colors before it returns an error. Cobra then returns only usage errors.
func guard(cmd *cobra.Command, failed *error) {
	if args := cmd.Args; args != nil {
		cmd.Args = func(cmd *cobra.Command, given []string) error {
			if err := cmp.Or(args(cmd, given), emptyFlag(cmd), emptyArgument(cmd, given)); err != nil {
				return clierr.Usage(cmd, err)
			}
			if err := checkLocations(cmd, given); err != nil {
				return cmd.FlagErrorFunc()(cmd, err) // which knows the command's exit status
			}
			return nil
		}
	}
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			escapeOutput(cmd)
			*failed = run(cmd, args)
			return nil
		}
	}
	for _, child := range cmd.Commands() {
		guard(child, failed)
	}
}

// verbatim annotates commands whose output is a user's file or result, such as cat and job result.
// Like cat(1), they write it to a terminal unchanged: colors may be intended, and copied text must
// be exact. Untrusted files can be viewed with less(1). Logs, errors and meshnode's own output are
// still escaped.
const verbatim = "verbatim"

// escapeOutput makes cmd escape its output on a terminal. Command groups are exempt, because they
// print only their help, which is colored.
func escapeOutput(cmd *cobra.Command) {
	if out := cmd.OutOrStdout(); render.IsTerminal(out) && !cmd.HasSubCommands() && cmd.Annotations[verbatim] == "" {
		cmd.SetOut(&render.TerminalWriter{W: out})
	}
}
