package main

import (
	"fmt"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// diskUsage is one row of df.
type diskUsage struct {
	Name    string `json:"name"`
	Stored  int64  `json:"stored_bytes"`
	Free    int64  `json:"free_bytes"`
	Garbage *int64 `json:"unkept_bytes,omitempty"` // known only for this node
	Jobs    *int64 `json:"job_bytes,omitempty"`    // likewise
	// Segments counts the node's segments of spread files.
	Segments int  `json:"segments,omitempty"`
	unknown  bool // the node has not reported yet
}

func newFSFree(a *app) *cobra.Command {
	cmd := a.define(command{
		use:   "df",
		short: "Show used and free space on each node",
		details: `The table covers the live nodes of this region, as they reported in the last few seconds.
If files are spread, it counts each node's segments, and says how safe those files are.
It is followed by the space on this node that only jobs use, which meshnode job rm frees,
and by the amount of garbage, which is collected automatically, or at once by
meshnode gc --all.`,
		example: "meshnode fs df",
		json:    true,
		onNode: func(x *invocation) error {
			peers, err := x.node.Peers(x.ctx)
			if err != nil {
				return err
			}
			unkept, err := route.Collect.Call(x.ctx, x.node, route.CollectOptions{All: true, DryRun: true}, nil)
			if err != nil {
				return err
			}
			spread, err := route.Spread.Call(x.ctx, x.node, route.None{})
			if err != nil {
				fmt.Fprintln(os.Stderr, "meshnode: warning: spread files are not shown:", err)
			}
			all := []diskUsage{}
			for _, p := range peers {
				if !p.Live() {
					continue
				}
				r := diskUsage{Name: p.Name, Stored: p.Bytes, Free: p.FreeDisk, Segments: spread.Holders[p.ID], unknown: p.Bytes == 0 && p.FreeDisk == 0}
				if p.Self {
					r.Garbage, r.Jobs = &unkept.Bytes, &unkept.JobBytes
				}
				all = append(all, r)
			}
			if x.json {
				return render.JSON(x.out, all)
			}
			if err := x.table(roomRows(all, spread.CopiesWanted > 0)); err != nil {
				return err
			}
			notes := ""
			if spread.CopiesWanted > 0 {
				notes = "\nthe least safe of the spread files: " + safetyOf(&spread)
			}
			if unkept.JobBytes >= 1<<20 { // removed jobs leave their manifests until they expire
				notes += fmt.Sprintf("\nthis node holds %s for jobs; remove ended ones with meshnode job rm JOB", quantity.FormatBytes(unkept.JobBytes))
			}
			if unkept.Bytes > 0 {
				notes += fmt.Sprintf("\nthis node holds %s of garbage; it is collected automatically, or now with meshnode gc --all",
					quantity.FormatBytes(unkept.Bytes))
			}
			if notes != "" {
				_, err = fmt.Fprintln(x.out, notes)
			}
			return err
		},
	})
	acceptUnixFlags(cmd, "human-readable")
	return cmd
}

func roomRows(all []diskUsage, withSegments bool) [][]string {
	rows, stored, free, segments := [][]string{{"NODE", "STORES", "FREE", "SEGMENTS"}}, int64(0), int64(0), 0
	for _, r := range all {
		row := []string{r.Name, quantity.FormatBytes(r.Stored), quantity.FormatBytes(r.Free)}
		if r.unknown {
			row = []string{r.Name, "?", "?"}
		}
		stored, free, segments = stored+r.Stored, free+r.Free, segments+r.Segments
		rows = append(rows, append(row, strconv.Itoa(r.Segments)))
	}
	rows = append(rows, []string{"all", quantity.FormatBytes(stored), quantity.FormatBytes(free), strconv.Itoa(segments)})
	return render.LastColumnIf(withSegments, rows)
}
