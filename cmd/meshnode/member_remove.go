package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func newMemberRemove(a *app) *cobra.Command {
	var o node.RemoveOptions
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "remove NAME|ID",
		Aliases: []string{"rm"},
		Short:   "Remove a member permanently",
		Long: `Remove a member permanently.

Use this for a machine that was lost or given away; it need not be online. Other nodes
disconnect it within seconds and never admit it again, and its tokens become invalid. Its
files, its results and the members that it invited remain. Removal requires the admin
role.

To retire a working machine, run meshnode drain on it first.`,
		Example: `meshnode member ls
meshnode member remove laptop
# The laptop was stolen: also remove the members that it invited.
meshnode member remove laptop --compromised --with-invited`,
		Args: exactly(1, "the name or ID of a member, as member ls shows them"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			known := render.FetchNames(cmd.Context(), c)
			all, err := route.Members.Call(cmd.Context(), c, route.None{})
			if err != nil {
				return err
			}
			id, err := resolve.Member(args[0], all, known)
			if err != nil {
				return clierr.WithHint(err, "list the members with: "+a.Command()+" member ls")
			}
			got, err := route.RemoveMember.Call(cmd.Context(), c, route.Removal{ID: id, RemoveOptions: o})
			switch {
			case err != nil:
				return known.ReplaceInError(err)
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), got)
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), removedText(known.Of(id), got, known))
			return err
		}),
	}
	cmd.Flags().BoolVar(&o.Compromised, "compromised", false, "its key may be stolen: stop accepting results that it signed")
	cmd.Flags().BoolVar(&o.WithInvited, "with-invited", false, "also remove the members that it invited, recursively")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func removedText(who string, got node.Removed, known render.Names) string {
	text := "removed " + who + ": " + notifiedText(got)
	if len(got.LetIn) > 0 {
		var in []string
		for _, id := range got.LetIn {
			in = append(in, known.Of(id))
		}
		text += "it invited " + strings.Join(in, ", ") + ", who remain members; remove any that you do not recognize\n"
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
