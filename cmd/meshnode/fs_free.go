package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// minNoted is the size from which df says how to free something.
	minNoted = 1 << 20
	// maxJobsNoted is the number of jobs that df names.
	maxJobsNoted = 5
)

// diskUsage is one row of df. The pointers are nil if the node has not reported its owners.
type diskUsage struct {
	Name    string `json:"name"`
	Stored  int64  `json:"stored_bytes"`
	Free    int64  `json:"free_bytes"`
	Files   *int64 `json:"file_bytes,omitempty"`
	Held    *int64 `json:"held_bytes,omitempty"`
	Jobs    *int64 `json:"job_bytes,omitempty"`
	Writes  *int64 `json:"write_bytes,omitempty"`
	Trash   *int64 `json:"trash_bytes,omitempty"`
	Garbage *int64 `json:"unkept_bytes,omitempty"`
	Reserve *int64 `json:"reserve_bytes,omitempty"`
	// Envs is the size of the cache of images and Python packages, which is outside the store.
	Envs int64 `json:"env_bytes,omitempty"`
	// StoredEnvs is the part of Garbage that this cache keeps.
	StoredEnvs int64 `json:"stored_env_bytes,omitempty"`

	LargestJobs []api.JobBytes `json:"largest_jobs,omitempty"`
	// Segments counts the node's segments of spread files.
	Segments int  `json:"segments,omitempty"`
	unknown  bool // the node has not reported yet
}

func newFSFree(a *app) *cobra.Command {
	cmd := a.define(command{
		use:   "df",
		short: "Show what takes the space on each node, and how to free it",
		details: `For each live node of this region, df divides what it STORES among FILES and pins, copies
that are HELD for other regions or drained nodes, JOBS, WRITES in progress, the TRASH, and
CACHES and garbage. The RESERVE is the part of FREE that only tasks and your writes may take.
Below the table, it names the largest jobs and the commands that free each kind.
If files are spread, it counts each node's segments, and says how safe those files are.`,
		example: "meshnode fs df",
		json:    true,
		onNode:  showDiskUsage,
	})
	acceptUnixFlags(cmd, "human-readable")
	return cmd
}

func showDiskUsage(x *invocation) error {
	spread, err := route.Spread.Call(x.ctx, x.node, route.None{})
	if err != nil {
		fmt.Fprintln(os.Stderr, "meshnode: warning: spread files are not shown:", err)
	}
	all, err := fetchDiskUsage(x, spread)
	if err != nil || x.json {
		return x.printJSON(all, err)
	}
	if err := x.table(roomRows(all, spread.CopiesWanted > 0)); err != nil {
		return err
	}
	notes := slices.Concat(roomNotes(all), jobNotes(x, all), envNotes(all))
	if spread.CopiesWanted > 0 {
		notes = slices.Insert(notes, 0, "the least safe of the spread files: "+safetyOf(&spread))
	}
	if len(notes) > 0 {
		_, err = fmt.Fprintf(x.out, "\n%s\n", strings.Join(notes, "\n"))
	}
	return err
}

// fetchDiskUsage returns a row for each live node. One that does not report its owners has the figures of its
// last load report.
func fetchDiskUsage(x *invocation, spread api.Segments) ([]diskUsage, error) {
	peers, err := x.node.Peers(x.ctx)
	if err != nil {
		return nil, err
	}
	usages, _ := route.Usage.Call(x.ctx, x.node, route.None{}) // the load reports take its place
	all := []diskUsage{}
	for _, p := range peers {
		if !p.Live() {
			continue
		}
		r := diskUsage{Name: p.Name, Stored: p.Bytes, Free: p.FreeDisk, Segments: spread.Holders[p.ID]}
		switch at := slices.IndexFunc(usages, func(u api.StoreUsage) bool { return u.Node == p.ID }); {
		case at >= 0:
			u := &usages[at]
			r.Stored = u.Used()
			r.Free, r.Reserve = u.Free, &u.Reserve
			r.Files, r.Held, r.Writes, r.Garbage = &u.Files, &u.Held, &u.Writes, &u.Caches
			r.Jobs, r.LargestJobs = &u.Jobs, u.LargestJobs
			r.Trash = &u.Trash
			r.Envs, r.StoredEnvs = u.Envs, u.StoredEnvs
		case p.Self:
			unkept, err := route.Collect.Call(x.ctx, x.node, route.CollectOptions{All: true, DryRun: true}, nil)
			if err != nil {
				return nil, err
			}
			r.Garbage, r.Jobs = &unkept.Bytes, &unkept.JobBytes
		default:
			r.unknown = p.Bytes == 0 && p.FreeDisk == 0
		}
		all = append(all, r)
	}
	return all, nil
}

