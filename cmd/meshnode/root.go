package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/cli/ui/help"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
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
		Use:     "meshnode",
		Short:   "A leaderless peer-to-peer compute mesh",
		Long:    introduction,
		Example: firstSteps,
		Version: api.Version,

		SilenceErrors: true, // run prints them
		SilenceUsage:  true,
	}
	root.PersistentFlags().StringVar(&a.Dir, "dir", "", "the node's directory (default: $"+localapi.DirVariable+", or ~/.meshnode)")
	root.SetFlagErrorFunc(flagError)
	root.SetHelpFunc(printHelp)
	section := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, cmd := range commands {
			cmd.GroupID = title
			root.AddCommand(cmd)
		}
	}
	section("Set up a mesh", newStart(a), newStop(a), newRestart(a), newService(a),
		newInvite(a), newMember(a), newPeer(a), newPause(a), newResume(a), newDrain(a))
	section("Run jobs", newJob(a), newSubmit(a), newEach(a), newRun(a),
		newSort(a), newJoin(a), newSQL(a), newStreaming(a))
	section("Work inside a job", newShell(a), newSSH(a), newForward(a), newSSHConfig(a))
	section("Share files and keys", append(shortForms(a),
		newCat(a), newGet(a), newFS(a), newMount(a), newWebDAV(a), newKV(a), newSecret(a))...)
	section("Store content by CID", newAdd(a), newPin(a), newUnpin(a), newPins(a), newFind(a), newCAR(a), newIPFS(a))
	section("Monitor and repair", newStatus(a), newTop(a), newUsage(a), newUI(a), newEvents(a), newMetrics(a),
		newDoctor(a), newBackup(a), newCheck(a), newScrub(a), newGC(a), newEnv(a))
	section("Try it on one machine", newDemo(a), newTestnet(a))
	const other = "Other commands"
	section(other, newVersion(a), newMan(a))
	root.SetHelpCommand(newHelp(a))
	root.SetHelpCommandGroupID(other)
	root.InitDefaultHelpCmd()
	help.Feature(root, firstScreen...)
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
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 0:
			return unknownCommand(cmd, args[0])
		case cmd.HasParent():
			return clierr.Usage(cmd, fmt.Errorf("%s needs a subcommand", cmd.CommandPath()))
		}
		return cmd.Help()
	}
}

// flagError explains why the flags of cmd could not be parsed.
func flagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 { // the flag was meant for that word, as in logs -f
		return unknownCommand(cmd, cmd.Flags().Arg(0))
	}
	return hintAtSibling(cmd, clierr.Usage(cmd, flagvalue.Explain(cmd, err)))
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
		text := f.Value.String()
		if f.Value.Type() != "string" { // a list prints its brackets and quotes
			text = strings.Trim(text, `[]"`)
		}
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

// guard makes cmd and its subcommands store their errors in failed. Cobra then returns only
// usage errors.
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
// print only their help, which is styled.
func escapeOutput(cmd *cobra.Command) {
	if out := cmd.OutOrStdout(); render.IsTerminal(out) && !cmd.HasSubCommands() && cmd.Annotations[verbatim] == "" {
		cmd.SetOut(&render.TerminalWriter{W: out})
	}
}
