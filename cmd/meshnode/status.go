package main

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/cli/ui/top"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/internal/server/metrics"
	"github.com/meshnode/meshnode/node"
)

func newStatus(a *app) *cobra.Command {
	return a.define(command{
		use:   "status",
		short: "Show this node's addresses, tasks and storage",
		details: `It also reports whether others can reach the node, rejected messages, and any content that
has too few copies or is only on portable nodes. For all nodes, see meshnode peer ls; for
jobs, see meshnode job ls.`,
		example: "meshnode status\nmeshnode status --json | jq -r .id",
		json:    true,
		onNode: func(x *invocation) error {
			st, err := x.fullStatus()
			if err == nil {
				st.Forwards, err = standingForwards(st.Dir)
			}
			if err == nil {
				st.Exposure, _ = route.Exposure.Call(x.ctx, x.node, route.None{}) // the rest is valid without it
			}
			if err != nil || x.json {
				return x.printJSON(st, err)
			}
			return x.table(st.rows())
		},
	})
}

// fullStatus is a node's own status plus the replication summary of its region.
type fullStatus struct {
	node.Status
	Short    *node.Short      `json:"too_few_copies"` // null if the node does not report it
	Exposure node.Exposure    `json:"only_on_portable,omitzero"`
	Forwards []daemon.Forward `json:"forwards,omitempty"`
}

// standingForwards returns the forwards that the node in dir keeps open. An embedded node has none.
func standingForwards(dir string) ([]daemon.Forward, error) {
	process, err := daemon.Running(dir)
	if process == nil {
		return nil, err
	}
	return process.Forwards, nil
}

func (x *invocation) fullStatus() (st fullStatus, err error) {
	if st.Status, err = x.node.Status(x.ctx); err != nil {
		return st, err
	}
	st.Addrs = render.NonNil(st.Addrs)
	if short, err := route.Short.Call(x.ctx, x.node, route.None{}); err == nil { // the rest is valid without it
		st.Short = &short
	}
	return st, nil
}

func (st fullStatus) rows() [][]string {
	rows := append(statusRows(st.Status), daemon.ForwardFacts(st.Forwards)...)
	if st.Short != nil && st.Short.Text() != "" {
		rows = append(rows, []string{"copies", st.Short.Text() + "; " + st.Short.Hint()})
	}
	if e := st.Exposure; e.Members > 0 {
		text := quantity.Count(e.Members, "portable node") + ": " + e.Text()
		if e.AtRisk() {
			text += "; " + e.Hint()
		}
		rows = append(rows, []string{"laptops", text})
	}
	return rows
}

func statusRows(st node.Status) [][]string {
	rows := append(render.Facts{{"name", st.Name}}, daemon.Identity(st)...)
	if st.Twin != nil {
		rows = append(rows, []string{"identity", fmt.Sprintf("also used by the node %q at %s, "+
			"because the directory was copied; see: meshnode doctor", st.Twin.Name, strings.Join(st.Twin.Addrs, ", "))})
	}
	rows.Add("reachability", reachability(st.Reachability))
	rows.Add("refused", refusals(st.Refused))
	if st.Health > 0 && st.Twin == nil { // with a duplicate identity, probe replies go to the other node
		rows.Add("health",
			fmt.Sprintf("%d of 7: this node sends or receives probe replies late; the machine may be overloaded", st.Health))
	}
	if st.ClockOffset != 0 {
		rows.Add("clock", clockText(st.ClockOffset))
	}
	if st.Portable {
		rows.Add("portable", "yes")
	}
	if st.Draining {
		rows.Add("drained", "accepts no work or copies until you run: meshnode drain --cancel")
	}
	if st.Paused != nil {
		rows.Add("paused", "accepts no work "+st.Paused.String())
	}
	if c := st.Copying; c != nil {
		rows.Add("copying",
			fmt.Sprintf("%s (%s) written here, still being replicated", quantity.Count(c.Files, "file"), quantity.FormatBytes(c.Bytes)))
	}
	rows.Add("voters", render.Voters(st.Voters))
	if st.Behind != nil {
		rows.Add("tree", render.Behind(st.Behind))
	}
	if st.Full != "" {
		rows.Add("disk", st.Full+"; until then this node accepts no work or copies")
	}
	if st.Gateway != "" {
		rows.Add("gateway", daemon.GatewayURL(st.Gateway))
	}
	for _, r := range st.Regions {
		if !r.Own {
			rows.Add("other region", otherRegion(r, time.Now()))
		}
	}
	return append(rows,
		[]string{"home", st.Dir},
		[]string{"peers", strconv.Itoa(st.Neighbours()) + " alive" + inRegion(st) + offlineText(st)},
		[]string{"tasks", fmt.Sprintf("%d running, %d queued, %s", st.Running, st.Queued, quantity.Count(st.Slots, "slot"))},
		[]string{"store", fmt.Sprintf("%s, %s", quantity.Count(int(st.Blocks), "block"), quantity.FormatBytes(st.Bytes))},
		[]string{"memory", quantity.FormatBytes(st.RSSBytes)},
		[]string{"version", render.OrDash(st.Version)},
	)
}

