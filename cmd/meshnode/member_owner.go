package main

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newMemberOwner(a *app) *cobra.Command {
	var leave bool
	cmd := a.define(command{
		use:   "owner NAME",
		short: "Ask that this node belong to a person",
		details: `One of that person's machines must then agree, with meshnode member accept. If the person has
no machine, or only removed ones, an admin agrees instead; on an admin, this command does both.

All machines of a person can cancel, retry, update and enter each other's jobs, including
earlier ones, and they get one fair share. Secrets stay on their node.`,
		example: `meshnode member owner ada
# On another machine of Ada's:
meshnode member accept desktop`,
		args:  exactly(1, "the name of a person"),
		json:  true,
		check: func(x *invocation) error { return protocol.CheckPerson(x.args[0]) },
		onNode: func(x *invocation) error {
			self, err := x.node.Status(x.ctx)
			if err != nil {
				return err
			}
			if self.Person != "" && self.Person != x.args[0] && !leave {
				return cause.WithHint(fmt.Errorf("this node belongs to %s, and that person would lose it and its jobs at once", self.Person),
					"to give it to "+x.args[0]+" anyway, add --leave")
			}

			got, err := route.AskOwner.Call(x.ctx, x.node, route.Person{Person: x.args[0]})
			if err != nil || x.json {
				return x.printJSON(got, x.names().ReplaceInError(err))
			}
			if got.Person != "" {
				return x.printf("this node belongs to %s; the machines of %[1]s are %s\n", got.Person, x.names().List(machinesOf(x, got.Person)))
			}
			return x.printf("this node has asked to belong to %s; on %s, run: meshnode member accept %s\n",
				got.AsksFor, acceptorText(x, got.AsksFor), render.ShortID(self.ID))
		},
	})
	cmd.Flags().BoolVar(&leave, "leave", false, "end this node's present ownership, even before the new one is accepted")
	return cmd
}

// machinesOf returns the current machines of a person. Only advice depends on it, so it returns nil on failure.
func machinesOf(x *invocation, person string) (ids []peer.ID) {
	members, _ := route.Members.Call(x.ctx, x.node, route.None{})
	for _, m := range members {
		if m.Person == person && m.Removed == nil {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// acceptorText says where a node can be accepted for a person.
func acceptorText(x *invocation, person string) string {
	if len(machinesOf(x, person)) > 0 {
		return "another machine of " + person
	}
	return "an admin"
}

func newMemberAccept(a *app) *cobra.Command {
	return a.define(command{
		use:   "accept NAME|ID",
		short: "Agree that a node belongs to the person that it asks for",
		details: `Run this on one of that person's machines, which needs the role submit. An admin can run it
only if the person has no machine, or only removed ones.

The node can then act for the person. Any node can take any name, so prefer the ID that
meshnode member owner has printed there.`,
		example: "meshnode member ls\nmeshnode member accept Yh3kQz7A",
		args:    exactly(1, "the name or ID of a member, as member ls shows them"),
		json:    true,
		onNode: func(x *invocation) error {
			known := x.names()
			id, err := findMember(x, x.args[0], known)
			if err != nil {
				return err
			}
			got, err := route.AcceptMember.Call(x.ctx, x.node, route.Member{ID: id})
			switch {
			case err != nil || x.json:
				return x.printJSON(got, known.ReplaceInError(err))
			case got.Person != "":
				return x.printf("%s belongs to %s\n", known.Of(id), got.Person)
			}
			return x.printf("accepted %s; it will belong to %s once it is online\n", known.Of(id), got.AsksFor)
		},
	})
}

// ownershipText describes a node's owner in a table.
func ownershipText(o node.Ownership) string {
	switch {
	case o.Conflict:
		return "- (conflict about " + o.AsksFor + ")"
	case o.AsksFor != "":
		return "- (asks for " + o.AsksFor + ")"
	}
	return render.OrDash(o.Person)
}
