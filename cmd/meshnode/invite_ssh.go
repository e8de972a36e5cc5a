package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/provision"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// sshTokenLife is the default validity of a token that is used at once. It allows for a clock that is
// somewhat wrong, and limits the harm if this command is killed before it can revoke the token.
const sshTokenLife = 15 * time.Minute

// revokeTimeout bounds the revocation of an unused token, which goes on after an interrupt.
const revokeTimeout = 30 * time.Second

// sshOptions are the flags of invite --ssh.
type sshOptions struct{ provision.Options }

func (o *sshOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.Destination, "ssh", "", "copy meshnode to USER@HOST and start a node there; flags after -- go to its meshnode start")
	f.StringVar(&o.Binary, "binary", "", "with --ssh, the build of meshnode to copy (default: this one)")
	f.StringVar(&o.Dir, "remote-dir", "", "with --ssh, the new node's directory (default: ~/.meshnode)")
}

// remoteStart returns a command with the flags that the remote node accepts.
func remoteStart() *cobra.Command {
	start := &cobra.Command{Use: "start"}
	new(startOptions).addFlags(start)
	return start
}

// explainInviteFlag explains a flag error, and where a flag of start belongs.
func explainInviteFlag(cmd *cobra.Command, err error) error {
	name, unknown := strings.CutPrefix(flagvalue.Unknown(err), "--")
	if unknown && cmd.Flags().Lookup("ssh") != nil && remoteStart().Flags().Lookup(name) != nil {
		return cause.WithHint(clierr.Usage(cmd, err), "flags for the new node go after --, as in: meshnode invite --ssh USER@HOST -- --"+name)
	}
	return clierr.Usage(cmd, flagvalue.Explain(cmd, err))
}

// checkArgs accepts arguments only after --ssh and a double dash.
func (o *sshOptions) checkArgs(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("ssh") && cmd.ArgsLenAtDash() == 0 {
		return nil
	}
	return exactly(0, "no arguments")(cmd, args)
}

// check validates the flags, including those for the remote node.
func (o *sshOptions) check(x *invocation) error {
	switch {
	case !x.changed("ssh") && (x.changed("binary") || x.changed("remote-dir")):
		return errors.New("--binary and --remote-dir require --ssh")
	case !x.changed("ssh"):
		return nil
	case x.changed("nodes"):
		return errors.New("--nodes and --ssh cannot be combined")
	}
	if err := provision.CheckDestination(o.Destination); err != nil {
		return fmt.Errorf("--ssh: %w", err)
	}
	start := remoteStart()
	given, err := config.ParseArguments(start.Flags(), x.args) // the remote node checks the values
	switch {
	case err != nil:
		return fmt.Errorf("after --: %w", flagvalue.Explain(start, err))
	case start.Flags().NArg() > 0:
		return fmt.Errorf("only flags of meshnode start may follow --, not %q", start.Flags().Arg(0))
	case given.Has("join", "join-file"):
		return errors.New("--ssh passes its own token, so omit --join and --join-file")
	}
	o.Flags = given.Strings()
	return nil
}

// run sets up the remote node.
func (o *sshOptions) run(x *invocation, invite node.InviteOptions) error {
	st, err := x.node.Status(x.ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(st.Roles, protocol.RoleAdmin) { // fail before anything is copied
		return node.ErrNotAdmin
	}
	if !x.changed("for") {
		invite.For = sshTokenLife
	}
	o.Mesh, o.Progress = st.Mesh, x.stderr
	if render.IsTerminal(o.Progress) {
		o.Progress = &render.TerminalWriter{W: o.Progress}
	}
	var token string
	o.Token = func(ctx context.Context) (_ string, err error) {
		token, err = x.node.Invite(ctx, invite)
		return token, err
	}
	o.Connect = func(ctx context.Context, addrs []string) error {
		_, errs := meet(ctx, x.node, addrs) // all addresses are of one node
		return errors.Join(errs...)
	}
	remote, err := provision.Run(x.ctx, o.Options)
	if err := revokeUnused(x.ctx, x.node, token); err != nil {
		fmt.Fprintf(o.Progress, "warning: the token that was sent to %s may still be valid: "+
			"%v; revoke it with meshnode invite ls and meshnode invite revoke\n", o.Destination, err)
	}
	switch {
	case err != nil:
		return err
	case remote.ID == st.ID.String():
		return cause.WithHint(fmt.Errorf("the node on %s is this one", o.Destination), "name another machine, or start a second node with --remote-dir DIR")
	case x.json:
		return render.JSON(x.out, remote)
	}
	text := "has joined, and runs in the background until its machine restarts"
	if !remote.Started {
		text = "is already running in this mesh; to change its flags or upgrade it, stop it and repeat this command"
	}
	return x.printf("%s %s\nits program is ~/%s on %s\n", termtext.Printable(remote.Name), text, provision.InstallPath, o.Destination)
}

// revokeUnused revokes a token unless a node has joined with it. It stays unused if the start fails,
// and also if the remote node was already a member.
func revokeUnused(ctx context.Context, c *localapi.Client, token string) error {
	id, issued := node.TokenID(token)
	if !issued {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), revokeTimeout)
	defer cancel()
	live, err := route.Invitations.Call(ctx, c, route.None{})
	if slices.ContainsFunc(live, func(i node.Invitation) bool { return i.ID == id }) {
		_, err = route.Revoke.Call(ctx, c, route.Removal{ID: id})
	}
	return err
}
