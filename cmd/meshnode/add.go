package main

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

func newAdd(a *app) *cobra.Command {
	var q route.Import
	cmd := a.define(command{
		use:   "add PATH",
		short: "Store a file or folder and print its CID",
		details: `Any node can read the content by its CID. The command returns once three nodes hold every
block, and warns if too few nodes have room. Content that does not fit on one node is
spread over several. It is kept until you run meshnode unpin CID, or for the time given by
--keep. To store a file under a path instead, use meshnode put.

Credentials in a folder, such as .env, are left out. The command then names them and the
CID of the rest, and exits with 1.`,
		example: `meshnode add docs
meshnode add docs --keep 2w
meshnode run --map 'exec:tr a-z A-Z' --in $(meshnode add docs)`,
		args: exactly(1, "one file or folder"),
		json: true,
		run: func(x *invocation) error {
			if err := pathcheck.Exists(x.args[0]); err != nil {
				return err
			}
			if err := checkKeep(x, q.Keep); err != nil {
				return err
			}
			if err := x.connect(); err != nil {
				return err
			}
			remove, err := input.Stage(x.ctx, x.in, &x.args)
			if err != nil {
				return err
			}
			defer remove()
			show := progress.New(os.Stderr, "adding")
			q.Path = x.args[0]
			added, err := x.node.AddWith(x.ctx, q, show.Bytes)
			show.Close()
			if err != nil {
				return err
			}
			if added.LinksLeft > 0 {
				fmt.Fprintf(os.Stderr, "meshnode: note: skipped %s pointing outside the folder\n", quantity.Count(added.LinksLeft, "symbolic link"))
			}
			noteLongerPin(q.Keep, added.Until)
			if s := added.Segments; s != nil {
				noteSpread("it", s.Copies, q.Spread, os.Stderr)
				warnFewCopies(x, s.Copies, s.CopiesWanted, q.Copies)
			} else {
				warnFewCopies(x, added.Copies, added.CopiesWanted, q.Copies)
			}
			warnOnlyPortable(added.OnlyPortable, os.Stderr)
			if x.json {
				return render.JSON(x.out, added)
			}
			return x.println(added.CID)
		},
	})
	copiesFlag(cmd, &q.Copies, "number of nodes that store it")
	keepFlag(cmd, &q.Keep)
	spreadFlag(cmd, &q.Spread)
	return cmd
}

// spreadFlag adds --spread to cmd.
func spreadFlag(cmd *cobra.Command, spread *bool) {
	cmd.Flags().BoolVar(spread, "spread", false, "place segments on different nodes even if the whole would fit, so that jobs use all of them")
}

// noteSpread says that content was spread, unless the user asked for that.
func noteSpread(what string, copies int, asked bool, stderr io.Writer) {
	if !asked {
		fmt.Fprintf(stderr, "meshnode: spread %s over several nodes, with %s of each segment\n", what, render.Copies(copies))
	}
}

// warnFewCopies warns if content has fewer copies than were asked for. Wanted is the number that the
// live nodes could hold if they had room. The default number asks for no more than the mesh has nodes,
// so two servers that both hold the content need no warning.
func warnFewCopies(x *invocation, made, wanted, asked int) {
	if made < wanted {
		fmt.Fprintf(x.stderr, "meshnode: warning: %s instead of %d: other nodes are full; "+
			"more copies are made when they have room (see: meshnode peer ls --wide)\n",
			render.Copies(made), wanted)
		return
	}
	if made == 0 || made >= asked {
		return
	}

	reason, until := "no other node stores data", "nodes join"
	if offline := countStoringNodes(x).offline; offline > 0 {
		reason = quantity.CountAs(offline, "storing node is", "storing nodes are") + " offline"
		until = "nodes return or join"
	} else if made > 1 && !x.changed("copies") {
		return
	}
	if made == 1 {
		reason += ", so this is the only copy"
	}
	fmt.Fprintf(x.stderr, "meshnode: %s instead of %d: %s; more copies are made when %s\n", render.Copies(made), asked, reason, until)
}

// storingNodes counts the members of the region that take copies.
type storingNodes struct{ live, offline int }

// countStoringNodes asks the node. If that does not tell the roles, every member counts.
func countStoringNodes(x *invocation) (count storingNodes) {
	peers, _ := x.node.Peers(x.ctx) // these only choose a warning, and the write has succeeded
	members, _ := route.Members.Call(x.ctx, x.node, route.None{})
	storesNothing := map[peer.ID]bool{}
	for _, m := range members {
		storesNothing[m.ID] = !slices.Contains(m.Roles, protocol.RoleStore)
	}

	for _, p := range peers {
		switch {
		case storesNothing[p.ID] || p.Draining:
		case p.State == api.Alive:
			count.live++
		default:
			count.offline++
		}
	}
	return count
}

// warnOnlyPortable warns if content that was just written would leave with the laptops.
func warnOnlyPortable(onlyPortable bool, stderr io.Writer) {
	if onlyPortable {
		fmt.Fprintln(stderr, "meshnode: warning: the stationary nodes are full, so some of this is only on portable ones, "+
			"and is unavailable while they are away; free some space (see: meshnode df)")
	}
}
