package main

import (
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newMember(a *app) *cobra.Command {
	return a.define(command{
		use:         "member",
		short:       "List and remove members",
		details:     `A member is a node that has been admitted to the mesh, whether or not it is online.`,
		example:     "meshnode member ls\nmeshnode member remove laptop",
		subcommands: []*cobra.Command{newMemberList(a), newMemberRemove(a)},
	})
}

func newMemberList(a *app) *cobra.Command {
	return a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List members and their roles",
		details: `The list shows each member's roles, certificate expiry and inviter, as known to this node,
followed by removed members. To see which nodes are online, use meshnode peer ls.`,
		example: "meshnode member ls\nmeshnode member ls --json | jq -r '.[] | select(.roles | index(\"admin\")) | .id'",
		json:    true,
		onNode: func(x *invocation) error {
			all, err := route.Members.Call(x.ctx, x.node, route.None{})
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			return x.table(memberRows(all, x.names()))
		},
	})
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
