package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/starttime"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newUsage(a *app) *cobra.Command {
	var text string
	var since time.Time
	cmd := a.define(command{
		use:   "usage",
		short: "Show CPU and GPU hours by person and node",
		details: `The hours are those for which tasks and pools have reserved slots and GPUs, whether or not
they kept them busy. They include failed runs and removed jobs. A submitter that belongs to
no person has a row of its own.

Each node keeps its own record, by the hour, for 400 days. Drained and ephemeral nodes leave
a copy with the others. The report names each node whose work it lacks.`,
		example: `meshnode usage --since 30d
meshnode usage --since 2030-01-01 --json | jq '[.rows[].gpu_hours] | add'`,
		json: true,
		check: func(*invocation) (err error) {
			if since, err = starttime.Since(text, time.Local, time.Now()); err != nil {
				return fmt.Errorf("--since %q: %w", text, err)
			}
			return nil
		},
		onNode: func(x *invocation) error {
			report, err := route.UsageByOwner.Call(x.ctx, x.node, route.Period{Since: since})
			if err != nil || x.json {
				return x.printJSON(report, err)
			}
			return printUsage(x, report)
		},
	})
	cmd.Flags().StringVar(&text, "since", "30d", "the start of the period: a duration such as 7d, a date, today or yesterday")
	return cmd
}

func printUsage(x *invocation, report api.UsageReport) error {
	nodeText := func(id peer.ID, name string) string { return render.Names{id: name}.Of(id) }
	byOwner := func(r api.UsageRow) string { return cmp.Or(r.Person, nodeText(r.Submitter, r.SubmitterName)) }
	byNode := func(r api.UsageRow) string { return nodeText(r.Node, r.NodeName) }

	rows := usageRows("OWNER", report.Rows, byOwner)
	rows = append(rows, []string{""})
	rows = append(rows, usageRows("RAN ON", report.Rows, byNode)...)
	if err := x.printf("since %s\n\n", report.Since.Local().Format("2006-01-02 15:04")); err != nil {
		return err
	}
	if err := x.table(rows); err != nil {
		return err
	}

	var missing []string
	for _, n := range report.Missing {
		missing = append(missing, fmt.Sprintf("  %s: %s\n", nodeText(n.ID, n.Name), termtext.Printable(n.Reason)))
	}
	for _, region := range report.SilentRegions {
		missing = append(missing, fmt.Sprintf("  the region %s: did not answer\n", region))
	}
	if len(missing) == 0 {
		return nil
	}
	return x.printf("\nnot included:\n%s", strings.Join(missing, ""))
}

// usageRows sums up the hours by a label, the largest first.
func usageRows(head string, all []api.UsageRow, labelOf func(api.UsageRow) string) [][]string {
	sums := map[string]api.UsageRow{}
	for _, r := range all {
		sum := sums[labelOf(r)]
		sum.CPUHours += r.CPUHours
		sum.GPUHours += r.GPUHours
		sums[labelOf(r)] = sum
	}
	largestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(sums[b].CPUHours, sums[a].CPUHours), cmp.Compare(a, b))
	}

	rows := [][]string{{head, "CPU HOURS", "GPU HOURS"}}
	for _, label := range slices.SortedFunc(maps.Keys(sums), largestFirst) {
		rows = append(rows, []string{label, hoursText(sums[label].CPUHours), hoursText(sums[label].GPUHours)})
	}
	return rows
}

// hoursText has enough digits that a short run does not look like none.
func hoursText(hours float64) string {
	if hours > 0 && hours < 1 {
		return fmt.Sprintf("%.4f", hours)
	}
	return fmt.Sprintf("%.2f", hours)
}