// reachability describes how other nodes reach this one. It returns "" for a node on loopback.
func reachability(r node.Reachability) string {
	if !r.Outside {
		return ""
	}
	parts := []string{r.State}
	if len(r.Mapped) > 0 {
		parts = append(parts, "mapped by the router to "+strings.Join(r.Mapped, ", "))
	}
	if len(r.Relays) > 0 {
		parts = append(parts, "reached through "+quantity.Count(len(r.Relays), "relay"))
	}
	if len(r.Relayed) > 0 {
		parts = append(parts, quantity.Count(len(r.Relayed), "member")+" behind a relay")
	}
	if r.Serving {
		parts = append(parts, "relays for others")
	}
	return strings.Join(parts, "; ")
}

// offlineText formats the number of offline members, if there are any.
func offlineText(st node.Status) string {
	if st.Away == 0 {
		return ""
	}
	return fmt.Sprintf(", %d offline (meshnode peer ls)", st.Away)
}

// inRegion names the node's region if the mesh has several.
func inRegion(st node.Status) string {
	if len(st.Regions) < 2 {
		return ""
	}
	return " in " + st.Region
}

// staleReport is the age at which a region's summary is shown with its age. Regions report every few
// seconds, or every minute when nothing changes.
const staleReport = 90 * time.Second

// otherRegion summarizes another region.
func otherRegion(r node.Region, now time.Time) string {
	if r.Members == 0 {
		return r.Name + ", no recent report"
	}
	text := fmt.Sprintf("%s, %s, %d of %s free", r.Name, quantity.Count(r.Members, "node"), r.Free, quantity.Count(r.Slots, "slot"))
	if r.Heard != nil && now.Sub(*r.Heard) > staleReport {
		text += ", as of " + render.Duration(now.Sub(*r.Heard)) + " ago"
	}
	return text
}

// refusals formats the counts of rejected messages, most frequent cause first.
func refusals(counts map[string]int64) string {
	causes := render.ByCount(counts)
	for i, cause := range causes {
		causes[i] = fmt.Sprintf("%d %s", counts[cause], strings.ReplaceAll(cause, "_", " "))
	}
	return strings.Join(causes, ", ")
}

// clockText describes this machine's clock offset.
func clockText(seconds float64) string {
	way := "behind"
	if seconds < 0 {
		way = "ahead of"
	}
	off := time.Duration(math.Abs(seconds) * float64(time.Second)).Round(time.Second)
	return fmt.Sprintf("%s %s the mesh's clock, which is used for expiry; correct this machine's clock", off, way)
}

func newMetrics(a *app) *cobra.Command {
	return a.define(command{
		use:   "metrics",
		short: "Print this node's metrics in Prometheus format",
		details: `The output suits the textfile collector of node_exporter. A node started with --gateway
127.0.0.1:8080 also serves it at http://127.0.0.1:8080/metrics.`,
		example: "meshnode metrics\nmeshnode metrics > /var/lib/node_exporter/meshnode.prom",
		onNode: func(x *invocation) error {
			st, err := x.fullStatus()
			if err != nil {
				return err
			}
			peers, err := x.node.Peers(x.ctx)
			if err != nil {
				return err
			}
			snapshot := metrics.Snapshot{Status: st.Status, Peers: peers, Short: st.Short}
			if counts, err := route.EventCounts.Call(x.ctx, x.node, route.None{}); err == nil { // the rest is valid without it
				snapshot.Events = &counts
			}
			return metrics.WriteTextfile(x.out, snapshot)
		},
	})
}

func newTop(a *app) *cobra.Command {
	return a.define(command{
		use:   "top",
		short: "Monitor jobs, pools and nodes in the terminal",
		details: `Top shows running jobs first, with their failures, schedules, ranks and ports, and leaves out
columns that do not fit. See docs/reference/monitoring.md.

Keys: s changes the sort column, r reverses the order, / filters, a shows ended jobs, the
arrow keys scroll, and q quits. If the output is not a terminal, top prints one snapshot.`,
		example: "meshnode top\nmeshnode top --json | jq '.nodes[].running'",
		json:    true,
		onNode: func(x *invocation) error {
			if !x.json && render.IsInteractive(os.Stdout) {
				return top.Run(x.ctx, x.node, x.Home.Command())
			}
			limit := top.JobsShown
			if x.json {
				limit = 0
			}
			s, err := top.Measure(x.ctx, x.node, limit)
			if err != nil || x.json {
				return x.printJSON(s, err)
			}
			return top.Print(x.out, s, x.Home.Command())
		},
	})
}
