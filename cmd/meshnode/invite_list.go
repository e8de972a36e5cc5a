package main

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newInviteList(a *app) *cobra.Command {
	return a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List this node's valid tokens",
		details: `The list shows the end of each token's ID, its roles, the number of nodes that have
joined, and its expiry. An ID cannot be used to join, and the tokens themselves are not
stored.`,
		example: "meshnode invite ls",
		json:    true,
		onNode: func(x *invocation) error {
			all, err := route.Invitations.Call(x.ctx, x.node, route.None{})
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			rows := [][]string{{"TOKEN", "ROLES", "JOINED", "MADE", "UNTIL"}}
			for _, i := range all {
				rows = append(rows, []string{
					render.ShortID(i.ID), strings.Join(i.Roles, ","), strconv.Itoa(len(i.Joined)) + "/" + strconv.Itoa(i.Nodes),
					i.Made.Local().Format(time.DateTime), i.Until.Local().Format(time.DateTime),
				})
			}
			return x.table(rows)
		},
	})
}

func newInviteRevoke(a *app) *cobra.Command {
	return a.define(command{
		use:   "revoke TOKEN",
		short: "Revoke a token",
		details: `Run this on the node that created the token. TOKEN is the ID that invite ls shows, or the
token itself. Nodes that have already joined remain members (see meshnode member remove).`,
		example: "meshnode invite ls\nmeshnode invite revoke Yh3kQz7A",
		args:    exactly(1, "a token, as invite ls shows it"),
		onNode: func(x *invocation) error {
			all, err := route.Invitations.Call(x.ctx, x.node, route.None{})
			if err != nil {
				return err
			}
			id, err := resolve.Invitation(x.args[0], all)
			if err != nil {
				return clierr.WithHint(err, "list them with: "+x.Command()+" invite ls; only the node that created a token can revoke it")
			}
			got, err := route.Revoke.Call(x.ctx, x.node, route.Removal{ID: id})
			if err != nil {
				return err
			}
			return x.printf("revoked: %s", notifiedText(got))
		},
	})
}