// roomColumn is a column of sizes in df.
type roomColumn struct {
	heading string
	of      func(*diskUsage) *int64
	remedy  string // how to free it, if it can be
}

var roomColumns = []roomColumn{
	{"STORES", func(r *diskUsage) *int64 { return &r.Stored }, ""},
	{"FREE", func(r *diskUsage) *int64 { return &r.Free }, ""},
	{"FILES", func(r *diskUsage) *int64 { return r.Files }, "meshnode rm PATH or meshnode unpin CID; meshnode du and meshnode pins list them"},
	{"HELD", func(r *diskUsage) *int64 { return r.Held }, "meshnode gc --all --held on their node, or wait up to seven days"},
	{"JOBS", func(r *diskUsage) *int64 { return r.Jobs }, "meshnode job rm JOB, after meshnode job cancel JOB if it has not ended"},
	{"WRITES", func(r *diskUsage) *int64 { return r.Writes }, "stop the program that writes or has them open, and run meshnode gc --all " +
		"on their node; what a killed one had open stays for five minutes"},
	{"TRASH", func(r *diskUsage) *int64 { return r.Trash }, "meshnode fs trash --empty; it also gives way to any write"},
	{"CACHES", func(r *diskUsage) *int64 { return r.Garbage }, "meshnode gc --all on their node; they also give way to anything else"},
	{"RESERVE", func(r *diskUsage) *int64 { return r.Reserve }, ""},
}

// sum adds up a column's known sizes.
func (c roomColumn) sum(all []diskUsage) (sum int64) {
	for i := range all {
		if size := c.of(&all[i]); size != nil {
			sum += *size
		}
	}
	return sum
}

func roomRows(all []diskUsage, withSegments bool) [][]string {
	headings, totals := []string{"NODE"}, []string{"all"}
	for _, c := range roomColumns {
		headings = append(headings, c.heading)
		totals = append(totals, quantity.FormatBytes(c.sum(all)))
	}
	rows, segments := [][]string{append(headings, "SEGMENTS")}, 0
	for _, r := range all {
		row := []string{r.Name}
		for _, c := range roomColumns {
			text := "?"
			if size := c.of(&r); size != nil && !r.unknown {
				text = quantity.FormatBytes(*size)
			}
			row = append(row, text)
		}
		segments += r.Segments
		rows = append(rows, append(row, strconv.Itoa(r.Segments)))
	}
	rows = append(rows, append(totals, strconv.Itoa(segments)))
	return render.LastColumnIf(withSegments, rows)
}

// roomNotes says how to free each kind that takes space.
func roomNotes(all []diskUsage) (notes []string) {
	for _, c := range roomColumns {
		if c.remedy != "" && c.sum(all) >= minNoted {
			notes = append(notes, fmt.Sprintf("to free %s: %s", c.heading, c.remedy))
		}
	}
	return notes
}

// jobNotes names the largest jobs.
func jobNotes(x *invocation, all []diskUsage) (notes []string) {
	sizes := map[protocol.CID]int64{}
	for _, r := range all {
		for _, j := range r.LargestJobs {
			sizes[j.Job] += j.Bytes
		}
	}
	jobs := slices.SortedFunc(maps.Keys(sizes), func(a, b protocol.CID) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
	for _, job := range jobs[:min(len(jobs), maxJobsNoted)] {
		if sizes[job] < minNoted {
			break
		}
		note := fmt.Sprintf("job %s takes %s", job, quantity.FormatBytes(sizes[job]))
		if st, err := x.node.JobStatus(x.ctx, job); err == nil { // otherwise the note lacks only the name
			note += fmt.Sprintf(" (%s, %s)", cmp.Or(termtext.Printable(st.Name), "unnamed"), render.StateWord(st))
		}
		notes = append(notes, note)
	}
	return notes
}

// envNotes names the nodes whose caches of images and Python packages take space.
func envNotes(all []diskUsage) (notes []string) {
	for _, r := range all {
		if r.Envs >= minNoted {
			notes = append(notes, fmt.Sprintf("%s also caches %s of images and Python packages; to free it: meshnode env rm --all on that node",
				termtext.Printable(r.Name), quantity.FormatBytes(r.Envs)))
		}
		if r.StoredEnvs >= minNoted {
			notes = append(notes, fmt.Sprintf("%s of the CACHES of %s are environments, which gc frees only after: meshnode env rm --all on that node",
				quantity.FormatBytes(r.StoredEnvs), termtext.Printable(r.Name)))
		}
	}
	return notes
}
