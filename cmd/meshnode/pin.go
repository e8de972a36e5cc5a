package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newPin(a *app) *cobra.Command {
	var copies int
	var keep flagvalue.Duration
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "pin CID",
		Short: "Protect content from garbage collection",
		Long: `Protect content from garbage collection.

The content is kept until it is unpinned, or for the time given by --keep. Content from
meshnode add is already pinned; a job's result is otherwise kept only until the job
expires. Pinning again never shortens the time: unpin first to do that.`,
		Example: "meshnode pin bafybei... --copies 5",
		Args:    exactly(1, "one CID"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			id, err := resolve.CID(args[0])
			if err != nil {
				return err
			}
			if err := checkKeep(cmd, keep); err != nil {
				return err
			}
			p, err := route.Pin.Call(cmd.Context(), c, route.Pinning{CID: id, Copies: copies, Keep: time.Duration(keep)}, nil)
			if err == nil {
				noteLongerPin(keep, p.Until)
			}
			if err == nil && asJSON {
				err = render.JSON(cmd.OutOrStdout(), p)
			}
			return err
		}),
	}
	copiesFlag(cmd, &copies, "number of nodes that store it")
	keepFlag(cmd, &keep)
	jsonFlag(cmd, &asJSON)
	return cmd
}

// noteLongerPin prints a note if an existing pin keeps the content longer than requested.
func noteLongerPin(keep flagvalue.Duration, until time.Time) {
	const slack = time.Minute // for clock skew and the round trip
	switch {
	case keep == 0:
	case until.IsZero():
		fmt.Fprintln(os.Stderr, "meshnode: note: it was already pinned without an expiry, so it is kept until it is unpinned")
	case time.Until(until) > time.Duration(keep)+slack:
		fmt.Fprintf(os.Stderr, "meshnode: note: it was already pinned for longer, and is kept until %s\n", until.Local().Format(time.DateTime))
	}
}

func newUnpin(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "unpin CID...",
		Short: "Release pinned content",
		Long: `Release pinned content.

Garbage collection later removes the content, unless a path in the shared tree or a job
still refers to it.`,
		Example: "meshnode unpin bafybei...",
		Args:    atLeast(1, "CIDs"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			return eachCID(cmd, args, func(id protocol.CID) error { return route.Unpin.Call(cmd.Context(), c, route.Pinning{CID: id}) })
		}),
	}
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
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "pins [CID]",
		Short: "List retained content and why it is kept",
		Long: `List retained content and why it is kept.

The list covers added and pinned content and the files of the shared tree.`,
		Example: "meshnode pins\nmeshnode pins bafybei... --json",
		Args:    between(0, 1, "at most one CID"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			return printPins(cmd, args, c, asJSON)
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

// printPins prints the pins of the CID in args, or all pins.
func printPins(cmd *cobra.Command, args []string, c *localapi.Client, asJSON bool) error {
	var id protocol.CID
	if len(args) > 0 {
		var err error
		if id, err = resolve.CID(args[0]); err != nil {
			return err
		}
	}
	all, err := route.Pins.Call(cmd.Context(), c, route.Pinning{CID: id})
	switch {
	case err != nil:
		return err
	case asJSON:
		return render.JSON(cmd.OutOrStdout(), append([]node.Pin{}, all...))
	}
	known := render.FetchNames(cmd.Context(), c)
	rows := [][]string{{"CID", "COPIES", "SINCE", "BY", "FOR"}}
	for _, p := range all {
		since := "-"
		if !p.At.IsZero() {
			since = p.At.Local().Format(time.DateTime)
		}
		rows = append(rows, []string{p.CID.String(), strconv.Itoa(p.Copies), since, known.Of(p.By), pinReason(p)})
	}
	return render.Table(cmd.OutOrStdout(), rows)
}

func newFind(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "find CID",
		Short: "Show which nodes hold a CID",
		Long: `Show which nodes hold a CID.

Find lists the live nodes that hold the complete content. If none does, as with a large
result that is spread over several nodes, it lists those that hold its root block.`,
		Example: "meshnode find bafybei...\nmeshnode find bafybei... --json",
		Args:    exactly(1, "the CID of a file, folder or result"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			id, err := resolve.CID(args[0])
			if err != nil {
				return err
			}
			holders, err := c.Find(cmd.Context(), id)
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), holders)
			}
			known := render.FetchNames(cmd.Context(), c)
			rows := [][]string{{"NAME", "PEER ID", "REGION", "HAS"}}
			for _, h := range holders {
				has := "all of it"
				if !h.Whole {
					has = "its root"
				}
				rows = append(rows, []string{known.Of(h.ID), h.ID.String(), h.Region, has})
			}
			return render.Table(cmd.OutOrStdout(), rows)
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}
