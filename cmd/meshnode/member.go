package main

import (
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newMember(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member",
		Short: "List and remove members",
		Long: `List and remove members.

A member is a node that has been admitted to the mesh, whether or not it is online.`,
		Example: "meshnode member ls\nmeshnode member remove laptop",
	}
	cmd.AddCommand(newMemberList(a), newMemberRemove(a))
	group(cmd)
	return cmd
}

func newMemberList(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List members and their roles",
		Long: `List members and their roles.

The list shows each member's roles, certificate expiry and inviter, as known to this node,
followed by removed members. To see which nodes are online, use meshnode peer ls.`,
		Example: "meshnode member ls\nmeshnode member ls --json | jq -r '.[] | select(.roles | index(\"admin\")) | .id'",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			all, err := route.Members.Call(cmd.Context(), c, route.None{})
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), all)
			}
			return render.Table(cmd.OutOrStdout(), memberRows(all, render.FetchNames(cmd.Context(), c)))
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func memberRows(all []node.Admission, known render.Names) [][]string {
	rows := [][]string{{"MEMBER", "ROLES", "UNTIL", "INVITED BY"}}
	var out [][]string
	for _, m := range all {
		if r := m.Removed; r != nil {
			what := "removed"
			if r.Compromised {
				what = "compromised"
			}
			out = append(out, []string{render.Names{m.ID: r.Name}.Of(m.ID), what, r.At.Local().Format(time.DateOnly), "removed by " + render.Names{r.By: r.ByName}.Of(r.By)})
			continue
		}
		until := m.Until.Local().Format(time.DateOnly)
		if m.Until.Equal(protocol.Never()) {
			until = "-"
		}
		rows = append(rows, []string{known.Of(m.ID), strings.Join(m.Roles, ","), until, inviterText(m.InvitedBy, known)})
	}
	return append(rows, out...)
}

func inviterText(id peer.ID, known render.Names) string {
	if id == "" {
		return "- (founder)"
	}
	return known.Of(id)
}
