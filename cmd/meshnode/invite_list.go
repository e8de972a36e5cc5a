package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newInviteList(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List this node's valid tokens",
		Long: `List this node's valid tokens.

The list shows the end of each token's ID, its roles, the number of nodes that have
joined, and its expiry. An ID cannot be used to join, and the tokens themselves are not
stored.`,
		Example: "meshnode invite ls",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			all, err := route.Invitations.Call(cmd.Context(), c, route.None{})
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), all)
			}
			rows := [][]string{{"TOKEN", "ROLES", "JOINED", "MADE", "UNTIL"}}
			for _, i := range all {
				rows = append(rows, []string{
					render.ShortID(i.ID), strings.Join(i.Roles, ","), strconv.Itoa(len(i.Joined)) + "/" + strconv.Itoa(i.Nodes),
					i.Made.Local().Format(time.DateTime), i.Until.Local().Format(time.DateTime),
				})
			}
			return render.Table(cmd.OutOrStdout(), rows)
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func newInviteRevoke(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke TOKEN",
		Short: "Revoke a token",
		Long: `Revoke a token.

Run this on the node that created the token. TOKEN is the ID that invite ls shows, or the
token itself. Nodes that have already joined remain members (see meshnode member remove).`,
		Example: "meshnode invite ls\nmeshnode invite revoke Yh3kQz7A",
		Args:    exactly(1, "a token, as invite ls shows it"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			all, err := route.Invitations.Call(cmd.Context(), c, route.None{})
			if err != nil {
				return err
			}
			id, err := resolve.Invitation(args[0], all)
			if err != nil {
				return clierr.WithHint(err, "list them with: "+a.Command()+" invite ls; only the node that created a token can revoke it")
			}
			got, err := route.Revoke.Call(cmd.Context(), c, route.Removal{ID: id})
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), "revoked: "+notifiedText(got))
			return err
		}),
	}
}
