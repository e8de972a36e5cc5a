package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/ui/help"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// command declares a command. Its functions run in the order check, run, onNode, until one fails. Each
// of them may be nil.
type command struct {
	use        string
	aliases    []string
	short      string
	details    string // follows short in the command's own help
	long       string // replaces both there
	example    string
	args       cobra.PositionalArgs // if use is only a name, the default is no arguments
	json       bool                 // it has the flag --json
	verbatim   bool                 // see the constant
	flagGroups []help.Group         // for a command with many flags

	subcommands []*cobra.Command // a group has these instead of functions

	check  func(*invocation) error // validates the command line; its errors are usage errors
	run    func(*invocation) error
	onNode func(*invocation) error // runs with a connection to the node
}

// invocation is one run of a command.
type invocation struct {
	*app
	cmd         *cobra.Command
	ctx         context.Context // the command's, which ends with it
	args        []string
	json        bool // the value of --json
	in          io.Reader
	out, stderr io.Writer

	node *localapi.Client // nil until connect has succeeded
	tree *localapi.Tree   // likewise

	fetching     *input.Fetcher // see fetcher
	decompresses bool           // see input.Fetcher.Decompress
}

// define builds a command. The caller adds its flags, other than --json.
func (a *app) define(c command) *cobra.Command {
	cmd := &cobra.Command{Use: c.use, Aliases: c.aliases, Short: c.short, Long: c.long, Example: c.example, Args: c.args}
	if c.details != "" {
		cmd.Long = c.short + ".\n\n" + c.details
	}
	if c.args == nil && c.use == cmd.Name() {
		cmd.Args = exactly(0, "no arguments")
	}
	if c.verbatim {
		cmd.Annotations = map[string]string{verbatim: "yes"}
	}
	help.GroupFlags(cmd, c.flagGroups...)
	var asJSON bool
	if c.json {
		jsonFlag(cmd, &asJSON)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.invoke(&invocation{
			app: a, cmd: cmd, ctx: cmd.Context(), args: args, json: asJSON,
			in: cmd.InOrStdin(), out: cmd.OutOrStdout(), stderr: cmd.ErrOrStderr(),
		})
	}
	if c.subcommands != nil {
		cmd.AddCommand(c.subcommands...)
		group(cmd)
	}
	return cmd
}

func (c *command) invoke(x *invocation) (err error) {
	if c.check != nil {
		err = x.usage(c.check(x))
	}
	if err == nil && c.run != nil {
		err = c.run(x)
	}
	if err == nil && c.onNode != nil {
		if err = x.connect(); err == nil {
			err = c.onNode(x)
		}
	}
	if x.fetching != nil {
		x.fetching.Close()
	}
	if x.node != nil {
		err = x.nameJobsInHint(err)
		_ = x.node.Close() // all requests have ended
	}
	return err
}

// connect connects to the running node, unless it has already. The connection lasts until the command ends.
func (x *invocation) connect() (err error) {
	if x.node == nil {
		if x.node, err = x.Dial(); err == nil {
			x.tree = x.node.Tree()
		}
	}
	return daemon.ExplainJoining(err)
}

// changed reports whether a flag was given.
func (x *invocation) changed(flag string) bool { return x.cmd.Flags().Changed(flag) }

// usage marks err as a usage error. It returns nil if err is nil.
func (x *invocation) usage(err error) error { return clierr.Usage(x.cmd, err) }

func (x *invocation) usagef(format string, args ...any) error {
	return x.usage(fmt.Errorf(format, args...))
}

// names returns the names of the nodes, as far as they are known.
func (x *invocation) names() render.Names { return render.FetchNames(x.ctx, x.node) }

// printJSON takes the result of a call. It returns err if that is not nil, and otherwise prints v if
// --json is set.
func (x *invocation) printJSON(v any, err error) error {
	if err != nil || !x.json {
		return err
	}
	return render.JSON(x.out, v)
}

func (x *invocation) table(rows [][]string) error { return render.Table(x.out, rows) }

func (x *invocation) printf(format string, args ...any) error {
	_, err := fmt.Fprintf(x.out, format, args...)
	return err
}

func (x *invocation) println(args ...any) error {
	_, err := fmt.Fprintln(x.out, args...)
	return err
}
