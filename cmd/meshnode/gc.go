package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newGC(a *app) *cobra.Command {
	var o route.CollectOptions
	cmd := a.define(command{
		use:   "gc",
		short: "Remove unreferenced blocks from this node",
		details: `A node collects garbage every few minutes, so run gc only if you need the space now.
Pinned content, files in the shared tree, data that jobs need and data in use are kept.
Without --all, a block is removed only after two collections, ten minutes apart, have
found it unreferenced. With --all, gc also erases the removed jobs. It then compacts the
store, so that no file keeps deleted data. meshnode df shows what is kept.`,
		example: "meshnode gc --dry-run --all\nmeshnode gc --all",
		json:    true,
		onNode: func(x *invocation) error {
			done, err := route.Collect.Call(x.ctx, x.node, o, nil)
			if err != nil || x.json {
				return x.printJSON(gcResult{done.Blocks, done.Bytes, done.Kept, done.Waiting, o.DryRun}, err)
			}
			verb := "removed"
			if o.DryRun {
				verb = "would remove"
			}
			fmt.Fprintf(x.out, "%s %s, %s; %d kept", verb, quantity.Count(int(done.Blocks), "block"), quantity.FormatBytes(done.Bytes), done.Kept)
			if done.Waiting > 0 {
				fmt.Fprintf(x.out, ", including %d unreferenced that a later collection removes (--all removes them now)", done.Waiting)
			}
			_, err = fmt.Fprintln(x.out)
			return err
		},
	})
	cmd.Flags().BoolVar(&o.All, "all", false, "remove unreferenced blocks without the ten-minute grace period")
	cmd.Flags().BoolVar(&o.Held, "held", false, "also give up the copies that are held for other regions and for drained nodes")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only count what would be removed")
	return cmd
}

// gcResult is the JSON output of gc.
type gcResult struct {
	Blocks  int64 `json:"blocks"`
	Bytes   int64 `json:"bytes"`
	Kept    int64 `json:"kept"`
	Waiting int64 `json:"waiting"`
	DryRun  bool  `json:"dry_run"`
}

func newScrub(a *app) *cobra.Command {
	var rate int64
	cmd := a.define(command{
		use:   "scrub",
		short: "Verify this node's blocks and repair damaged ones",
		details: `Each block is checked against its CID. A damaged block is removed and fetched from another
node. Nodes also scrub themselves once a week, at a low rate.

The exit status is 1 if no live node could supply a damaged block.`,
		example: "meshnode scrub\nmeshnode scrub --rate 50MiB --json",
		json:    true,
		onNode: func(x *invocation) error {
			done, err := route.Scrub.Call(x.ctx, x.node, route.Rate{Rate: rate}, nil)
			if err != nil {
				return err
			}
			if x.json {
				err = render.JSON(x.out, done)
			} else {
				_, err = fmt.Fprintf(x.out, "read %s, %s: %d damaged, %d repaired\n", quantity.Count(int(done.Blocks), "block"),
					quantity.FormatBytes(done.Bytes), len(done.Damaged), len(done.Repaired))
			}
			if lost := len(done.Damaged) - len(done.Repaired); err == nil && lost > 0 {
				for _, id := range done.Damaged {
					fmt.Fprintln(os.Stderr, "damaged:", id)
				}
				return cause.WithHint(fmt.Errorf("%s could not be fetched from another node", quantity.Count(lost, "damaged block")),
					"check whether the nodes that hold them are offline, and check this machine's disk")
			}
			return err
		},
	})
	cmd.Flags().Var(flagvalue.Size(&rate), "rate", "maximum bytes to read per second (default: no limit)")
	return cmd
}
