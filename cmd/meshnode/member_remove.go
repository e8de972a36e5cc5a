package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func newMemberRemove(a *app) *cobra.Command {
	var o node.RemoveOptions
	cmd := a.define(command{
		use:     "remove NAME|ID",
		aliases: []string{"rm"},
		short:   "Remove a member permanently",
		details: `Use this for a machine that was lost or given away; it need not be online. Other nodes
disconnect it within seconds and never admit it again, and its tokens become invalid. Its
files, its results and the members that it invited remain. Removal requires the admin
role.

To retire a working machine, run meshnode drain on it first.`,
		example: `meshnode member ls
meshnode member remove laptop
# The laptop was stolen: also remove the members that it invited.
meshnode member remove laptop --compromised --with-invited`,
		args: exactly(1, "the name or ID of a member, as member ls shows them"),
		json: true,
		onNode: func(x *invocation) error {
			known := x.names()
			all, err := route.Members.Call(x.ctx, x.node, route.None{})
			if err != nil {
				return err
			}
			id, err := resolve.Member(x.args[0], all, known)
			if err != nil {
				return clierr.WithHint(err, "list the members with: "+x.Command()+" member ls")
			}
			got, err := route.RemoveMember.Call(x.ctx, x.node, route.Removal{ID: id, RemoveOptions: o})
			if err != nil || x.json {
				return x.printJSON(got, known.ReplaceInError(err))
			}
			return x.printf("%s", removedText(known.Of(id), got, known))
		},
	})
	cmd.Flags().BoolVar(&o.Compromised, "compromised", false, "its key may be stolen: stop accepting results that it signed")
	cmd.Flags().BoolVar(&o.WithInvited, "with-invited", false, "also remove the members that it invited, recursively")
	return cmd
}

func removedText(who string, got node.Removed, known render.Names) string {
	text := "removed " + who + ": " + notifiedText(got)
	if len(got.LetIn) > 0 {
		text += "it invited " + known.List(got.LetIn) + ", who remain members; remove any that you do not recognize\n"
	}
	return text
}

// notifiedText reports how many members have learned of a removal or revocation.
func notifiedText(got node.Removed) string {
	if got.Live == 0 {
		return "no other member is connected; they will be notified when they connect\n"
	}
	return fmt.Sprintf("notified %d of %d connected members; the others will be notified when they reconnect\n", got.Told, got.Live)
}
