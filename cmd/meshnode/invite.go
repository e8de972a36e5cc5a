package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newInvite(a *app) *cobra.Command {
	var o node.InviteOptions
	var remote sshOptions
	cmd := a.define(command{
		use:   "invite [--ssh USER@HOST [-- START_FLAG...]]",
		short: "Create a token that lets another machine join",
		details: `The token is the last line of the output, and by default admits one node. Anyone who has it
can join the mesh until it expires or is used up, so treat it like a password.

Roles: submit (submit jobs and write data), work (run tasks), store (hold blocks) and
admin (invite and remove members, and cancel their jobs). A node started with --allow-exec
voids roles: any member that may submit can use that node's keys. --sandbox prevents this.

With --ssh, the command copies this program to another machine and starts a node there.
That node runs native commands only if you pass the flag for it after --.`,
		example: `meshnode invite
# On the other machine:
meshnode start --join TOKEN --sandbox --detach
# Or set that machine up from here.
meshnode invite --ssh ada@kitchen -- --sandbox --when-idle
# One token for a whole rack.
meshnode invite --nodes 20
# Ada's laptop.
meshnode invite --person ada --roles submit
# Machines that are rented for an afternoon.
meshnode invite --ephemeral --nodes 8
# A node that may run tasks and store blocks, but not submit.
meshnode invite --roles work,store --for 1h`,
		args:  remote.checkArgs,
		json:  true,
		check: func(x *invocation) error { return cmp.Or(remote.check(x), checkInvite(o), checkTerms(x, o)) },
		onNode: func(x *invocation) error {
			if remote.Destination != "" {
				return remote.run(x, o)
			}
			token, err := x.node.Invite(x.ctx, o)
			if err == nil && o.Person != "" {
				notePersonsToken(x, o)
			}
			if err != nil || x.json {
				return x.printJSON(map[string]string{"token": token}, err)
			}
			return x.println(token)
		},
	})
	cmd.Flags().StringSliceVar(&o.Roles, "roles", nil, "roles of the new node: submit, work, store, admin (default: all)")
	o.For = 24 * time.Hour
	cmd.Flags().Var(flagvalue.Duration(&o.For), "for", "how long the token is valid, at most 90d")
	cmd.Flags().IntVar(&o.Nodes, "nodes", 1, "number of nodes that may join with the token")
	cmd.Flags().StringVar(&o.Person, "person", "", "name of the new node's owner")
	cmd.Flags().BoolVar(&o.Ephemeral, "ephemeral", false, "admit a rented machine, which only runs tasks and may vanish")
	remote.addFlags(cmd)
	cmd.SetFlagErrorFunc(explainInviteFlag)
	cmd.AddCommand(newInviteList(a), newInviteRevoke(a))
	return cmd
}

func checkInvite(o node.InviteOptions) error {
	if o.For <= 0 || o.For > protocol.MaxInviteValidity {
		return fmt.Errorf("--for must be positive and at most %v, such as 24h", protocol.MaxInviteValidity)
	}
	if o.Nodes < 1 || o.Nodes > protocol.MaxInvited {
		return fmt.Errorf("--nodes must be from 1 to %d, not %d", protocol.MaxInvited, o.Nodes)
	}
	for _, role := range o.Roles {
		if !slices.Contains([]string{"submit", "work", "store", "admin"}, role) {
			return fmt.Errorf("unknown role %q: the roles are submit, work, store and admin", role)
		}
	}
	return nil
}

func checkTerms(x *invocation, o node.InviteOptions) error {
	if x.changed("person") && o.Person == "" {
		return errors.New("--person must not be empty")
	}
	if o.Ephemeral && len(o.Roles) == 0 {
		o.Roles = []string{protocol.RoleWork}
	}
	return protocol.Terms{Person: o.Person, Ephemeral: o.Ephemeral}.Check(o.Roles, o.Nodes)
}

// notePersonsToken says what may be unexpected about a token for a person.
func notePersonsToken(x *invocation, o node.InviteOptions) {
	person := o.Person
	if len(o.Roles) == 0 {
		fmt.Fprintln(x.stderr, "meshnode: the token grants all roles, including admin; for a laptop, --roles submit is enough")
	}
	self, _ := x.node.Status(x.ctx) // only advice depends on these
	peers, _, _ := x.node.AllPeers(x.ctx)
	if self.Person != person && len(machinesOf(x, person)) > 0 {
		fmt.Fprintf(x.stderr, "meshnode: %s already has a machine, which must accept the new node: meshnode member accept NODE\n", person)
	}
	if slices.ContainsFunc(peers, func(p node.Peer) bool { return p.Name == person && p.Person == "" }) {
		fmt.Fprintf(x.stderr, "meshnode: warning: %[1]s/JOB will mean the person, and no longer the node named %[1]s; "+
			"if that node is theirs, run there: meshnode member owner %[1]s\n", person)
	}
}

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
				return cause.WithHint(err, "list them with: "+x.Command()+" invite ls; only the node that created a token can revoke it")
			}
			got, err := route.Revoke.Call(x.ctx, x.node, route.Removal{ID: id})
			if err != nil {
				return err
			}
			return x.printf("revoked: %s", notifiedText(got))
		},
	})
}
