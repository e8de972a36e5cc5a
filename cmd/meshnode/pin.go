package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newPin(a *app) *cobra.Command {
	var copies int
	var keep time.Duration
	var spread bool
	cmd := a.define(command{
		use:   "pin CID",
		short: "Protect content from garbage collection",
		details: `The content is kept until it is unpinned, or for the time given by --keep. Content from
meshnode add is already pinned; a job's result is otherwise kept only until the job
expires. Pinning again never shortens the time: unpin first to do that.`,
		example: "meshnode pin bafybei... --copies 5",
		args:    exactly(1, "one CID"),
		json:    true,
		onNode: func(x *invocation) error {
			id, err := resolve.CID(x.args[0])
			if err != nil {
				return err
			}
			if err := checkKeep(x, keep); err != nil {
				return err
			}
			p, err := route.Pin.Call(x.ctx, x.node, route.Pinning{CID: id, Copies: copies, Keep: keep, Spread: spread}, nil)
			if err == nil {
				noteLongerPin(keep, p.Until)
			}
			return x.printJSON(p, err)
		},
	})
	copiesFlag(cmd, &copies, "number of nodes that store it")
	keepFlag(cmd, &keep)
	spreadFlag(cmd, &spread)
	return cmd
}

// noteLongerPin prints a note if an existing pin keeps the content longer than requested.
func noteLongerPin(keep time.Duration, until time.Time) {
	const slack = time.Minute // for clock skew and the round trip
	switch {
	case keep == 0:
	case until.IsZero():
		fmt.Fprintln(os.Stderr, "meshnode: note: it was already pinned without an expiry, so it is kept until it is unpinned")
	case time.Until(until) > keep+slack:
		fmt.Fprintf(os.Stderr, "meshnode: note: it was already pinned for longer, and is kept until %s\n", until.Local().Format(time.DateTime))
	}
}

func newUnpin(a *app) *cobra.Command {
	return a.define(command{
		use:   "unpin CID...",
		short: "Release pinned content",
		details: `Garbage collection later removes the content, unless a path in the shared tree or a job
still refers to it.`,
		example: "meshnode unpin bafybei...",
		args:    atLeast(1, "CIDs"),
		onNode: func(x *invocation) error {
			return eachCID(x, x.args, func(id protocol.CID) error { return route.Unpin.Call(x.ctx, x.node, route.Pinning{CID: id}) })
		},
	})
}

// pinReason describes why content is retained.
func pinReason(p node.Pin) string {
	switch {
	case p.Made:
		return "left by a job of an earlier release"
	case p.Left:
		return "left by an earlier release"
	case p.Path != "":
		return p.Path
	}
	if !p.Until.IsZero() {
		return "pinned until " + p.Until.Local().Format(time.DateTime)
	}
	return "pinned"
}

func newPins(a *app) *cobra.Command {
	return a.define(command{
		use:     "pins [CID]",
		short:   "List retained content and why it is kept",
		details: `The list covers added and pinned content and the files of the shared tree.`,
		example: "meshnode pins\nmeshnode pins bafybei... --json",
		args:    between(0, 1, "at most one CID"),
		json:    true,
		onNode:  printPins,
	})
}

// printPins prints the pins of the CID in the arguments, or all pins.
func printPins(x *invocation) error {
	var id protocol.CID
	if len(x.args) > 0 {
		var err error
		if id, err = resolve.CID(x.args[0]); err != nil {
			return err
		}
	}
	all, err := route.Pins.Call(x.ctx, x.node, route.Pinning{CID: id})
	if err != nil || x.json {
		return x.printJSON(render.NonNil(all), err)
	}
	known := x.names()
	rows := [][]string{{"CID", "COPIES", "SINCE", "BY", "FOR"}}
	for _, p := range all {
		rows = append(rows, []string{p.CID.String(), strconv.Itoa(p.Copies), render.Time(&p.At), known.Of(p.By), pinReason(p)})
	}
	return x.table(rows)
}

func newFind(a *app) *cobra.Command {
	return a.define(command{
		use:   "find CID",
		short: "Show which nodes hold a CID",
		details: `Find lists the live nodes that hold the complete content. If none does, as with a large
result that is spread over several nodes, it lists those that hold its root block.`,
		example: "meshnode find bafybei...\nmeshnode find bafybei... --json",
		args:    exactly(1, "the CID of a file, folder or result"),
		json:    true,
		onNode: func(x *invocation) error {
			id, err := resolve.CID(x.args[0])
			if err != nil {
				return err
			}
			holders, err := x.node.Find(x.ctx, id)
			if err != nil || x.json {
				return x.printJSON(holders, err)
			}
			known := x.names()
			rows := [][]string{{"NAME", "PEER ID", "REGION", "HAS"}}
			for _, h := range holders {
				has := "all of it"
				if !h.Whole {
					has = "its root"
				}
				rows = append(rows, []string{known.Of(h.ID), h.ID.String(), h.Region, has})
			}
			return x.table(rows)
		},
	})
}
