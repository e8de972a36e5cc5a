package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newGC(a *app) *cobra.Command {
	var o route.CollectOptions
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Remove unreferenced blocks from this node",
		Long: `Remove unreferenced blocks from this node.

A node collects garbage every few minutes, so run gc only if you need the space now.
Pinned content, files in the shared tree, data that jobs need and data in use are kept.
Without --all, a block is removed only after two collections, ten minutes apart, have
found it unreferenced.`,
		Example: "meshnode gc --dry-run --all\nmeshnode gc --all",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			done, err := route.Collect.Call(cmd.Context(), c, o, nil)
			if err != nil {
				return err
			}
			if asJSON {
				return render.JSON(cmd.OutOrStdout(), gcResult{done.Blocks, done.Bytes, done.Kept, done.Waiting, o.DryRun})
			}
			verb := "removed"
			if o.DryRun {
				verb = "would remove"
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s %s, %s; %d kept", verb, render.Count(int(done.Blocks), "block"), quantity.FormatBytes(done.Bytes), done.Kept)
			if done.Waiting > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), ", including %d unreferenced that a later collection removes (--all removes them now)", done.Waiting)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout())
			return err
		}),
	}
	cmd.Flags().BoolVar(&o.All, "all", false, "remove unreferenced blocks without the ten-minute grace period")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only count what would be removed")
	jsonFlag(cmd, &asJSON)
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
	var rate flagvalue.Size
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "scrub",
		Short: "Verify this node's blocks and repair damaged ones",
		Long: `Verify this node's blocks and repair damaged ones.

Each block is checked against its CID. A damaged block is removed and fetched from another
node. Nodes also scrub themselves once a week, at a low rate.

The exit status is 1 if no live node could supply a damaged block.`,
		Example: "meshnode scrub\nmeshnode scrub --rate 50MiB --json",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			done, err := route.Scrub.Call(cmd.Context(), c, route.Rate{Rate: int64(rate)}, nil)
			if err != nil {
				return err
			}
			if asJSON {
				err = render.JSON(cmd.OutOrStdout(), done)
			} else {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "read %s, %s: %d damaged, %d repaired\n", render.Count(int(done.Blocks), "block"), quantity.FormatBytes(done.Bytes), len(done.Damaged), len(done.Repaired))
			}
			if lost := len(done.Damaged) - len(done.Repaired); err == nil && lost > 0 {
				for _, id := range done.Damaged {
					fmt.Fprintln(os.Stderr, "damaged:", id)
				}
				return clierr.WithHint(fmt.Errorf("%s could not be fetched from another node", render.Count(lost, "damaged block")), "check whether the nodes that hold them are offline, and check this machine's disk")
			}
			return err
		}),
	}
	cmd.Flags().Var(&rate, "rate", "maximum bytes to read per second (default: no limit)")
	jsonFlag(cmd, &asJSON)
	return cmd
}
